#!/usr/bin/env python3
"""Records the data of a release: record_release.py BINARY FOLDER. Needs confluent-kafka and faketime,
which only works with a dynamically linked binary.

clean.tar.gz and killed.tar.gz hold the data directory and the bucket of one node, and answers.json: commands with the lines that the
release printed for them.
The tests in crates/testing/cluster/tests/cluster/releases read them. The files of a release never change.
"""

import json
import os
import signal
import socket
import subprocess
import sys
import tempfile
import time
import urllib.request
from pathlib import Path

from confluent_kafka import Producer

BINARY, FOLDER = (Path(argument).resolve() for argument in sys.argv[1:])
FOREVER = 2**62
# Records of the year 2100 keep their producers from expiring.
TIMESTAMP = 4102444800000
CONFIGS = {
    "--topic events": "max.message.bytes=500000",
    "--topic table": "min.cleanable.dirty.ratio=0.01",
    "--broker 1": "message.max.bytes=700000",
    "--broker-defaults": "log.retention.bytes=9000000000",
    "--group modern": "consumer.session.timeout.ms=50000",
    "--group workers": "share.auto.offset.reset=earliest",
    "--group sorters": "share.auto.offset.reset=earliest,klamm.share.order=key,klamm.share.order.handover.ms=0",
    "--client-metrics watch": "interval.ms=70000",
    "--client shop": "producer_byte_rate=100000",
    "--user ada": "request_percentage=50",
    "--user ada --client till": "consumer_byte_rate=200000",
    "--ip 192.0.2.1": "connection_creation_rate=30",
}


def wait_until(condition):
    deadline = time.monotonic() + 60
    while not condition():
        assert time.monotonic() < deadline, "timed out"
        time.sleep(0.2)


def clock_in_the_future() -> dict[str, str]:
    """The environment of a node whose clock is 70 years ahead. Otherwise its transactional ids would expire within days."""
    library = subprocess.check_output(["faketime", "-m", "now", "printenv", "LD_PRELOAD"], text=True).strip()
    return {**os.environ, "LD_PRELOAD": library, "FAKETIME": "+70y", "FAKETIME_DONT_FAKE_MONOTONIC": "1"}


class Node:
    def __init__(self, folder: Path, founder: "Node | None" = None) -> None:
        """Starts node 1, or broker 2 of the founder's cluster."""
        sockets = [socket.create_server(("127.0.0.1", 0)) for _ in range(4)]
        self.address, controller, self.http, registry = (f"127.0.0.1:{each.getsockname()[1]}" for each in sockets)
        for each in sockets:
            each.close()
        self.folder = folder
        self.voter: str = founder.voter if founder else controller
        bucket = (founder or self).folder / "bucket"
        bucket.mkdir(exist_ok=True)
        (folder / "server.properties").write_text(f"""\
node.id={2 if founder else 1}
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
""")
        arguments = [BINARY, "server", "server.properties", "--log", "error"]
        self.process = subprocess.Popen(arguments, cwd=folder, env=clock_in_the_future() | {"KLAMM_BOOT_ID": "recorded"})

    def get(self, path):
        try:
            return urllib.request.urlopen(f"http://{self.http}/{path}").read().decode()
        except OSError:
            return None

    def run(self, command):
        """The sorted lines of the output, with single spaces."""
        arguments = [BINARY, *command.split(), "--bootstrap-server", self.address]
        output = subprocess.check_output(arguments, text=True, cwd=self.folder, timeout=60)
        return sorted(" ".join(line.split()) for line in output.splitlines() if line.strip())

    def produce(self, topic, partition, codec, records):
        settings = {"enable.idempotence": True, "compression.type": codec, "batch.num.messages": 4, "log_level": 4}
        producer = Producer({"bootstrap.servers": self.address, **settings})
        producer.list_topics(topic)
        for number, (key, value) in enumerate(records):
            headers = [("codec", codec), ("number", str(number))]
            producer.produce(topic, value, key, partition, timestamp=TIMESTAMP + number, headers=headers)
        assert producer.flush(30) == 0


def read(topic):
    return f"consume {topic} --from-beginning -e -X check.crcs=true -X fetch.wait.max.ms=10 -o json"


def fill_transactions(node: Node) -> list[str]:
    """Commits and aborts transactions. Returns the commands that show them."""
    node.run(f"kafka-topics --create --topic payments --config retention.ms=-1 --config message.timestamp.after.max.ms={FOREVER}")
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
    """Creates a SCRAM user and ACLs. Returns the commands that show them."""
    node.run("kafka-configs --alter --user grace --add-config SCRAM-SHA-512=[iterations=8192,password=recorded]")
    node.run("kafka-acls --add --allow-principal User:grace --operation Read --topic events --group classic")
    node.run("kafka-acls --add --deny-principal User:ada --operation Write --topic pay --resource-pattern-type prefixed")
    return ["kafka-configs --describe --user grace", "kafka-acls --list"]


def fill_queue(node: Node) -> list[str]:
    """A share group accepts, rejects and releases a record. Returns the commands that show them."""
    node.run("kafka-topics --create --topic jobs --config retention.ms=-1")
    for value, outcome in [("done", "accept"), ("broken", "reject"), ("open", "release")]:
        node.run(f"produce jobs {value}")
        assert node.run(f"consume jobs --share -g workers -n 1 --acknowledge {outcome}") == [value]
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
    """Deletes a topic and a group, which the node keeps."""
    node.run("kafka-topics --create --topic regretted --config retention.ms=-1")
    node.run("produce regretted kept")
    node.run("kafka-topics --delete --topic regretted")
    node.run("kafka-consumer-groups --group forgotten --reset-offsets --topic events:0 --to-offset 33 --execute")
    node.run("kafka-consumer-groups --group forgotten --delete")


