"""Shared by the Python examples: topics for one run, a reader, child processes and checks."""

import multiprocessing
import os
import signal
import uuid
from collections.abc import Callable, Iterator, Mapping
from contextlib import closing, contextmanager
from multiprocessing.process import BaseProcess

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, KafkaException, Message, Producer, TopicPartition
from confluent_kafka.admin import (  # type: ignore[attr-defined]  # The package doesn't mark these as exported.
    AdminClient,
    AlterConfigOpType,
    ConfigEntry,
    ConfigResource,
    ResourceType,
)
from confluent_kafka.cimpl import NewTopic

# Log level 4 prints only warnings and errors.
CLUSTER = {"bootstrap.servers": os.environ.get("KLAMM_BOOTSTRAP", "127.0.0.1:9092"), "log_level": "4"}
PARTITIONS = 3


@contextmanager
def temporary_topic(prefix: str, config: dict[str, str] | None = None, partitions: int = PARTITIONS) -> Iterator[str]:
    """Creates a topic with a new name, and deletes it at the end."""
    name = f"{prefix}-{uuid.uuid4().hex[:8]}"
    admin = AdminClient({**CLUSTER})
    admin.create_topics([NewTopic(name, partitions, config=config or {})])[name].result()
    try:
        yield name
    finally:
        admin.delete_topics([name])[name].result()


def configure_group(name: str, settings: Mapping[str, str]) -> None:
    """The same as `klamm config alter group NAME --config KEY=VALUE`."""
    entries = [ConfigEntry(key, value, incremental_operation=AlterConfigOpType.SET) for key, value in settings.items()]
    group = ConfigResource(ResourceType.GROUP, name, incremental_configs=entries)
    admin = AdminClient({**CLUSTER})
    admin.incremental_alter_configs([group])[group].result()


def transactional_producer(transactional_id: str) -> Producer:
    """Fences earlier producers with this id. Their last transaction is complete or aborted when this returns."""
    producer = Producer({**CLUSTER, "transactional.id": transactional_id})
    producer.init_transactions()
    return producer


def read(topic: str, start: Mapping[int, int] | None = None, *, follow: bool = False) -> Iterator[Message]:
    """Yields the committed records from the `start` offset of each partition. With `follow`, waits for more."""
    config = {
        **CLUSTER,
        "group.id": "unused",  # The client requires one. This reader joins no group and commits no offsets.
        "enable.auto.commit": False,
        "enable.partition.eof": not follow,
        "isolation.level": "read_committed",
        "fetch.wait.max.ms": 50,
    }
    with closing(Consumer(config)) as consumer:
        unfinished = set(range(PARTITIONS))
        consumer.assign([TopicPartition(topic, p, (start or {}).get(p, OFFSET_BEGINNING)) for p in unfinished])
        while unfinished:
            if (record := consumer.poll(1)) is None:
                continue
            if (error := record.error()) is None:
                yield record
            elif error.code() == KafkaError._PARTITION_EOF:
                unfinished -= {record.partition()}
            else:
                raise KafkaException(error)


def position_after(record: Message) -> tuple[int, int]:
    """The record's partition, and the offset at which a reader continues."""
    partition, offset = record.partition(), record.offset()
    assert partition is not None and offset is not None
    return partition, offset + 1


@contextmanager
def process(function: Callable[[], object]) -> Iterator[BaseProcess]:
    """Runs the function in a child process, and kills it at the end."""
    child = multiprocessing.get_context("spawn").Process(target=function)
    child.start()
    try:
        yield child
    finally:
        child.kill()
        child.join()


def crash() -> None:
    """Ends this process with kill -9."""
    os.kill(os.getpid(), signal.SIGKILL)


def run_until_crash(function: Callable[[], object]) -> None:
    """Runs a function that calls `crash` in a child process."""
    with process(function) as child:
        child.join()
        check("exit code of the killed process", child.exitcode, -int(signal.SIGKILL))


def check(subject: str, actual: object, expected: object) -> None:
    if actual != expected:
        raise SystemExit(f"  FAIL {subject}: {actual}, expected {expected}")
    print(f"  ok {subject}: {actual}")
