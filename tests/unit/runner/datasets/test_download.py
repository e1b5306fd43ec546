"""Downloads from a server that the tests start on this machine."""

import hashlib
import io
import random
import shutil
import ssl
import struct
import subprocess
import tarfile
import threading
import urllib.parse
import urllib.request
import zipfile
import zlib
from contextlib import nullcontext, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest

from pipelines.cli import main
from pipelines.io import archives, fetching
from pipelines.io.errors import ConfigError, DatasetError, MachineError, PipelineError
from pipelines.runner.datasets import catalog, download
from pipelines.runner.datasets.download_sources import SOURCES

CONTENT = random.Random(0).randbytes(5000)


class Handler(BaseHTTPRequestHandler):
    def do_HEAD(self):
        self.answer()

    def do_GET(self):
        self.server.requests.append((self.path, self.headers["Range"]))
        body = self.answer()
        limit = self.server.cuts.pop(0) if self.server.cuts else None
        if body:
            self.wfile.write(body[:limit])

    def answer(self):
        content = self.server.files.get(urllib.parse.unquote(self.path))
        if content is None:
            self.send_error(404)
            return b""
        asked = self.server.has_ranges and self.headers["Range"]
        start = int(asked[6:-1]) if asked else 0
        if start >= len(content):
            self.send_error(416)
            return b""
        self.send_response(206 if asked else 200)
        if asked:
            self.send_header("Content-Range", f"bytes {start}-{len(content) - 1}/{len(content)}")
        if content.startswith(b"<html"):
            self.send_header("Content-Type", "text/html")
        self.send_header("Content-Length", str(len(content) - start))
        self.end_headers()
        return content[start:]

    def log_message(self, *_):
        pass


@pytest.fixture
def server(monkeypatch, tmp_path):
    """A local server, to which all URLs of all sources lead."""
    server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    server.files, server.requests, server.cuts, server.has_ranges = {}, [], [], True
    server.url = f"http://127.0.0.1:{server.server_port}"

    def local(files):
        return tuple(
            file._replace(url=server.url + urllib.parse.urlsplit(file.url).path) for file in files
        )

    for name, source in SOURCES.items():
        moved = source._replace(
            files=local(source.files), archive_lists=local(source.archive_lists)
        )
        monkeypatch.setitem(SOURCES, name, moved)
    monkeypatch.setenv("no_proxy", "127.0.0.1")
    monkeypatch.setattr(fetching, "RETRY_SECONDS", (0, 0))
    monkeypatch.chdir(tmp_path)
    threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
    yield server
    server.shutdown()
    server.server_close()


def publish(server, name, *contents):
    """Serve the files of a source, whose checksums become those of these contents."""
    files = []
    for file, content in zip(SOURCES[name].files, contents, strict=True):
        server.files[urllib.parse.urlsplit(file.url).path] = content
        kind = file.checksum.partition(":")[0]
        checksum = kind and f"{kind}:{hashlib.new(kind, content).hexdigest()}"
        files.append(file._replace(checksum=checksum, size_bytes=None))
    SOURCES[name] = SOURCES[name]._replace(files=tuple(files))


def motion(*arguments):
    main.main(main.build_parser().parse_args(["download", *arguments]))


def listing(name):
    source = SOURCES[name]
    return catalog.list_videos(name, {"adapter": source.adapter, "root": source.root})


def zipped(files):
    buffer = io.BytesIO()
    with zipfile.ZipFile(buffer, "w") as archive:
        for name, content in files.items():
            archive.writestr(name, content)
    return buffer.getvalue()


def tarred(files, mode="w:gz"):
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode=mode) as archive:
        for name, content in files.items():
            member = tarfile.TarInfo(name)
            member.size = len(content)
            archive.addfile(member, io.BytesIO(content))
    return buffer.getvalue()


def rarred(files):
    """A RAR 4 archive without compression."""

    def block(kind, flags, fields):
        body = struct.pack("<BHH", kind, flags, 7 + len(fields)) + fields
        return struct.pack("<H", zlib.crc32(body) & 0xFFFF) + body

    archive = b"Rar!\x1a\x07\x00" + block(0x73, 0, bytes(6))
    for name, content in files.items():
        name, size = name.replace("/", "\\").encode(), len(content)
        fields = size, size, 2, zlib.crc32(content), 0x40210000, 20, 0x30, len(name), 0x20
        archive += block(0x74, 0x8000, struct.pack("<IIBIIBBHI", *fields) + name) + content
    return archive + block(0x7B, 0x4000, b"")


