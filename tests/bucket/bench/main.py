"""main.py FOLDER STORE_PORT 'NINE PORTS' [--small] [PART..]: the figures of docs/reference/figures.md. ../run.sh starts it.

Nodes, clients and the S3 server share this machine's cores and disk. Records have 1 KiB, and are written with acks=all.
"""

import json
import os
import re
import shutil
import statistics
import sys
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from nodes import KLAMM, Nodes, klamm, wait_until
from relay import Relay

WORK, STORE_PORT, PORTS, WORDS = Path(sys.argv[1]), int(sys.argv[2]), sys.argv[3].split(), sys.argv[4:]
IS_SMALL = "--small" in WORDS
COPY = ["klamm.bucket.copy=true", "klamm.bucket.restore=latest"]
# With the defaults, a short run would end before its uploads begin.
PROMPT = ["remote.log.manager.task.interval.ms=500", "log.retention.check.interval.ms=500"]
EAGER = ["klamm.bucket.point.interval.ms=1000", *PROMPT]
SEGMENT_RECORDS = 1024 if IS_SMALL else 32 * 1024
SEGMENTS = f"segment.bytes={SEGMENT_RECORDS * 1024}"


def scaled(number: int) -> int:
    return max(number // 30, 1) if IS_SMALL else number


def new_folder() -> Path:
    return Path(tempfile.mkdtemp(dir=WORK))


def cluster(settings: list[str]) -> Nodes:
    os.sync()
    return Nodes(new_folder(), PORTS, settings)


def s3(port: int = STORE_PORT) -> list[str]:
    return [f"klamm.bucket.url=s3://klamm/{time.time_ns()}", f"klamm.bucket.endpoint=http://127.0.0.1:{port}"]


def points() -> Iterator[str]:
    overrides = [word for setting in s3() for word in ("--override", setting)]
    result = klamm("verify", "--chaos", "wipe-all", "--faults", 1, "--out", new_folder(), "--output", "json", *overrides)
    yield f"wipe-all: {json.loads(result)['verdict']}"
    with cluster(s3() + COPY + (EAGER if IS_SMALL else [])) as nodes, ThreadPoolExecutor() as threads:
        nodes.bench("transactions --duration 1s")
        nodes.wait_for_point()
        commands = f"latency --rate {scaled(20_000)} --every 5ms", "transactions"
        load = [threads.submit(nodes.bench, f"{command} --duration {scaled(32)}s") for command in commands]
        ages, pauses = [], set()
        while not any(part.done() for part in load):
            ages.append(nodes.point_age())
            pauses.add(nodes.metric("klamm_bucket_point_pause_seconds") * 1000)
            time.sleep(0.2)
        records, _ = (part.result() for part in load)
        yield f"with {records['recordsPerSecond']:.0f} records/s and transactions, the newest point was at most {max(ages):.1f} s old"
        yield f"pauses of the coordinators: {listed(sorted(pauses))} ms"


def produce() -> Iterator[str]:
    """A copy that falls behind costs less, so the time and the work to catch up are part of the result."""
    directory, without = new_folder(), None
    cases: dict[str, list[str]] = {"no bucket": []}
    for seconds in 10, 1:
        for name, bucket in ("a directory", [f"klamm.bucket.url=file://{directory}"]), ("S3", s3()):
            interval = f"klamm.bucket.point.interval.ms={scaled(seconds) * 1000}"
            cases[f"copy to {name}, a point every {seconds} s"] = [*bucket, *COPY, *PROMPT, interval]
    for name, settings in cases.items():
        with cluster(settings) as nodes:
            nodes.run(f"topic create load -p 12 -r 3 -c {SEGMENTS}")
            rate = nodes.bench(f"produce -t load --count {scaled(2_000_000)}")["mbPerSecond"]
            without = without or rate
            behind = f", all in a point {nodes.wait_for_point():.1f} s later" if settings else ""
            yield f"{name}: {rate:.0f} MB/s ({rate / without:.0%}){behind}; {nodes.cpu_seconds():.1f} CPU seconds of the nodes"
        for generation in directory.iterdir():
            shutil.rmtree(generation)


def dead() -> Iterator[str]:
    """The two cases take turns, because a p99 varies from run to run."""
    p99: dict[bool, list[float]] = {False: [], True: []}
    for has_bucket in [False, True] * scaled(3):
        relay = Relay(STORE_PORT)
        with cluster(s3(relay.port) + COPY + EAGER if has_bucket else []) as nodes:
            if has_bucket:
                nodes.wait_for_point()
            relay.is_dead = True
            p99[has_bucket].append(nodes.bench(f"latency --warm-up 1s --duration {scaled(5)}s")["latencyMs"]["p99"])
    share = statistics.median(p99[True]) / statistics.median(p99[False])
    yield f"p99 without a bucket: {listed(p99[False])} ms; with one that never answers: {listed(p99[True])} ms ({share:.0%})"


def fill_tier(nodes: Nodes, records: int) -> int:
    """Creates the topic `old` on nodes 1 and 2. Returns the number of records that are only in the bucket."""
    configs = f"--config remote.storage.enable=true --config local.retention.bytes=1 --config {SEGMENTS}"
    nodes.run(f"kafka-topics --create --topic old --replica-assignment 1:2 {configs}")
    nodes.bench(f"produce -t old --count {records}")
    wait_until("the records have left the disks", lambda: sum(nodes.offsets("old", -4)) >= records - SEGMENT_RECORDS)
    return sum(nodes.offsets("old", -4))


def read() -> Iterator[str]:
    relay = Relay(STORE_PORT)
    with cluster(s3(relay.port) + EAGER) as nodes:
        remote = fill_tier(nodes, scaled(600_000))
        relay.delay, began = 0.05, time.monotonic()
        nodes.run("consume old --from-beginning -n 1 -f %o")
        first = time.monotonic() - began
        rate = nodes.bench(f"consume -t old --count {remote}")["mbPerSecond"]
        yield f"one partition, 50 ms for each GET: {rate:.0f} MB/s; `klamm consume` of the first record took {first:.2f} s"


def replica() -> Iterator[str]:
    with cluster(s3() + EAGER) as nodes:
        fill_tier(nodes, scaled(300_000))
        nodes.run("kafka-configs --alter --topic old --add-config segment.bytes=1073741824")
        nodes.bench(f"produce -t old --count {scaled(100_000)}")
        local = sum(nodes.offsets("old", -1)) - sum(nodes.offsets("old", -6))
        plan = nodes.folder / "plan.json"
        plan.write_text(json.dumps({"version": 1, "partitions": [{"topic": "old", "partition": 0, "replicas": [1, 2, 3]}]}))
        began = time.monotonic()
        nodes.run("kafka-reassign-partitions --execute --reassignment-json-file", plan)
        wait_until("node 3 is in sync", lambda: re.search(r"Isr: \d,\d,\d", nodes.run("kafka-topics --describe --topic old")))
        yield f"with {local * 1024 / 1e6:.0f} MB not yet uploaded, in sync after {time.monotonic() - began:.1f} s"


def restore() -> Iterator[str]:
    partitions = scaled(1000)
    with cluster(s3() + COPY + EAGER) as nodes:
        nodes.run(f"topic create wide -p {partitions} -r 3 -c min.insync.replicas=2")
        nodes.bench(f"produce -t wide --count {partitions * 100}")
        before = nodes.offsets("wide", -1)
        nodes.wait_for_point()
        nodes.wipe()
        began = time.monotonic()
        nodes.start()
        wait_until("all records are back", lambda: nodes.offsets("wide", -1) == before)
        nodes.bench(f"produce -t wide --count {partitions}")
        wait_until(
            "all have a new record",
            lambda: sum(new > old for new, old in zip(nodes.offsets("wide", -1), before, strict=False)) == partitions,
        )
        yield f"{partitions} partitions with {sum(before)} records took writes {time.monotonic() - began:.1f} s after the blank start"


def memory() -> Iterator[str]:
    cases: list[tuple[str, str | None, list[str]]] = [
        ("of KLAMM_OLD_BIN", os.environ.get("KLAMM_OLD_BIN"), []),
        ("without a bucket", KLAMM, []),
        ("with the copy", KLAMM, s3() + COPY),
    ]
    for name, binary, settings in cases:
        if binary:
            with Nodes(new_folder(), PORTS, settings, binary) as nodes:
                time.sleep(scaled(11))  # An idle node returns its free memory within 10 s.
                yield f"idle nodes {name}: {listed(nodes.private_mb())} MB of private memory"


def idle() -> Iterator[str]:
    """Points and uploads have their default intervals. Each partition has one replica, and no record."""
    partitions, seconds = scaled(3000), scaled(30)
    for name, settings in ("without a bucket", []), ("tiered and copied", s3() + COPY):
        with cluster(settings) as nodes:
            for topic in range(10):
                nodes.run(f"topic create idle-{topic} -p {partitions} -r 1 -c remote.storage.enable={'true' if settings else 'false'}")
            time.sleep(seconds / 2)
            if settings:
                nodes.wait_for_point()
            before = nodes.cpu_seconds()
            time.sleep(seconds)
            yield f"{10 * partitions} partitions {name}: the nodes together use {(nodes.cpu_seconds() - before) / seconds:.1%} of a core"


def slow() -> Iterator[str]:
    """Three nodes share 10 Mbit/s. Only the values of records count as use of the link, and it must reach 70 %."""
    rate, records = 10e6 / 8, scaled(128 * 1024)
    patience_s = 60 + 2 * records * 1024 / rate

    def judged(what: str, count: int, began: float) -> str:
        seconds = time.monotonic() - began
        use = count * 1024 / seconds / rate
        line = f"{what}: {count / 1024:.0f} MiB in {seconds:.0f} s, {use:.0%} of 10 Mbit/s"
        if use < 0.7 and not IS_SMALL:
            raise OSError(line)
        return line

    relay = Relay(STORE_PORT)
    relay.rate = rate
    with cluster(s3(relay.port) + PROMPT) as nodes:
        nodes.run("topic create up -p 8 -r 1")
        nodes.bench(f"produce -t up --count {records}")
        # The next record of each partition closes its segment.
        nodes.run("config alter topic up --config segment.ms=1")
        nodes.bench("produce -t up --count 8")
        began = time.monotonic()
        nodes.run("config alter topic up --config remote.storage.enable=true")
        wait_until("all is uploaded", lambda: sum(nodes.offsets("up", -6)) >= records, patience_s)
        yield judged("upload of 8 partitions", records, began)
    relay.rate = 0
    with cluster(s3(relay.port) + COPY + EAGER) as nodes:
        nodes.run("topic create down -p 16 -r 1 -c segment.bytes=8388608")
        nodes.bench(f"produce -t down --count {records}")
        nodes.run("config alter topic down --config segment.ms=1")
        nodes.bench("produce -t down --count 16")
        before = nodes.offsets("down", -1)
        # A compacted topic is served only when it is downloaded.
        nodes.run("config alter topic down --config cleanup.policy=compact --config min.compaction.lag.ms=86400000")
        wait_until("the pieces are uploaded", lambda: "upload lag 0 B" in nodes.run("cluster describe"))
        nodes.wait_for_point()
        nodes.wipe()
        relay.rate, began = rate, time.monotonic()
        nodes.start()
        wait_until("all records are back", lambda: nodes.offsets("down", -1) == before, patience_s)
        yield judged("restore of 16 partitions", records, began)


def listed(numbers: list[float]) -> str:
    return ", ".join(f"{number:.2f}" for number in numbers)


def main() -> int:
    parts = [points, produce, dead, read, replica, restore, memory, idle, slow]
    status = 0
    for part in [part for part in parts if part.__name__ in WORDS] or parts:
        try:
            for line in part():
                print(f"{part.__name__:8} {line}", flush=True)
        except OSError as error:
            print(f"FAIL {part.__name__}: {error} {error.__cause__ or ''}", flush=True)
            status = 1
    return status


if __name__ == "__main__":
    sys.exit(main())
