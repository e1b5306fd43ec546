"""Command: merge a dataset's predictions into one table with a column per class."""

from pipelines.io.command import Arguments, Files, Output, run
from pipelines.labs.inference.predict_videos import class_table, read_results, write_class_table


class JoinPredictions(Arguments):
    shards: Files
    out: Output


def main(args: JoinPredictions) -> None:
    rows = [row for shard in args.shards for row in read_results(shard)]
    write_class_table(args.out, class_table(rows))


if __name__ == "__main__":
    run(main, JoinPredictions)
