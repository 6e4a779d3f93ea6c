"""Measurements for docs/reference/figures.md, which run with Klamm or with Apache Kafka. They judge only what both promise."""

from time import monotonic

from confluent_kafka import KafkaError, Message, Producer

from lab import MB, Lab
from loads.backfill import VALUE, Backfill, Replay
from nodes import Nodes
from records import read_topic
from witnesses.bystanders import Bystanders
from witnesses.roles import Roles

MEMORY_BYTES = 1024 * MB
PARTITIONS = 6
# By default, Linux writes a page back after 30 s. Kafka relies on that, and some machines wait far longer, so the scenario does it itself.
WRITEBACK_SECONDS = 30
SECONDS_FROM_WRITEBACK_TO_CUTS = (10, 20, 30)


def outrun(lab: Lab, system: type[Nodes]) -> None:
    """Producers offer four times the 10 MB/s of the disks, for three minutes."""
    rate = 10 * MB
    nodes = system(lab, memory_bytes=MEMORY_BYTES)
    disks = nodes.add_disks().values()
    nodes.start()
    nodes.create_topic("backfill", PARTITIONS)
    bystanders, roles = Bystanders(nodes), Roles(nodes)
    for disk in disks:
        disk.limit(rate)

    began = monotonic()
    backfill = Backfill(nodes, "backfill", rate=4 * rate, queue_bytes=rate)
    # The page cache absorbs the beginning, which would flatter the goodput.
    nodes.run_for(10 if lab.short else 60)
    lab.note(f"goodput: {nodes.rate_of(backfill.acknowledged_bytes, 10 if lab.short else 120) / MB:.1f} MB/s")
    backfill.stop()
    lab.note(f"longest wait of another producer: {max(ledger.longest_wait(began) for ledger in bystanders.ledgers):.2f} s")
    lab.note(f"slowest Metadata request or group heartbeat: {bystanders.probe.slowest(began):.2f} s")
    lab.note(f"new leader epochs: {roles.new_leader_epochs()}")
    lab.note(f"highest private memory of a node: {nodes.peak_bytes / MB:.0f} MB")
    for disk in disks:
        disk.release()
    bystanders.judge_ledgers()
    Replay(backfill).judge()


def power_cut(lab: Lab, system: type[Nodes]) -> None:
    """All nodes lose power three times, while a topic that never syncs and one with flush.messages=1 each take 1 MB/s."""
    nodes = system(lab, memory_bytes=MEMORY_BYTES)
    disks = nodes.add_disks().values()
    nodes.start()
    for number, seconds in enumerate((5,) if lab.short else SECONDS_FROM_WRITEBACK_TO_CUTS, 1):
        nodes.create_topic(f"unsynced-{number}", PARTITIONS, f"flush.messages={2**63 - 1}")
        nodes.create_topic(f"synced-{number}", PARTITIONS, "flush.messages=1")
        unsynced, synced = Backfill(nodes, f"unsynced-{number}", rate=MB), Backfill(nodes, f"synced-{number}", rate=MB)
        lab.wait_for("the first records", unsynced.acknowledged_bytes)
        lab.wait_for("the first synced records", synced.acknowledged_bytes)
        nodes.run_for(1 if lab.short else WRITEBACK_SECONDS)
        for disk in disks:
            disk.write_back()
        nodes.run_for(seconds)

        for node in nodes.all:
            node.process.kill()
        for node in nodes.all:
            node.process.wait()
        for disk in disks:
            disk.cut_power()
        unsynced.abandon()
        synced.abandon()
        for disk in disks:
            disk.mount()
        began = monotonic()
        nodes.start()
        _write_to_all(nodes, [unsynced.topic, synced.topic])
        lab.note(f"cut {number}, all partitions take writes {monotonic() - began:.1f} s after the start")
        lab.note(f"cut {number}, lost without syncs: the records of {_lost(unsynced) * len(VALUE) / MB:.1f} s")
        lab.at_most(f"cut {number}, lost of {len(synced.acknowledged)} records with flush.messages=1", _lost(synced), 0)


def _write_to_all(nodes: Nodes, topics: list[str]) -> None:
    """Afterwards the high watermarks are at the end, so a consumer sees all records that have survived."""
    errors: list[KafkaError | None] = []

    def delivered(error: KafkaError | None, _: Message) -> None:
        errors.append(error)

    producer = Producer({"bootstrap.servers": nodes.bootstrap, "log_level": 0})
    for topic in topics:
        for partition in range(PARTITIONS):
            producer.produce(topic, key="-1", partition=partition, on_delivery=delivered)
    nodes.lab.wait_for("a write to each partition", lambda: not producer.flush(0.1), 240, every=0)
    assert not any(errors), errors


def _lost(backfill: Backfill) -> int:
    read = read_topic(backfill.cluster.bootstrap, "audit", backfill.topic, PARTITIONS)
    return len({record.number for record in backfill.acknowledged} - {record.number for record in read})
