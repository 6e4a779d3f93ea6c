#!/usr/bin/env python3
"""Records the data of a release: record_release.py BINARY FOLDER. Needs Python 3.14, confluent-kafka and faketime,
which only works with a dynamically linked binary.

clean.tar.gz and killed.tar.gz hold the data directory and the bucket of one node, and answers.json: commands with the lines that the
release printed for them. killed.tar.gz is what a power cut leaves: its journal has records that the segments lack.
The tests in crates/testing/cluster/tests/cluster/releases read them. The files of a release never change.
"""

import itertools
import json
import os
import signal
import socket
import struct
import subprocess
import sys
import tempfile
import time
import urllib.request
from collections.abc import Callable, Iterator, Sequence
from compression import zstd
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource  # type: ignore[attr-defined]

BINARY, FOLDER = (Path(argument).resolve() for argument in sys.argv[1:])
FOREVER = 2**62
# Records of the year 2100 keep their producers from expiring.
TIMESTAMP = 4102444800000
KEPT = f"--config retention.ms=-1 --config message.timestamp.after.max.ms={FOREVER}"
COMPACTED = f"--config cleanup.policy=compact --config max.compaction.lag.ms={FOREVER} --config delete.retention.ms={FOREVER}"
# Little memory moves producers to disk. Without the backup and the audit trail of that run, the archive stays small.
FIRST_RUN = "klamm.memory.limit.bytes=67108864\nklamm.bucket.copy=false\nklamm.audit.enable=false"
CONFIGS = {
    "--topic events": "max.message.bytes=500000",
    "--topic table": "min.cleanable.dirty.ratio=0.01",
    "--broker 1": "message.max.bytes=700000",
    "--broker-defaults": "log.retention.bytes=9000000000",
    "--group modern": "consumer.session.timeout.ms=50000",
    "--group workers": "share.auto.offset.reset=earliest",
    "--group sorters": "share.auto.offset.reset=earliest,klamm.share.order=key,klamm.share.order.handover.ms=0",
    "--group patient": "share.auto.offset.reset=earliest,klamm.share.retry.delay.ms=1",
    "--client-metrics watch": "interval.ms=70000",
    "--client shop": "producer_byte_rate=100000",
    "--user ada": "request_percentage=50",
    "--user ada --client till": "consumer_byte_rate=200000",
    "--ip 192.0.2.1": "connection_creation_rate=30",
}


