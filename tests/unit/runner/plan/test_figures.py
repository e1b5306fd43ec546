import pytest

from pipelines.io.errors import ConfigError
from pipelines.runner.plan import figures
from pipelines.runner.plan.kept_checkpoints import stage_of

FIGURES = {
    "attention": lambda plan: figures.draw_attention(plan, "smoke", "full", "mosi", "random"),
    "retrieval": lambda plan: figures.draw_retrieval(plan, "smoke", "mosi", "split1", 0),
}
SOURCE = "demo_smoke.split1"


def ids_in_role(plan, role):
    videos = plan.datasets.videos("demo_smoke").videos
    return [video.video_id for video in videos if video.roles["split1"] == role]


@pytest.fixture(params=FIGURES)
def choose(request, make_plan):
    def stage(videos):
        plan = make_plan(set={f"figures.{request.param}.videos": videos})
        return FIGURES[request.param](plan)

    return stage


@pytest.mark.slow
def test_chosen_videos_change_only_the_figure(choose, make_plan):
    first, second, *_ = ids_in_role(make_plan(), "test")

    stage = choose([second, "ucf101/Archery/v_Archery_g01_c01", first, second])

    assert stage.settings["videos"] == [second, first]
    assert stage.made_from == choose([]).made_from


@pytest.mark.slow
def test_other_videos_are_refused_by_name(choose, make_plan):
    tested, trained = (ids_in_role(make_plan(), role)[0] for role in ("test", "train"))

    for name in (f"{tested}.mp4", tested.partition("/")[2], trained, "ucf101/Archery/a"):
        with pytest.raises(ConfigError) as refusal:
            choose([name])

        assert repr(name) in str(refusal.value)
        assert name == trained or tested in str(refusal.value).replace(repr(name), "")


def test_learned_clusters_need_only_what_their_training_read(make_plan):
    plan = make_plan()

    stage = figures.draw_learned_clusters(plan, "smoke_idt_table1", "video_la_idt", SOURCE, 0)

    training = stage_of(plan, stage.made_from["model"])
    assert stage.settings["options"]["space"] == "joint"
    for key in ("frames", "index", "vectors", "clusters"):
        assert stage.made_from[key] == training.made_from[key]
    with pytest.raises(ConfigError, match="video_la_idt"):
        figures.draw_learned_clusters(plan, "smoke", "mosi", SOURCE, 0)


@pytest.mark.parametrize("num_clusters", ["0", "6000"])
def test_too_many_clusters_for_a_row_each_are_refused(make_plan, num_clusters):
    with pytest.raises(ConfigError, match="learned_clusters/smoke/video_la/"):
        figures.draw_clusters(make_plan(), "smoke", "video_la", SOURCE, 0, num_clusters)