@pytest.fixture
def ucf101(server):
    clip = "HandstandPushups/v_HandStandPushups_g0{}_c01.avi"
    lists = {"classInd.txt": "1 HandstandPushups\r\n2 Biking\r\n"}
    for split in "123":
        lists[f"trainlist0{split}.txt"] = f"{clip.format(8)} 1\r\n"
        lists[f"testlist0{split}.txt"] = f"{clip.format(1)}\r\n"
    # The archive is flat, and spells this class otherwise than the lists.
    videos = {f"UCF101/v_HandstandPushups_g0{group}_c01.avi": CONTENT for group in (1, 8)}
    lists = {f"ucfTrainTestlist/{name}": text for name, text in lists.items()}
    publish(server, "ucf101", zipped(lists), zipped(videos))
    return server


@pytest.fixture
def kinetics(server):
    tables = []
    for part, letters in (("train", "abc"), ("val", "v")):
        folder = f"/kinetics/400/{part}"
        urls, rows = [], ["label,youtube_id,time_start,time_end,split,is_cc"]
        for letter in letters:
            video = {f"./{letter * 11}_000001_000011.mp4": CONTENT}
            server.files[f"{folder}/part {letter}.tar.gz"] = tarred(
                video, "w" if letter == "b" else "w:gz"
            )
            urls.append(f"{server.url}{folder}/part {letter}.tar.gz")
            rows.append(f"abseiling,{letter * 11},1,11,{part},0")
        server.files[f"{folder}/k400_{part}_path.txt"] = "\n".join(urls).encode()
        tables.append("\n".join(rows).encode())
    publish(server, "kinetics400", *tables, tarred({f"x/{'a' * 11}_000001_000011.mp4": b"new"}))
    return server


def test_the_message_about_missing_data_names_a_command_that_provides_them(ucf101):
    stanza = {"adapter": "ucf101", "root": "elsewhere"}
    with pytest.raises(DatasetError, match=r"motion download ucf101 --root elsewhere$"):
        catalog.check_dataset("mine", stanza)
    motion("ucf101", "--root", "elsewhere", "--dry-run")
    assert not ucf101.requests
    assert not Path("elsewhere").exists()

    motion("ucf101", "--root", "elsewhere")
    motion("ucf101", "--root", "elsewhere")

    videos = catalog.list_videos("mine", stanza)
    assert (len(videos.videos), videos.problems) == (2, [])
    assert len(ucf101.requests) == 2
    assert not list(Path("elsewhere").rglob("*.zip"))


def test_an_interrupted_download_blocks_the_dataset_and_resumes(ucf101):
    ucf101.cuts = [None, 3000, 1, 1]
    with pytest.raises(fetching.DownloadError):
        motion("ucf101")
    with pytest.raises(DatasetError, match=r"motion download ucf101$"):
        listing("ucf101")

    motion("ucf101")

    assert ucf101.requests[-1][1] == "bytes=2999-"
    assert [path.read_bytes() for path in Path().rglob("*.avi")] == [CONTENT] * 2


@pytest.mark.parametrize("has_ranges", [True, False])
@pytest.mark.parametrize("partial", [b"", CONTENT[:99], CONTENT, CONTENT * 2], ids=len)
def test_any_partial_file_is_completed(server, has_ranges, partial):
    server.files["/a"], server.has_ranges, server.cuts = CONTENT, has_ranges, [700]
    Path("a.part").write_bytes(partial)

    fetching.fetch(f"{server.url}/a", Path("a"))

    assert Path("a").read_bytes() == CONTENT


@pytest.mark.parametrize("content", [zipped({"a.avi": b"other"}), b"<html>moved", None])
def test_a_wrong_file_is_not_unpacked_and_a_saved_one_takes_its_place(ucf101, content):
    path = "/thumos14_files/UCF101_videos.zip"
    right, ucf101.files[path] = ucf101.files[path], content
    with pytest.raises(fetching.DownloadError, match=r"data.ucf101.*UCF101\.rar"):
        motion("ucf101")
    assert not list(Path().rglob("*.avi"))

    Path("data/ucf101/UCF101_videos.zip").write_bytes(right)
    motion("ucf101")

    assert len(listing("ucf101").videos) == 2
    assert Path("data/ucf101/UCF101_videos.zip").is_file()


