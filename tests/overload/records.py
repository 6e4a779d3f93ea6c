"""Records whose key is a unique number: reads them with librdkafka, and compares them with what was acknowledged."""

from collections.abc import Iterator
from contextlib import closing
from typing import NamedTuple

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, KafkaException, Message, TopicPartition

# librdkafka reports no offset if only the success of a later batch proves that a batch was written.
UNKNOWN_OFFSET = -1


class Record(NamedTuple):
    number: int
    partition: int
    offset: int

    @staticmethod
    def of(message: Message) -> Record:
        key, partition, offset = message.key(), message.partition(), message.offset()
        assert key is not None and partition is not None
        return Record(int(key), partition, UNKNOWN_OFFSET if offset is None else offset)


class Reader:
    """Reads a topic from the beginning to the end, with the default fetch sizes."""

    def __init__(self, bootstrap: str, client: str, topic: str, partitions: int) -> None:
        settings = {
            "bootstrap.servers": bootstrap,
            "client.id": client,
            "group.id": client,
            "enable.auto.commit": False,
            "enable.partition.eof": True,
            "auto.offset.reset": "error",
            # By default, 200 consumers would queue 13 GB.
            "queued.min.messages": 64,
            "fetch.queue.backoff.ms": 50,
            "log_level": 0,
        }
        self.unfinished: set[int | None] = set(range(partitions))
        self._consumer = Consumer(settings)
        self._consumer.assign([TopicPartition(topic, index, OFFSET_BEGINNING) for index in range(partitions)])

    def take(self, seconds: float) -> Iterator[Record]:
        for message in self._consumer.consume(1000, seconds):
            error = message.error()
            if error is None:
                yield Record.of(message)
            elif error.code() == KafkaError._PARTITION_EOF:
                self.unfinished.discard(message.partition())
            else:
                raise KafkaException(error)

    def close(self) -> None:
        self._consumer.close()


def read_topic(bootstrap: str, client: str, topic: str, partitions: int) -> Iterator[Record]:
    with closing(Reader(bootstrap, client, topic, partitions)) as reader:
        while reader.unfinished:
            yield from reader.take(0.1)


def lost_or_doubled(acknowledged: list[Record], read: list[Record]) -> int:
    """A record is lost unless it was read at the offset of its acknowledgement."""
    found = {*read, *(record._replace(offset=UNKNOWN_OFFSET) for record in read)}
    return len(set(acknowledged) - found) + len(read) - len({record.number for record in read})
