"""Times one whole test: start three nodes, create a topic, produce a record, consume it in a group, and stop.

Both systems get the same client code, and no initial rebalance delay. Kafka's nodes are killed too, to spare their shutdown.
"""

import argparse
import contextlib
import statistics
import subprocess
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from confluent_kafka import Consumer, Producer
from confluent_kafka.admin import AdminClient
from confluent_kafka.cimpl import NewTopic

from klamm import Cluster

KAFKA = Path(__file__).resolve().parent.parent.parent / "chaos" / "kafka.sh"
PHASES = ["start", "create", "produce", "consume", "stop", "whole test"]


@contextlib.contextmanager
def klamm() -> Iterator[str]:
    with Cluster() as cluster:
        yield cluster.bootstrap_servers


@contextlib.contextmanager
def kafka() -> Iterator[str]:
    with tempfile.TemporaryDirectory() as folder:
        servers = subprocess.check_output(["bash", KAFKA, folder, "up"], text=True).strip()
        try:
            yield servers
        finally:
            for kill in [subprocess.Popen(["bash", KAFKA, folder, "kill", node]) for node in "123"]:
                kill.wait()


def produce(config: dict[str, Any]) -> None:
    producer = Producer(config)
    producer.produce("orders", b"hello")
    assert producer.flush(60) == 0


def consume(config: dict[str, Any]) -> None:
    with contextlib.closing(Consumer({**config, "group.id": "test", "auto.offset.reset": "earliest"})) as consumer:
        consumer.subscribe(["orders"])
        record = consumer.poll(60)
        assert record is not None and record.value() == b"hello"


def create(config: dict[str, Any]) -> None:
    admin = AdminClient(config)
    admin.create_topics([NewTopic("orders", 6, 3)])["orders"].result(60)


def measure(cluster: contextlib.AbstractContextManager[str]) -> list[float]:
    times = [time.monotonic()]
    with cluster as servers:
        times.append(time.monotonic())
        for step in (create, produce, consume):
            step({"bootstrap.servers": servers})
            times.append(time.monotonic())
    times.append(time.monotonic())
    return [times[at] - times[at - 1] for at in range(1, len(times))] + [times[-1] - times[0]]


def report(name: str, runs: list[list[float]]) -> float:
    medians: list[float] = [statistics.median(phase) for phase in zip(*runs, strict=False)]
    figures = ", ".join(f"{phase} {seconds:.2f} s" for phase, seconds in zip(PHASES, medians, strict=False))
    print(f"{name}, medians of {len(runs)}: {figures}; the slowest took {max(run[-1] for run in runs):.2f} s", flush=True)
    return medians[-1]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--runs", type=int, default=15)
    parser.add_argument("--kafka-runs", type=int, default=3)
    options = parser.parse_args()
    seconds = report("Klamm", [measure(klamm()) for _ in range(options.runs)])
    if options.kafka_runs:
        # The download of Kafka's jars isn't part of a test.
        subprocess.check_output(["bash", KAFKA, tempfile.gettempdir(), "java"])
        ratio = report("Apache Kafka", [measure(kafka()) for _ in range(options.kafka_runs)]) / seconds
        print(f"Klamm is {ratio:.0f} times as fast")


if __name__ == "__main__":
    main()