def test_a_disk_that_is_too_small_is_found_before_the_download(ucf101, monkeypatch):
    usage = shutil.disk_usage(".")._replace(free=15000)
    monkeypatch.setattr(shutil, "disk_usage", lambda _: usage)

    with pytest.raises(MachineError):
        motion("ucf101")
    assert not ucf101.requests


def test_kinetics_shares_its_validation_videos_and_prefers_replacements(kinetics):
    motion("kinetics400_val")
    assert len(listing("kinetics400_val").videos) == 1

    motion("kinetics400")

    folders = [video.path.split("/")[0] for video in listing("kinetics400").videos]
    assert folders == ["replacement", "train", "train", "val"]
    assert sum("part%20v" in path for path, _ in kinetics.requests) == 1


def test_a_part_of_kinetics_lacks_no_video_and_can_grow(kinetics):
    for options, count in (((), 1), (("--archives", "2"), 2)):
        motion("kinetics400_part", *options)

        part = listing("kinetics400_part")
        assert [video.label for video in part.videos] == ["abseiling"] * count
        assert not any(problem.is_harmful for problem in part.problems)
        assert part.videos[0].path.startswith("replacement/")


@pytest.mark.slow
@pytest.mark.parametrize("interrupted", ["kinetics400", "kinetics400_val"])
def test_no_part_of_an_unfinished_download_is_a_dataset(kinetics, interrupted):
    archive = "/kinetics/400/val/part_1.tar.gz"
    kinetics.files["/kinetics/400/val/k400_val_path.txt"] += f"\n{kinetics.url}{archive}".encode()
    with pytest.raises(fetching.DownloadError, match="404"):
        motion(interrupted)

    for name in ("kinetics400", "kinetics400_val"):
        with pytest.raises(DatasetError, match=f"motion download {interrupted}$"):
            listing(name)

    kinetics.files[archive] = tarred({"w.mp4": b"w"})
    motion("kinetics400")
    assert len(listing("kinetics400_val").videos) == 2


def test_finished_validation_videos_stay_usable_while_the_rest_downloads(kinetics):
    motion("kinetics400_val")
    del kinetics.files["/kinetics/400/train/part c.tar.gz"]
    with pytest.raises(fetching.DownloadError):
        motion("kinetics400")

    assert len(listing("kinetics400_val").videos) == 1


def test_ctrl_c_while_the_first_archive_is_put_in_place_blocks_the_dataset(kinetics, monkeypatch):
    def interrupted(staging, folder, move=download._move_files):
        move(staging, folder)
        raise KeyboardInterrupt

    monkeypatch.setattr(download, "_move_files", interrupted)
    with pytest.raises(KeyboardInterrupt):
        download.download(SOURCES["kinetics400_val"], Path("data/kinetics400/val"), "resume")

    with pytest.raises(DatasetError, match=r"resume$"):
        listing("kinetics400_val")


@pytest.mark.parametrize("options", [(), ("--dry-run",)])
@pytest.mark.parametrize(
    ("name", "path"),
    [
        ("ucf101", "/thumos14_files/UCF101_videos.zip"),
        ("kinetics400_val", "/kinetics/400/val/k400_val_path.txt"),
    ],
)
@pytest.mark.parametrize("content", [None, b"<html>"])
def test_a_dead_address_is_reported_with_a_remedy(ucf101, kinetics, options, name, path, content):
    kinetics.files[path] = content

    with pytest.raises(fetching.DownloadError, match=rf"(?s){path}.*moved.*mirror"):
        motion(name, *options)


def bring(root, files):
    for name, content in files.items():
        Path(root, name).parent.mkdir(parents=True, exist_ok=True)
        Path(root, name).write_bytes(content)


def fetched(server):
    """Return the names of the video archives that were requested."""
    names = [urllib.parse.unquote(path).rpartition("/")[2] for path, _ in server.requests]
    return [name for name in names if name.endswith(("gz", "videos.zip"))]


