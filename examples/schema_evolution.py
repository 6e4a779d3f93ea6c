"""An Avro schema gets a new field while a consumer of the old version runs.

The registry refuses a version that this consumer couldn't read. The broker refuses a record that has no schema.
"""

import json
import os
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from itertools import islice

from confluent_kafka import KafkaError, Producer
from confluent_kafka.schema_registry import SchemaRegistryClient, SchemaRegistryError
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.serialization import MessageField, SerializationContext

from common import CLUSTER, check, read, temporary_topic

REGISTRY = SchemaRegistryClient({"url": os.environ.get("SCHEMA_REGISTRY_URL", "http://127.0.0.1:8081")})


def order_schema(*fields: Mapping[str, str]) -> str:
    return json.dumps({"type": "record", "name": "Order", "fields": [{"name": "id", "type": "long"}, *fields]})


CENTS = {"name": "cents", "type": "long"}
# With its default, a new consumer can read the orders that lack the field.
CURRENCY = {"name": "currency", "type": "string", "default": "EUR"}
FIRST, SECOND, WITHOUT_CENTS = order_schema(CENTS), order_schema(CENTS, CURRENCY), order_schema(CURRENCY)


@contextmanager
def temporary_subject(subject: str) -> Iterator[None]:
    # The default, BACKWARD, only protects new consumers. With this level, each version can read all others.
    REGISTRY.set_compatibility(subject, "FULL_TRANSITIVE")
    try:
        yield
    finally:
        REGISTRY.delete_subject(subject)
        REGISTRY.delete_subject(subject, permanent=True)


def send(topic: str, value: bytes | None) -> str:
    """Returns "written", or the name of the broker's error."""
    errors: list[KafkaError | None] = []
    producer = Producer({**CLUSTER, "enable.idempotence": True})
    producer.produce(topic, value, key="shop", on_delivery=lambda error, _: errors.append(error))
    producer.flush()
    return errors[0].name() if errors[0] else "written"


def send_order(topic: str, schema: str, **order: object) -> str:
    """The serializer registers its schema, and puts the schema's id before the order."""
    try:
        return send(topic, AvroSerializer(REGISTRY, schema)(order, SerializationContext(topic, MessageField.VALUE)))
    except SchemaRegistryError as error:
        print(f"  {error.error_message}")
        return f"HTTP {error.http_status_code}"


def consumer(topic: str, schema: str) -> Iterator[object]:
    """Looks up the schema of each record by its id, and converts the order to the consumer's own schema."""
    deserialize = AvroDeserializer(REGISTRY, schema)
    for record in read(topic, follow=True):
        yield deserialize(record.value(), SerializationContext(topic, MessageField.VALUE))


def main() -> None:
    with temporary_topic("orders", {"klamm.schema.value": "content"}) as topic, temporary_subject(f"{topic}-value"):
        print("A producer and a consumer start with version 1.")
        running = consumer(topic, FIRST)
        check("order 1", send_order(topic, FIRST, id=1, cents=950), "written")
        check("the consumer reads", next(running), {"id": 1, "cents": 950})

        print("A producer adds the field currency. The consumer keeps running.")
        check("order 2", send_order(topic, SECOND, id=2, cents=400, currency="CHF"), "written")
        check("the consumer reads", next(running), {"id": 2, "cents": 400})

        print("One producer removes the field cents, and another sends plain JSON.")
        check("order 3", send_order(topic, WITHOUT_CENTS, id=3, currency="CHF"), "HTTP 409")
        check("order 4", send(topic, b'{"id": 4}'), "INVALID_RECORD")
        check("order 5, in version 1", send_order(topic, FIRST, id=5, cents=120), "written")
        check("the consumer reads", next(running), {"id": 5, "cents": 120})

        print("A consumer of version 2 reads from the start.")
        expected = [{"id": 1, "cents": 950, "currency": "EUR"}, {"id": 2, "cents": 400, "currency": "CHF"}]
        check("it reads", list(islice(consumer(topic, SECOND), 2)), expected)


if __name__ == "__main__":
    main()
