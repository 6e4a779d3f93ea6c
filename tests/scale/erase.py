"""Compares `klamm erase` with a consumer that reads the same topic, on one node. Each step begins with an empty page cache.

The keys are spread over the whole topic, so every segment is rewritten. No figure makes the run fail. The data is in TMPDIR.
"""

import argparse
import json
import os
import signal
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from growth.cluster import Cluster
from growth.report import print_table, shown

TOPIC = "people"
RECORDS_PER_KEY = 10
POLL_S = 0.1


def evict(files: list[Path]) -> None:
    for path in files:
        with path.open("rb") as file:
            os.fsync(file.fileno())
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def read_files(files: list[Path]) -> None:
    buffer = bytearray(1 << 20)
    for path in files:
        with path.open("rb", buffering=0) as file:
            while file.readinto(buffer):
                pass


def measure(cluster: Cluster, key_file: Path, options: argparse.Namespace) -> Iterator[list[str]]:
    cluster.start()
    cluster.create_topic(TOPIC, options.partitions)
    node, count = cluster.nodes[0], round(options.gigabytes * 1e9 / options.size)
    keys = max(options.keys, count // RECORDS_PER_KEY)
    node.run(f"bench produce --topic {TOPIC} --size {options.size} --keys {keys} --count {count} --codec {options.codec}")
    key_file.write_text("".join(f"{index * keys // options.keys}\n" for index in range(options.keys)))

    def segments() -> list[Path]:
        return sorted(cluster.data.glob(f"*/{TOPIC}-*/*.log"))

    def consume() -> int:
        return int(json.loads(node.run(f"bench consume --topic {TOPIC} --output json"))["records"])

    def erase() -> None:
        node.run(f"erase {TOPIC} --keys-from {key_file} --yes --no-wait")
        # A replica writes this file when it is done. The journal follows on a timer, whatever the topic's size.
        while len(list(cluster.data.glob(f"*/{TOPIC}-*/klamm.erased"))) < options.partitions:
            node.check_running()
            time.sleep(POLL_S)

    def timed(action: Callable[[], object]) -> list[float]:
        evict(segments())
        began, cpu, read = time.monotonic(), node.cpu_seconds(), node.read_bytes()
        action()
        return [time.monotonic() - began, node.cpu_seconds() - cpu, (node.read_bytes() - read) / 1e9]

    counts: list[int] = []
    steps = {
        f"read {shown(sum(path.stat().st_size for path in segments()) / 1e9)} GB of files": timed(lambda: read_files(segments())),
        "consume the topic": timed(lambda: counts.append(consume())),
        f"erase {options.keys:,} keys": timed(erase),
    }
    erased = counts[0] - consume()
    if not 0 < erased <= options.keys * (count // keys + 1):
        raise RuntimeError(f"{erased} of {counts[0]} records are gone")
    for name, figures in steps.items():
        yield [name, *map(shown, (*figures, figures[0] / steps["consume the topic"][0]))]


def main() -> None:
    parser = argparse.ArgumentParser(prog="run.sh erase", description=__doc__)
    parser.add_argument("--gigabytes", type=float, default=10, help="the size of all values")
    parser.add_argument("--keys", type=int, default=10_000, help=f"the keys to erase, each with about {RECORDS_PER_KEY} records")
    parser.add_argument("--size", type=int, default=1024, help="the bytes of a value")
    parser.add_argument("--partitions", type=int, default=6)
    parser.add_argument("--codec", default="none")
    parser.add_argument("--override", metavar="KEY=VALUE", action="append", default=[], help="a setting of the node")
    parser.add_argument("--ports", required=True, help=argparse.SUPPRESS)
    options = parser.parse_args()
    if min(options.gigabytes, options.keys, options.size, options.partitions) <= 0:
        parser.error("all numbers must be above 0")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with tempfile.TemporaryDirectory(prefix="klamm-erase.") as work, Cluster("klamm", Path(work), options) as cluster:
        rows = list(measure(cluster, Path(work) / "keys", options))
    print_table(["step", "time, s", "node's CPU, s", "node's reads, GB", "time over the consumer's"], rows)


if __name__ == "__main__":
    main()