@pytest.mark.parametrize(
    ("name", "path"),
    [
        ("ucf101", "UCF101.rar"),
        ("kinetics400", "train_256/abseiling/a.mp4"),
        ("kinetics400", "train/mirror.7z"),
        ("kinetics400_val", "v.mp4"),
    ],
)
def test_another_copy_is_left_as_it_is_unless_the_user_asks(ucf101, kinetics, name, path):
    root = Path(SOURCES[name].root)
    bring(root, {path: CONTENT})
    before = sorted(Path().rglob("*"))

    with pytest.raises(ConfigError, match=Path(path).name):
        motion(name)
    assert (sorted(Path().rglob("*")), fetched(kinetics)) == (before, [])

    (root / ".downloads").mkdir()
    motion(name)
    assert fetched(kinetics)
    assert (root / path).read_bytes() == CONTENT


def test_a_complete_copy_needs_no_download(ucf101):
    motion("ucf101")
    shutil.rmtree("data/ucf101/.downloads")
    ucf101.requests.clear()

    motion("ucf101")

    assert not ucf101.requests


@pytest.mark.parametrize("groups", [(1, 8), (1,)])
def test_a_copy_without_annotations_gets_only_those(ucf101, groups):
    clip = "UCF-101/HandstandPushups/v_HandStandPushups_g0{}_c01.avi"
    bring("data/ucf101", {clip.format(group): CONTENT for group in groups})
    motion("ucf101", "--dry-run")
    assert not [*Path().rglob("*.txt")]

    for _ in range(2):
        with nullcontext() if len(groups) == 2 else pytest.raises(ConfigError, match="--root"):
            motion("ucf101")

    assert len(listing("ucf101").videos) == len(groups)
    assert not fetched(ucf101)


def test_a_part_of_kinetics_does_not_pass_for_the_whole(kinetics):
    motion("kinetics400_part", "--archives", "1")

    with pytest.raises(ConfigError, match="--root"):
        motion("kinetics400", "--root", SOURCES["kinetics400_part"].root)


def test_a_finished_dataset_needs_no_server_and_no_record_of_its_archives(server):
    bring("data/hmdb51", {"hmdb51.zip": b"a", "run/a.avi": b"a", ".downloads/finished": b""})

    motion("hmdb51")

    assert not server.requests


def test_emptying_the_records_restores_deleted_videos(kinetics):
    motion("kinetics400")
    for path in [*Path().rglob("b*.mp4"), *Path().rglob(".downloads/*")]:
        path.unlink()

    motion("kinetics400")

    assert len(listing("kinetics400").videos) == 4


def test_a_saved_archive_must_have_the_published_checksum(ucf101):
    bring("data/ucf101", {"UCF101_videos.zip": zipped({"a.avi": CONTENT})})

    with pytest.raises(archives.DamagedArchiveError, match="sha256"):
        motion("ucf101")

    assert [path.name for path in Path().rglob("*.[az][vi][ip]")] == ["UCF101_videos.zip"]


@pytest.mark.parametrize("fault", ["truncated", "gone", "saved and truncated"])
def test_a_bad_archive_does_not_block_the_others(kinetics, fault):
    path = "/kinetics/400/train/part a.tar.gz"
    right = kinetics.files[path]
    kinetics.files[path] = None if fault == "gone" else right[:2000]
    saved = Path("data/kinetics400/train/part a.tar.gz")
    if fault == "saved and truncated":
        bring(".", {saved: right[:2000]})
    with pytest.raises(PipelineError, match=r"part.*a\.tar"):
        motion("kinetics400")
    with pytest.raises(DatasetError, match="not finished"):
        listing("kinetics400")

    kinetics.files[path], kinetics.requests[:] = right, []
    saved.unlink(missing_ok=True)
    motion("kinetics400")

    assert (len(listing("kinetics400").videos), fetched(kinetics)) == (4, ["part a.tar.gz"])


def test_a_lost_connection_is_not_tried_for_every_archive(kinetics):
    kinetics.cuts = [None] * 4 + [0] * 99  # After the lists and tables, all bodies are empty.

    with pytest.raises(fetching.DownloadError):
        motion("kinetics400")

    assert len({*fetched(kinetics)}) == download.MAX_UNREACHABLE


@pytest.mark.parametrize("mode", ["w", "w:gz", "zip"])
def test_a_truncated_archive_is_refused(tmp_path, mode):
    files = {"a": CONTENT[:512], "b": CONTENT}
    content = zipped(files) if mode == "zip" else tarred(files, mode)
    path = tmp_path / ("cut.zip" if mode == "zip" else "cut.tar.gz")
    # In a plain tar, the second header begins at byte 1024. tarfile accepts a cut there.
    for length in (0, 1024, 1100, *random.Random(0).sample(range(5000), 10)):
        path.write_bytes(content[:length])
        with pytest.raises(archives.DamagedArchiveError):
            archives.unpack(path, tmp_path / "folder")


