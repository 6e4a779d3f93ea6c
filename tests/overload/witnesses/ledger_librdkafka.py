"""The ledger of librdkafka, with idempotence and otherwise default settings. ledger.py describes the arguments and the output."""

import itertools
import select
import sys
from time import monotonic

from confluent_kafka import KafkaError, Message, Producer

from records import Record, read_topic


def delivered(error: KafkaError | None, message: Message) -> None:
    if error:
        print("failed", message.key(), error)
    else:
        print("acknowledged", *Record.of(message), monotonic())


def main(bootstrap: str, topic: str, partitions: int, pause_ms: int) -> None:
    producer = Producer({"bootstrap.servers": bootstrap, "client.id": topic, "enable.idempotence": True, "log_level": 0})
    for number in itertools.count():
        if select.select([sys.stdin], [], [], 0)[0]:
            break
        print("sent", number, monotonic())
        producer.produce(topic, b"", str(number), partition=number % partitions, on_delivery=delivered)
        due = monotonic() + pause_ms / 1000
        while (left := due - monotonic()) > 0.001:
            producer.poll(left)
    producer.flush()
    for record in read_topic(bootstrap, topic, topic, partitions):
        print("read", *record)


if __name__ == "__main__":
    main(sys.argv[1], sys.argv[2], int(sys.argv[3]), int(sys.argv[4]))
