"""Runs each case on new nodes, at a usual size and at ten times that size, and prints what the nodes spend on each step.

A total may cost 15 times as much at the larger size. One request, and the wait of another client, may cost twice as much.
The run fails if Klamm exceeds a limit, and does so again in a second measurement. Apache Kafka's figures are only printed.
The data is in TMPDIR, by default in /dev/shm if that has 6 GiB free.
"""

import argparse
import shutil
import signal
import sys
import tempfile
import time
import traceback
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import NamedTuple

from growth.cases import groups, logs, members, security, services, topics
from growth.cluster import Cluster
from growth.meter import Meter, Step
from growth.options import parse_with_cases
from growth.report import Row, print_rows, print_verdict


class Case(NamedTuple):
    run: Callable[[Cluster, Meter, int], None]
    usual_size: int
    is_in_kafka: bool = True


CASES = {
    "segments": Case(logs.segments, 500),
    "segments-full": Case(logs.full_segments, 30),
    "keys-1": Case(partial(logs.keys, directories=1), 200_000),
    "keys-12": Case(partial(logs.keys, directories=12), 200_000),
    "producers": Case(logs.producers, 10_000),
    "transactions": Case(logs.transactions, 1_000),
    "epochs": Case(logs.epochs, 100),
    "groups": Case(groups.groups, 1_000),
    "commits": Case(groups.commits, 50_000),
    "members-classic": Case(members.classic, 200),
    "members-consumer": Case(partial(members.assigned_by_broker, kind=members.ConsumerMember), 200),
    # A share group can have at most 1,000 members.
    "members-share": Case(partial(members.assigned_by_broker, kind=members.ShareMember), 100),
    "members-streams": Case(partial(members.assigned_by_broker, kind=members.StreamsMember), 200),
    "topics": Case(topics.topics, 500),
    "kept-topics": Case(topics.kept_topics, 1_000, is_in_kafka=False),
    "acls": Case(security.acls, 5_000),
    "users": Case(security.users, 2_000),
    "connections": Case(services.connections, 1_000),
    "schema-versions": Case(services.schema_versions, 200, is_in_kafka=False),
    "restore-points": Case(services.restore_points, 15, is_in_kafka=False),
}


def measure(name: str, system: str, work: Path, options: argparse.Namespace) -> list[Row]:
    usual = max(1, round(CASES[name].usual_size * options.scale))
    sizes = [options.size] if options.size else [usual, 10 * usual]
    runs: list[list[Step]] = []
    for size in sizes:
        began = time.monotonic()
        with Cluster(system, work / f"{name}-{system}-{size}", options) as cluster:
            meter = Meter(cluster)
            CASES[name].run(cluster, meter, size)
        runs.append(meter.steps)
        print(f"{name}, {system}, {size:,}: {time.monotonic() - began:.0f} s", file=sys.stderr)
    return [Row(name, system, sizes, steps) for steps in zip(*runs, strict=True)]


def measure_and_confirm(name: str, system: str, work: Path, options: argparse.Namespace) -> list[Row]:
    """Other work on the machine can raise a CPU time by half, so a row must exceed its limit twice."""
    rows = measure(name, system, work, options)
    if system == "kafka" or all(row.share_of_limit() <= 1 for row in rows):
        return rows
    print(f"{name} exceeds a limit, and is measured again", file=sys.stderr)
    again = measure(name, system, work / "again", options)
    return [first if first.share_of_limit() <= 1 else second for first, second in zip(rows, again, strict=True)]


def main() -> int:
    parser = argparse.ArgumentParser(prog="run.sh growth", description=__doc__)
    parser.add_argument("--size", type=int, help="measure only this size, and check no limit")
    parser.add_argument("--system", choices=("klamm", "kafka", "both"), default="klamm", help="Apache Kafka needs a JDK and Maven")
    options = parse_with_cases(parser, list(CASES))
    if options.size is not None and options.size < 1:
        parser.error("--size must be above 0")
    systems = ["klamm", "kafka"] if options.system == "both" else [options.system]
    runs = [(name, system) for name in options.cases for system in systems if system == "klamm" or CASES[name].is_in_kafka]
    if not runs:
        parser.error("Apache Kafka has none of these cases")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    work = Path(tempfile.mkdtemp(prefix="klamm-growth."))
    rows, failed = [], []
    for name, system in runs:
        try:
            rows += measure_and_confirm(name, system, work, options)
        except Exception:
            traceback.print_exc()
            failed.append(f"{name} ({system})")
    print_rows(rows)
    is_within_limits = print_verdict([row for row in rows if row.system == "klamm"])
    if failed:
        print(f"Not measured because of an error: {', '.join(failed)}. The nodes' logs are in {work}")
    else:
        shutil.rmtree(work)
    return 0 if is_within_limits and not failed else 1


if __name__ == "__main__":
    sys.exit(main())