def fill_tier(node: Node, configs: str) -> list[str]:
    """Writes records of which the oldest are only in the bucket. Returns the commands that show them."""
    tiered = "--config remote.storage.enable=true --config retention.ms=-1 --config local.retention.bytes=1"
    node.run(f"kafka-topics --create --topic history {configs} {tiered} --config file.delete.delay.ms=0")
    node.produce("history", 0, "none", [(f"key-{n}", f"old-{n}." * 10) for n in range(24)])
    wait_until(lambda: not any(node.folder.glob(f"data/history-0/{0:020}.log*")))
    assert len(node.run(read("history"))) == 24
    return [read("history")]


def fill_balancer(node: Node) -> list[str]:
    """Adds, drains and removes a broker. Returns the commands that show the records that have moved."""
    (node.folder / "second").mkdir()
    second = Node(node.folder / "second", node)
    try:
        wait_until(lambda: second.get("readyz") is not None)
        node.run("kafka-topics --create --topic moved --replica-assignment 2 --config retention.ms=-1")
        node.run("produce moved one two")
        node.run("cluster drain 2 --remove --yes")
    finally:
        second.process.terminate()
        second.process.wait()
    wait_until(lambda: len(node.run("kafka-cluster list-endpoints --include-fenced-brokers")) == 2)
    return [read("moved")]


def wait_for_point(node: Node) -> None:
    """Waits for two restore points, because the first may have begun before the last write."""
    before = set(node.folder.glob("bucket/**/points/*"))
    wait_until(lambda: len(set(node.folder.glob("bucket/**/points/*")) - before) >= 2)


def fill(node):
    """Writes the data. Returns the commands that show it."""
    common = f"--config internal.segment.bytes=1024 --config message.timestamp.after.max.ms={FOREVER}"
    node.run(f"kafka-topics --create --topic events --partitions 2 {common} --config retention.ms=-1")
    compacted = f"--config cleanup.policy=compact --config delete.retention.ms={FOREVER}"
    node.run(f"kafka-topics --create --topic table {common} {compacted}")
    node.run("kafka-topics --create --topic deleted")
    node.run("kafka-topics --delete --topic deleted")
    for entity, config in CONFIGS.items():
        node.run(f"kafka-configs --alter {entity} --add-config {config}")

    # After one compaction each key is unique, so another compaction changes nothing.
    table = [(f"key-{n % 5}", "outdated") for n in range(30)] + [("key-0", None)]
    node.produce("table", 0, "lz4", table + [(f"key-{n}", f"value-{n}") for n in range(1, 50)])
    wait_until(lambda: len(node.run(read("table"))) == 50)

    for codec in ["none", "gzip", "snappy", "lz4", "zstd"]:
        node.produce("events", 0, codec, [(f"key-{n}", f"{codec}-{n}." * 10) for n in range(16)])
    node.produce("events", 1, "none", [(None, "no key"), ("no value", None), ("", "")])
    deletion = {"version": 1, "partitions": [{"topic": "events", "partition": 0, "offset": 10}]}
    (node.folder / "deletion.json").write_text(json.dumps(deletion))
    node.run("kafka-delete-records --offset-json-file deletion.json")
    # As in Kafka, a log start offset survives a kill only after its checkpoint.
    checkpoint = node.folder / "data/log-start-offset-checkpoint"
    wait_until(lambda: "events 0 10" in checkpoint.read_text())
    assert len(node.run(read("events"))) == 73
    node.run("consume events --from-beginning -g classic -n 20 -X group.protocol=classic")
    node.run("consume events --from-beginning -g modern -n 45 -X group.protocol=consumer")
    fill_registry(node)
    fill_undo(node)
    return [
        *fill_transactions(node),
        *fill_security(node),
        *fill_queue(node),
        *fill_ordered_queue(node),
        *fill_tier(node, common),
        *fill_balancer(node),
        read("events"),
        read("table"),
        "kafka-cluster cluster-id",
        "kafka-topics --list",
        "kafka-groups --list",
        *(f"kafka-get-offsets --topic events|table --time {at}" for at in ["earliest", "latest", TIMESTAMP + 40]),
        *(f"kafka-consumer-groups --describe --group {group}" for group in ["classic", "modern"]),
        *(f"kafka-configs --describe {entity}" for entity in CONFIGS),
    ]


def record(name, stop, folder):
    node = Node(folder)
    try:
        wait_until(lambda: node.get("readyz") is not None)
        answers = {command: node.run(command) for command in fill(node)}
        assert all(answers.values()), answers
        (folder / "answers.json").write_text(json.dumps(answers, indent=1))
        wait_for_point(node)
    finally:
        node.process.send_signal(stop)
        status = node.process.wait()
    assert status == (0 if stop == signal.SIGTERM else -stop)
    options = ["--sparse", "--sort=name", "--owner=0", "--group=0", "--numeric-owner"]
    subprocess.check_call(["tar", *options, "-czf", FOLDER / f"{name}.tar.gz", "answers.json", "data", "bucket"], cwd=folder)


FOLDER.mkdir(exist_ok=True)
for archive, stop_signal in [("clean", signal.SIGTERM), ("killed", signal.SIGKILL)]:
    with tempfile.TemporaryDirectory() as temporary:
        record(archive, stop_signal, Path(temporary))