def wait_until(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + 180
    while not condition():
        assert time.monotonic() < deadline, "timed out"
        time.sleep(0.2)


def clock_in_the_future() -> dict[str, str]:
    """The environment of a node whose clock is 70 years ahead. Otherwise its transactional ids would expire within days."""
    library = subprocess.check_output(["faketime", "-m", "now", "printenv", "LD_PRELOAD"], text=True).strip()
    return {**os.environ, "LD_PRELOAD": library, "FAKETIME": "+70y", "FAKETIME_DONT_FAKE_MONOTONIC": "1"}


class Node:
    def __init__(self, folder: Path, founder: Node | None = None, node_id: int = 1, overrides: str = "") -> None:
        """Starts node 1, or another broker of the founder's cluster."""
        sockets = [socket.create_server(("127.0.0.1", 0)) for _ in range(4)]
        self.address, controller, self.http, registry = (f"127.0.0.1:{each.getsockname()[1]}" for each in sockets)
        for each in sockets:
            each.close()
        self.folder = folder
        self.voter: str = founder.voter if founder else controller
        bucket = (founder or self).folder / "bucket"
        bucket.mkdir(exist_ok=True)
        (folder / "server.properties").write_text(f"""\
node.id={node_id}
process.roles={"broker" if founder else "broker,controller"}
listeners=PLAINTEXT://{self.address}{"" if founder else ",CONTROLLER://" + controller}
controller.listener.names=CONTROLLER
controller.quorum.voters=1@{self.voter}
klamm.http.listener={self.http}
klamm.schema.registry.listener={"" if founder else registry}
log.dirs=data
log.cleaner.backoff.ms=100
log.flush.start.offset.checkpoint.interval.ms=100
metadata.log.max.record.bytes.between.snapshots=800
offsets.topic.replication.factor=1
offsets.topic.num.partitions=6
group.initial.rebalance.delay.ms=0
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
transaction.state.log.num.partitions=2
share.coordinator.state.topic.num.partitions=2
klamm.bucket.url=file://{bucket}
klamm.bucket.copy=true
klamm.balance.new.broker.delay.ms=3600000
remote.log.manager.task.interval.ms=500
log.retention.check.interval.ms=500
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS
{overrides}
""")
        arguments = [str(BINARY), "server", "server.properties", "--log", "error"]
        self.process = subprocess.Popen(arguments, cwd=folder, env=clock_in_the_future() | {"KLAMM_BOOT_ID": "recorded"})

    def is_ready(self) -> bool:
        try:
            urllib.request.urlopen(f"http://{self.http}/readyz").close()
        except OSError:
            return False
        return True

    def run(self, command: str) -> list[str]:
        """The sorted lines of the output, with single spaces."""
        arguments = [str(BINARY), *command.split(), "--bootstrap-server", self.address]
        output = subprocess.check_output(arguments, text=True, cwd=self.folder, timeout=60)
        return sorted(" ".join(line.split()) for line in output.splitlines() if line.strip())

    def produce(self, topic: str, partition: int, codec: str, records: Sequence[tuple[str | None, str | None]]) -> None:
        settings: dict[str, Any] = {"enable.idempotence": True, "compression.type": codec, "batch.num.messages": 4, "log_level": 4}
        producer = Producer({"bootstrap.servers": self.address, **settings})
        producer.list_topics(topic)
        for number, (key, value) in enumerate(records):
            headers: list[tuple[str, str | bytes | None]] = [("codec", codec), ("number", str(number))]
            producer.produce(topic, value, key, partition, timestamp=TIMESTAMP + number, headers=headers)
        assert producer.flush(30) == 0


@contextmanager
def running(node: Node) -> Iterator[Node]:
    try:
        wait_until(node.is_ready)
        yield node
    except BaseException:
        node.process.kill()
        raise
    finally:
        node.process.terminate()
        node.process.wait()


def read(topic: str) -> str:
    return f"consume {topic} --from-beginning -e -X check.crcs=true -X fetch.wait.max.ms=10 -o json"


def crc32c(data: bytes) -> int:
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x82F63B78 * (crc & 1)
    return crc ^ 0xFFFFFFFF


def produce_as(node: Node, topic: str, partitions: int, producers: int) -> None:
    """Each of many idempotent producers writes an empty record to each partition. Real clients would be too slow."""
    host, port = node.address.split(":")
    with socket.create_connection((host, int(port)), timeout=60) as connection, connection.makefile("rb") as responses:
        for producer in range(1_000_000, 1_000_000 + producers):
            checked = struct.pack(">hiqqqhii", 0, 0, TIMESTAMP, TIMESTAMP, producer, 0, 0, 1) + bytes([12, 0, 0, 0, 1, 0, 0])
            batch = struct.pack(">qiibI", 0, len(checked) + 9, 0, 2, crc32c(checked)) + checked
            # Produce v7 with acks=all, to one topic.
            request = struct.pack(f">hhihhhiih{len(topic)}si", 0, 7, 0, -1, -1, -1, 30_000, 1, len(topic), topic.encode(), partitions)
            request += b"".join(struct.pack(">ii", index, len(batch)) + batch for index in range(partitions))
            connection.sendall(len(request).to_bytes(4) + request)
            response = responses.read(int.from_bytes(responses.read(4)))
            assert not any(error for _, error, *_ in struct.iter_unpack(">ihqqq", response[14 + len(topic) : -4]))


def fill_stored_producers(node: Node) -> None:
    """Makes memory so short that the idle producers of one topic move to disk."""
    for topic, partitions, producers in [("quiet", 1, 40), ("flood", 100, 180)]:
        node.run(f"kafka-topics --create --topic {topic} --partitions {partitions} --replication-factor 1 {KEPT}")
        produce_as(node, topic, partitions, producers)
    wait_until(lambda: any(node.folder.glob("data/quiet-0/*.producers")))
    node.run("topic delete flood --purge --yes")
    wait_until(lambda: not any(node.folder.glob("data/**/flood-*")))


def fill_transactions(node: Node) -> list[str]:
    """Commits and aborts transactions. Returns the commands that show them."""
    for name, outcomes in [("till", ["committed", "aborted", "committed"]), ("shop", ["aborted"])]:
        producer = Producer({"bootstrap.servers": node.address, "transactional.id": name, "log_level": 4})
        producer.init_transactions(30)
        for outcome in outcomes:
            producer.begin_transaction()
            for number in range(3):
                producer.produce("payments", f"{outcome}-{number}", name, timestamp=TIMESTAMP)
            assert producer.flush(30) == 0
            (producer.commit_transaction if outcome == "committed" else producer.abort_transaction)(30)
    wait_until(lambda: "Prepare" not in " ".join(node.run("kafka-transactions list")))
    committed, uncommitted = (f"{read('payments')} -X isolation.level=read_{level}" for level in ["committed", "uncommitted"])
    assert (len(node.run(committed)), len(node.run(uncommitted))) == (6, 12)
    return [committed, uncommitted, "kafka-transactions list"]


def fill_security(node: Node) -> list[str]:
    """Creates a SCRAM user, its groups, ACLs and a disconnection. Returns the commands that show them."""
    node.run("kafka-configs --alter --user grace --add-config SCRAM-SHA-512=[iterations=8192,password=recorded]")
    node.run("kafka-acls --add --allow-principal User:grace --operation Read --topic events --group classic")
    node.run("kafka-acls --add --deny-principal User:ada --operation Write --topic pay --resource-pattern-type prefixed")
    node.run("user groups grace --add auditors")
    node.run("kafka-acls --add --allow-principal Group:auditors --operation Read --topic payments")
    node.run("user disconnect mallory")
    return ["kafka-configs --describe --user grace", "kafka-acls --list"]


def fill_queue(node: Node) -> list[str]:
    """A share group accepts, rejects and releases a record, and another one delays a retry. Returns the commands that show them."""
    node.run("kafka-topics --create --topic jobs --config retention.ms=-1")
    for value, outcome in [("done", "accept"), ("broken", "reject"), ("open", "release")]:
        node.run(f"produce jobs {value}")
        assert node.run(f"consume jobs --share -g workers -n 1 --acknowledge {outcome}") == [value]
    assert node.run("consume jobs --share -g patient -n 1 --acknowledge release") == ["done"]
    return [read("jobs")]


def fill_ordered_queue(node: Node) -> list[str]:
    """An ordered share group accepts the first record of a key. Returns the commands that show the records."""
    node.run("kafka-topics --create --topic parcels --config retention.ms=-1")
    node.run("produce parcels --fixed-key parcel packed sent")
    assert node.run("consume parcels --share -g sorters -n 1") == ["packed"]
    return [read("parcels")]


def fill_registry(node: Node) -> None:
    (node.folder / "name.avsc").write_text('"string"')
    node.run("schema register names-value name.avsc")


def fill_undo(node: Node) -> None:
    """Deletes a topic and a group, which the node keeps. Then erases a key of that topic."""
    node.run("kafka-topics --create --topic regretted --config retention.ms=-1")
    node.run("produce regretted kept")
    node.run("produce regretted --fixed-key leaver erased")
    node.run("kafka-topics --delete --topic regretted")
    node.run("erase regretted leaver --yes --no-wait")
    node.run("kafka-consumer-groups --group forgotten --reset-offsets --topic events:0 --to-offset 33 --execute")
    node.run("kafka-consumer-groups --group forgotten --delete")


def fill_tier(node: Node, configs: str) -> list[str]:
    """Writes records of which the oldest are only in the bucket, and erases one of those. Returns the commands that show them."""
    tiered = "--config remote.storage.enable=true --config retention.ms=-1 --config local.retention.bytes=1"
    node.run(f"kafka-topics --create --topic history {configs} {tiered} --config file.delete.delay.ms=0")
    node.produce("history", 0, "none", [(f"key-{n}", f"old-{n}." * 10) for n in range(24)])
    wait_until(lambda: not any(node.folder.glob(f"data/history-0/{0:020}.log*")))
    node.run("erase history key-1 --yes --no-wait")
    assert len(node.run(read("history"))) == 23
    return [read("history")]


def fill_erasure(node: Node) -> list[str]:
    """Erases a key of an ordinary topic, with its last record, and of a compacted one. Returns the commands that show the rest."""
    for topic, configs in [("visits", ""), ("customers", COMPACTED)]:
        node.run(f"kafka-topics --create --topic {topic} {KEPT} {configs}")
        node.produce(topic, 0, "zstd", [("leaver", "erased"), ("stayer", "kept"), ("leaver", "erased")])
        node.run(f"erase {topic} leaver --yes --no-wait")
    wait_until(lambda: all((node.folder / f"data/{topic}-0/klamm.erased").exists() for topic in ["visits", "customers"]))
    assert (len(node.run(read("visits"))), len(node.run(read("customers")))) == (1, 2)
    return [read("visits"), read("customers")]


def fill_policies(node: Node) -> None:
    """Sets a policy with each rule and one that is full, and deletes a third."""
    rules = "--min-replicas 1 --min-insync-replicas 1 --max-partitions 4 --max-total-partitions 9 --max-retention 30d"
    node.run(f"policy set team.* {rules} --forbid cleanup.policy=compact --max-bytes 5GB")
    node.run("kafka-topics --create --topic full --config retention.ms=-1")
    node.run("produce full last")
    node.run("policy set full* --max-bytes 1")
    node.run("policy set gone* --max-partitions 1")
    node.run("policy delete gone*")
    wait_until(lambda: '"full": true' in " ".join(node.run("policy describe full* -o json")))


def fill_first_view(node: Node) -> None:
    """A group reads a topic before that gets a second partition."""
    node.run("kafka-topics --create --topic widened --config retention.ms=-1")
    node.run("produce widened early")
    node.run("consume widened --from-beginning -g tail -n 1")
    node.run("kafka-topics --alter --topic widened --partitions 2")
    node.run("produce widened -p 1 late")


def fill_balancer(node: Node) -> list[str]:
    """Adds, drains and removes a broker. Returns the commands that show the records that have moved."""
    (node.folder / "second").mkdir()
    with running(Node(node.folder / "second", node, 2, FIRST_RUN)):
        node.run("kafka-topics --create --topic moved --replica-assignment 2 --config retention.ms=-1")
        node.run("produce moved one two")
        node.run("cluster drain 2 --remove --yes")
    wait_until(lambda: len(node.run("kafka-cluster list-endpoints --include-fenced-brokers")) == 2)
    return [read("moved")]


def fill_former_member(node: Node) -> None:
    """A replica leaves the ISR for good, and misses a deletion."""
    (node.folder / "third").mkdir()
    with running(Node(node.folder / "third", node, 3, FIRST_RUN)):
        node.run("kafka-topics --create --topic halved --replica-assignment 1:3 --config retention.ms=-1")
        node.run("produce halved deleted kept")
    delete_records(node, "halved", 1)
    node.run("kafka-cluster unregister --id 3")


def delete_records(node: Node, topic: str, offset: int) -> None:
    deletion = {"version": 1, "partitions": [{"topic": topic, "partition": 0, "offset": offset}]}
    (node.folder / "deletion.json").write_text(json.dumps(deletion))
    node.run("kafka-delete-records --offset-json-file deletion.json")
    # As in Kafka, a log start offset survives a kill only after its checkpoint.
    checkpoint = node.folder / "data/log-start-offset-checkpoint"
    wait_until(lambda: f"{topic} 0 {offset}" in checkpoint.read_text())


def wait_for_point(node: Node) -> None:
    """Waits for two restore points, because the first may have begun before the last write."""
    before = set(node.folder.glob("bucket/**/points/*"))
    wait_until(lambda: len(set(node.folder.glob("bucket/**/points/*")) - before) >= 2)


def fill_first(node: Node) -> list[str]:
    """Writes the data of the node's first run. Returns the commands that show it."""
    fill_stored_producers(node)
    # The later topics would grow to these brokers.
    commands = fill_balancer(node)
    fill_former_member(node)
    common = f"--config internal.segment.bytes=1024 --config message.timestamp.after.max.ms={FOREVER}"
    node.run(f"kafka-topics --create --topic events --partitions 2 {common} --config retention.ms=-1")
    node.run(f"kafka-topics --create --topic table {common} {COMPACTED}")
    node.run(f"kafka-topics --create --topic payments {KEPT}")
    node.run(f"kafka-topics --create --topic cut --partitions 2 {KEPT}")
    node.produce("cut", 0, "none", [(None, "in the segment")])
    node.run("kafka-topics --create --topic deleted")
    node.run("kafka-topics --delete --topic deleted")
    for entity, config in CONFIGS.items():
        node.run(f"kafka-configs --alter {entity} --add-config {config}")
    fill_registry(node)
    fill_policies(node)
    fill_first_view(node)
    return [
        *commands,
        *fill_security(node),
        *fill_queue(node),
        *fill_ordered_queue(node),
        *fill_tier(node, common),
        *fill_erasure(node),
        *(f"kafka-configs --describe {entity}" for entity in CONFIGS),
    ]


def fill_last(node: Node) -> list[str]:
    """Writes the data that is recent at the stop. Returns the commands that show it."""
    # After one compaction each key is unique, so another compaction changes nothing.
    table = [(f"key-{n % 5}", "outdated") for n in range(30)] + [("key-0", None)]
    node.produce("table", 0, "lz4", table + [(f"key-{n}", f"value-{n}") for n in range(1, 50)])
    wait_until(lambda: len(node.run(read("table"))) == 50)
    wait_until((node.folder / "data/table-0/klamm.expiry").exists)

    for codec in ["none", "gzip", "snappy", "lz4", "zstd"]:
        node.produce("events", 0, codec, [(f"key-{n}", f"{codec}-{n}." * 10) for n in range(16)])
    node.produce("events", 1, "none", [(None, "no key"), ("no value", None), ("", "")])
    delete_records(node, "events", 10)
    assert len(node.run(read("events"))) == 73
    node.run("consume events --from-beginning -g classic -n 20 -X group.protocol=classic")
    node.run("consume events --from-beginning -g modern -n 45 -X group.protocol=consumer")
    fill_undo(node)
    return [
        *fill_transactions(node),
        read("events"),
        read("table"),
        "kafka-cluster cluster-id",
        "kafka-topics --list",
        "kafka-groups --list",
        *(f"kafka-get-offsets --topic events|table --time {at}" for at in ["earliest", "latest", TIMESTAMP + 40]),
        *(f"kafka-consumer-groups --describe --group {group}" for group in ["classic", "modern"]),
    ]


def audit_topic(folder: Path) -> bytes:
    """The decompressed records in the segments of the audit trail."""
    log, records = b"".join(file.read_bytes() for file in sorted(folder.glob("data/__klamm_audit-0/*.log"))), b""
    while log:
        end = 12 + int.from_bytes(log[8:12])
        log, records = log[end:], records + zstd.decompress(log[61:end])
    return records


def freeze_with_waiting_audit_record(node: Node, admin: AdminClient) -> None:
    """Freezes the node while the record of a change is only in the metadata. waiting.txt gets its text."""

    def change(value: int) -> str:
        entry = ConfigEntry("segment.jitter.ms", str(value), incremental_operation=AlterConfigOpType.SET)
        resource = ConfigResource("topic", "cut", incremental_configs=[entry])
        admin.incremental_alter_configs([resource])[resource].result(60)
        return f"set segment.jitter.ms={value} of topic cut"

    # The trail's writer pauses after the first change, so the second one usually waits.
    for value in itertools.count(step=2):
        change(value)
        waiting = change(value + 1)
        node.process.send_signal(signal.SIGSTOP)
        os.waitpid(node.process.pid, os.WUNTRACED)
        if waiting.encode() not in audit_topic(node.folder):
            (node.folder / "waiting.txt").write_text(waiting)
            return
        assert value < 200, "no record of the audit trail waits"
        node.process.send_signal(signal.SIGCONT)


def cut_power(node: Node) -> None:
    """Kills the node after its last writes, and takes these from the segments, which weren't synced. One batch is torn."""
    admin = AdminClient({"bootstrap.servers": node.address, "log_level": 0})
    admin.list_topics("cut")
    segments = [node.folder / f"data/cut-{partition}/{0:020}.log" for partition in range(2)]
    sizes = [segments[0].stat().st_size + 30, 0]
    for partition in range(2):
        node.produce("cut", partition, "none", [(None, f"only in the journal {number}") for number in range(6)])
    freeze_with_waiting_audit_record(node, admin)
    node.process.kill()
    node.process.wait()
    for segment, size in zip(segments, sizes, strict=True):
        os.truncate(segment, size)
    assert sum(file.read_bytes().count(b"only in the journal") for file in node.folder.glob("data/klamm.journal.*")) == 12


def record(name: str, folder: Path) -> None:
    with running(Node(folder, overrides=FIRST_RUN)) as node:
        commands = fill_first(node)
    with running(Node(folder)) as node:
        answers = {command: node.run(command) for command in commands + fill_last(node)}
        assert all(answers.values()), answers
        (folder / "answers.json").write_text(json.dumps(answers, indent=1))
        wait_for_point(node)
        if name == "killed":
            cut_power(node)
    assert node.process.returncode == (-signal.SIGKILL if name == "killed" else 0)
    files = ["answers.json", "data", "bucket", *(file.name for file in folder.glob("waiting.txt"))]
    options = ["--sparse", "--sort=name", "--owner=0", "--group=0", "--numeric-owner"]
    subprocess.check_call(["tar", *options, "-czf", FOLDER / f"{name}.tar.gz", *files], cwd=folder)


FOLDER.mkdir(exist_ok=True)
for archive in ["clean", "killed"]:
    with tempfile.TemporaryDirectory() as temporary:
        record(archive, Path(temporary))
