"""The student's accuracy and speed against its teacher's, for the report and the model card."""

import msgspec

from pipelines.io.errors import plural
from pipelines.io.scores import score_text
from pipelines.labs.classifiers.unlabelled_clips import UnlabelledUse, protocol_text
from pipelines.settings.methods import MAX_STUDENT_CLIPS, method_name

# The student gets a warning if it loses `LARGE_LOSS` percentage points of accuracy, or only
# `TOLERATED_LOSS` points if the loss is statistically significant.
LARGE_LOSS, TOLERATED_LOSS = 5.0, 2.0
WIDE_INTERVAL = 20.0  # percentage points


class Measurement(msgspec.Struct, frozen=True):
    top1: float  # Top-1 accuracy in percent.
    milliseconds: float  # CPU time for a clip, including decoding.
    megabytes: float


class StudentComparison(msgspec.Struct, frozen=True):
    """Teacher and student on the same held-out recordings."""

    teacher: Measurement  # The teacher's `top1`, CPU `milliseconds` per clip, and `megabytes`.
    student: Measurement  # The student's `top1`, CPU `milliseconds` per clip, and `megabytes`.
    low: float  # Lower end of the 95 % interval of the difference in accuracy, in points.
    high: float  # Upper end of the 95 % interval of the difference in accuracy, in points.
    num_clips: int  # Number of test clips.
    num_scored_folds: int  # Number of folds in which a student was trained and tested.
    num_folds: int  # Total number of folds.
    teacher_method: str = ""  # The teacher's method.
    selected_method: str = ""  # The method selected for the target's default model.
    # Numbers of unlabelled clips that the exported student was given and used.
    unlabelled: UnlabelledUse = UnlabelledUse()
    unlabelled_by_fold: tuple[UnlabelledUse, ...] = ()  # Unlabelled clips of each fold's student.
    num_groups: int = 0  # Number of independent groups behind the interval; 0 if unknown.

    @property
    def summary(self) -> str:
        student, teacher = self.student, self.teacher
        scope = f" of {plural(self.num_groups, 'group')}" if self.num_groups else ""
        if self.num_folds > 1:
            scope += f" in {self.num_scored_folds} of {self.num_folds} folds"
        text = (
            f"The student has {score_text(student.top1, 1)} % accuracy and its teacher "
            f"{score_text(teacher.top1, 1)} %, on the same {self.num_clips} held-out clips{scope}: "
            f"{student.top1 - teacher.top1:+.1f} points (95 % interval: {self.low:+.1f} to "
            f"{self.high:+.1f}). It takes {student.milliseconds:.0f} ms of CPU time per clip "
            f"instead of {teacher.milliseconds:.0f}, and its file has {student.megabytes:.0f} MB "
            f"instead of {teacher.megabytes:.0f}."
        )
        if self.teacher_method:
            text += f" Its teacher is “{method_name(self.teacher_method)}”"
            if self.teacher_method != self.selected_method:
                text += ", not the selected method"
            text += "."
        if self.unlabelled.num_given:
            text += (
                f" The exported student was trained on {self.unlabelled.num_used:,} of "
                f"{self.unlabelled.num_given:,} unlabelled clips."
            )
        if self.is_at_limit:
            text += f" The limit is {MAX_STUDENT_CLIPS:,} per folder."
        if self.high - self.low > WIDE_INTERVAL and self.num_scored_folds < self.num_folds:
            text += " For a narrower interval, raise the target's `student_folds`."
        return text

    @property
    def is_at_limit(self) -> bool:
        return self.unlabelled.num_given >= MAX_STUDENT_CLIPS

    @property
    def protocol(self) -> str:
        return protocol_text(self.unlabelled_by_fold)

    @property
    def warning(self) -> str:
        """A warning with advice if the student is less accurate than its teacher, else ""."""
        loss, is_significant = self.teacher.top1 - self.student.top1, self.high < 0
        if loss < (TOLERATED_LOSS if is_significant else LARGE_LOSS):
            return ""
        more = "more labels"
        if not self.is_at_limit:
            more += " or unlabelled clips of the same kind (--unlabelled)"
        return (
            f"The student is {'clearly' if is_significant else 'probably'} worse than its teacher. "
            f"Add {more}, and trim and crop the clips to the action. Where accuracy matters most, "
            "use the default model."
        )
