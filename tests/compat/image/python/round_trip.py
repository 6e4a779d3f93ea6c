"""Starts IMAGE in both modes of Testcontainers' module, writes a record and reads it in a group."""

import os

from kafka import KafkaConsumer, KafkaProducer
from testcontainers.community.kafka import KafkaContainer


def round_trip(container: KafkaContainer) -> None:
    with container:
        address = container.get_bootstrap_server()
        producer = KafkaProducer(bootstrap_servers=address)
        producer.send("orders", b"hello").get(timeout=60)
        producer.close()
        consumer = KafkaConsumer(
            "orders", bootstrap_servers=address, group_id="readers", auto_offset_reset="earliest", consumer_timeout_ms=60_000
        )
        assert next(consumer).value == b"hello"
        consumer.close()


round_trip(KafkaContainer(os.environ["IMAGE"]))
round_trip(KafkaContainer(os.environ["IMAGE"]).with_kraft())
