#!/usr/bin/env python3
"""Times /metrics of one node that leads all partitions, and coordinates a group with an offset in each.

The exit code is 1 if the median is 200 ms or more. That limit is for a release build.
"""

import argparse
import statistics
import time
from contextlib import ExitStack

from dev_cluster import DevCluster, get, wait_until

LIMIT_MS = 200
PARTITIONS_PER_TOPIC = 500
SCRAPES = 11


def cpu_seconds(text: bytes) -> float:
    return float(text.partition(b"\nprocess_cpu_seconds_total ")[2].partition(b"\n")[0])


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--partitions", type=int, default=10_000)
    partitions = parser.parse_args().partitions
    with ExitStack() as stack:
        cluster = DevCluster(stack, nodes=1)
        url = f"http://{cluster.http[0]}/metrics"
        firsts = range(0, partitions, PARTITIONS_PER_TOPIC)
        for first in firsts:
            cluster.run(f"topic create orders-{first} -p {min(PARTITIONS_PER_TOPIC, partitions - first)}")
        wait_until("all leaders", lambda: get(url).count(b"\nkafka_topic_partition_current_offset{") >= partitions)
        for first in firsts:
            cluster.run(f"group reset-offsets readers --topic orders-{first} --to-earliest --execute")
        wait_until("all lags", lambda: get(url).count(b"\nkafka_consumergroup_lag{") == partitions)
        times: list[float] = []
        before = cpu_seconds(get(url))
        for _ in range(SCRAPES):
            began = time.perf_counter()
            text = get(url)
            times.append((time.perf_counter() - began) * 1000)
    series = sum(not line.startswith(b"#") for line in text.splitlines())
    median = statistics.median(times)
    print(f"{partitions} partitions, {series} series, {len(text) / 1e6:.1f} MB: median {median:.0f} ms, slowest {max(times):.0f} ms")
    print(f"CPU time of the node: {(cpu_seconds(text) - before) * 1000 / SCRAPES:.0f} ms for each scrape")
    return int(median >= LIMIT_MS)


if __name__ == "__main__":
    raise SystemExit(main())
