"""What producers with default settings reach on disks whose syncs are scarce or slow."""

import json
from pathlib import Path

from lab import Lab, run
from nodes import Node, Nodes

CLOUD_BYTES, CLOUD_OPERATIONS = 125_000_000, 3_000
SYNC_MS = 10
MEMORY_BYTES = 4 << 30
# The optimising compiler would take a core from the nodes for the whole run.
JVM_OPTIONS = ["-XX:+UseParallelGC", "-XX:TieredStopAtLevel=1"]
FIREHOSE = Path(__file__).parent.parent / "loads" / "Firehose.java"


class SlowSyncNode(Node):
    def _spawn(self, *command: object) -> None:
        # With a filter from the start, no other system call waits for strace.
        delay = ["--seccomp-bpf", "--trace=fsync,fdatasync", f"--inject=fsync,fdatasync:delay_enter={SYNC_MS}ms"]
        # The node ends a moment after strace, and its cgroup can't be removed before.
        self._lab.cleanup.callback(self.cgroup.wait_until_empty)
        super()._spawn("strace", "-f", "-o", "/dev/null", *delay, "setpriv", "--pdeathsig", "KILL", *command)


class SlowSyncNodes(Nodes):
    node_type = SlowSyncNode


def cloud_volume(lab: Lab) -> None:
    """Default producers on disks that take 3,000 writes and 125 MB a second."""
    nodes = Nodes(lab, memory_bytes=MEMORY_BYTES)
    disks = nodes.add_disks().values()
    nodes.start()
    for disk in disks:
        disk.limit(CLOUD_BYTES, CLOUD_OPERATIONS)
    _produce(nodes)


def slow_commits(lab: Lab) -> None:
    """Default producers, and one record at a time, on disks whose syncs take 10 ms."""
    nodes = SlowSyncNodes(lab, memory_bytes=MEMORY_BYTES)
    nodes.start()
    waited = _bench(nodes, "latency --one-at-a-time --duration 4s")["latencyMs"]
    assert isinstance(waited, dict)
    lab.at_most("a lone record's median wait", waited["p50"] / SYNC_MS, 2, "syncs")
    _produce(nodes)


def _produce(nodes: Nodes) -> None:
    lab, seconds = nodes.lab, 4 if nodes.lab.short else 10
    for partitions in (12, 500):
        topic = f"over-{partitions}"
        nodes.create_topic(topic, partitions)
        librdkafka = _bench(nodes, f"produce --topic {topic} --linger 5 --duration {seconds}s")["mbPerSecond"]
        java = int(run("java", *JVM_OPTIONS, FIREHOSE, nodes.bootstrap, topic, seconds)) / 1e6
        lab.note(f"{partitions} partitions: librdkafka {librdkafka:.0f} MB/s, Java {java:.0f} MB/s")
        nodes.change("topic", "delete", topic, "--purge")
        nodes.check_running()


def _bench(nodes: Nodes, arguments: str) -> dict[str, object]:
    result: dict[str, object] = json.loads(run(nodes.lab.binary, "bench", *arguments.split(), "--output=json", *nodes.options))
    return result