def test_a_changed_bit_is_found_without_a_published_checksum(kinetics):
    path = "/kinetics/400/train/part a.tar.gz"
    right = kinetics.files[path]
    kinetics.files[path] = right[:2000] + bytes([right[2000] ^ 1]) + right[2001:]
    with pytest.raises(PipelineError, match="CRC"):
        motion("kinetics400_part")
    assert not list(Path().rglob("train/*.mp4"))

    kinetics.files[path] = right
    motion("kinetics400_part")

    assert len(listing("kinetics400_part").videos) == 1


def test_a_list_may_name_only_archives_on_its_server(kinetics, monkeypatch):
    monkeypatch.setenv("no_proxy", "127.0.0.1,localhost")
    path = "/kinetics/400/val/k400_val_path.txt"
    # The same server under another name, so the download would succeed.
    kinetics.files[path] = kinetics.files[path].replace(b"127.0.0.1", b"localhost")

    with pytest.raises(fetching.DownloadError, match="localhost"):
        motion("kinetics400_val")


@pytest.mark.parametrize(("name", "pack"), [("a.zip", zipped), ("a.tgz", tarred)])
def test_no_file_is_unpacked_outside_the_folder(tmp_path, name, pack):
    (tmp_path / name).write_bytes(pack({"../outside": b"a"}))

    with suppress(archives.DamagedArchiveError):  # zipfile drops the `..` instead.
        archives.unpack(tmp_path / name, tmp_path / "folder")

    assert not (tmp_path / "outside").exists()


def test_without_a_rar_program_nothing_is_downloaded(server, monkeypatch, tmp_path):
    monkeypatch.setenv("PATH", str(tmp_path))

    with pytest.raises(ConfigError, match="RAR"):
        motion("hmdb51")
    assert not server.requests


@pytest.mark.parametrize("program", archives.rar_programs() or [None])
def test_hmdb51_is_unpacked_from_archives_in_an_archive(server, monkeypatch, program):
    if program is None:
        pytest.skip("no program that unpacks RAR is installed")
    monkeypatch.setattr(archives, "rar_programs", lambda: [program])
    lists = {
        f"testTrainMulti_7030_splits/{label}_test_split{split}.txt": f"{label}.avi 1 \n".encode()
        for label in ("run", "wave")
        for split in "123"
    }
    classes = {f"{name}.rar": rarred({f"{name}/{name}.avi": CONTENT}) for name in ("run", "wave")}
    publish(server, "hmdb51", rarred(lists), rarred(classes))

    motion("hmdb51")

    paths = [video.path for video in listing("hmdb51").videos]
    assert paths == ["videos/run/run.avi", "videos/wave/wave.avi"]
    assert not list(Path().rglob("*.rar"))


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("openssl"), reason="openssl makes the certificate")
def test_only_a_sha256_or_the_remedy_makes_up_for_an_untrusted_certificate(server, monkeypatch):
    options = "-x509 -newkey rsa:2048 -nodes -subj /CN=localhost -keyout key.pem -out cert.pem"
    options += " -addext subjectAltName=IP:127.0.0.1"
    subprocess.run(["openssl", "req", *options.split()], check=True, capture_output=True)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain("cert.pem", "key.pem")
    accept = server.get_request

    def accept_tls():
        connection, address = accept()
        return context.wrap_socket(connection, server_side=True), address

    server.get_request, server.files["/a"] = accept_tls, CONTENT
    url = f"{server.url.replace('http', 'https')}/a"

    with pytest.raises(fetching.DownloadError, match="SSL_CERT_FILE"):
        fetching.fetch(url, Path("a"), f"md5:{hashlib.md5(CONTENT).hexdigest()}")
    with pytest.raises(fetching.DownloadError, match="SSL_CERT_FILE"):
        fetching.remote_size(url)
    fetching.fetch(url, Path("a"), f"sha256:{hashlib.sha256(CONTENT).hexdigest()}")
    assert Path("a").read_bytes() == CONTENT

    monkeypatch.setenv("SSL_CERT_FILE", "cert.pem")
    monkeypatch.setattr(urllib.request, "_opener", None)  # It may hold the trusted authorities.
    assert fetching.remote_size(url) == len(CONTENT)
