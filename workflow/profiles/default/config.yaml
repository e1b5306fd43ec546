# Snakemake finds this profile by itself. Nothing here changes a result.
cores: all
rerun-incomplete: true
keep-going: true
# `code` is left out, since a command says by its version when its results change.
rerun-triggers: [mtime, params, input, software-env]
# The default scheduler starts a program each time that a job ends.
scheduler: greedy
show-failed-logs: true
max-checksum-file-size: 10MB
# Snakemake reads --configfile before any rule, only as UTF-8, and names no file that it can't read.
# Without this replacement, settings saved by Windows (UTF-16) and YAML with a slip would end in a
# traceback. Unreadable files count as empty here; rules/common.smk then says what is wrong.
__use_yte__: true
__definitions__:
  - |
    import io
    import json
    from contextlib import suppress
    from pathlib import Path

    import yaml
    from snakemake.common import configfile

    def opened(path, encoding):
        content = Path(path).read_bytes()
        is_utf16 = content[:2] in (b"\xff\xfe", b"\xfe\xff")
        with suppress(UnicodeDecodeError, yaml.YAMLError):
            text = content.decode("utf-16" if is_utf16 else "utf-8-sig")
            with suppress(ValueError):
                # It may have tabs, which YAML forbids.
                json.loads(text)
                return io.StringIO(text)
            if isinstance(yaml.compose(text), yaml.MappingNode):
                return io.StringIO(text)
        return io.StringIO("{}")

    configfile.open = opened
