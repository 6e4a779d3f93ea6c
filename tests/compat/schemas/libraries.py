"""The serializers. Each registers the schemas of shop/ by itself, and reads with the schema that a record names."""

import json
import os
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import IO, Any

from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, json_format, message_factory

REGISTRY = {"url": os.environ["REGISTRY"], "timeout": 90}

Order = dict[str, Any]
Headers = list[tuple[str, str | bytes | None]]


@dataclass(frozen=True)
class Format:
    name: str
    ending: str
    # The name by which the order refers to the customer. It is the customer's subject, too.
    reference: str

    def path(self, record: str) -> Path:
        return Path(f"shop/{record}.{self.ending}")


AVRO = Format("AVRO", "avsc", "shop.Customer")
PROTOBUF = Format("PROTOBUF", "proto", "shop/customer.proto")
JSON = Format("JSON", "json", "customer.json")
FORMATS = [AVRO, PROTOBUF, JSON]

# protoc --include_imports -o shop/descriptors.binpb shop/order.proto
DESCRIPTORS = descriptor_pb2.FileDescriptorSet.FromString(Path("shop/descriptors.binpb").read_bytes())
OrderMessage = message_factory.GetMessages(DESCRIPTORS.file)["shop.Order"]


class Python:
    """confluent-kafka, with these settings of its serializers."""

    name = "python"

    def __init__(self, settings: dict[str, Any] | None = None) -> None:
        self.settings = settings
        # The reader has its own client, so that it can't find a schema in the writer's cache.
        self.writer, self.reader = SchemaRegistryClient(REGISTRY), SchemaRegistryClient(REGISTRY)

    def write(self, form: Format, topic: str, order: Order, headers: Headers | None = None) -> bytes:
        context = SerializationContext(topic, MessageField.VALUE, headers)
        if form == PROTOBUF:
            message = json_format.ParseDict(order, OrderMessage())
            value = ProtobufSerializer(OrderMessage, self.writer, self.settings)(message, context)
        else:
            self.writer.register_schema(form.reference, Schema(form.path("customer").read_text(), form.name))
            reference = SchemaReference(form.reference, form.reference, 1)
            schema = Schema(form.path("order").read_text(), form.name, [reference])
            kind = AvroSerializer if form == AVRO else JSONSerializer
            value = kind(schema_registry_client=self.writer, schema_str=schema, conf=self.settings)(order, context)
        assert isinstance(value, bytes)
        return value

    def read(self, form: Format, topic: str, value: bytes, headers: Headers | None = None) -> object:
        context = SerializationContext(topic, MessageField.VALUE, headers)
        if form == PROTOBUF:
            message = ProtobufDeserializer(OrderMessage, schema_registry_client=self.reader)(value, context)
            assert isinstance(message, OrderMessage)
            return json_format.MessageToDict(message)
        kind = AvroDeserializer if form == AVRO else JSONDeserializer
        return kind(schema_registry_client=self.reader, schema_str=None)(value, context)


@dataclass
class Program:
    """A serializer in another language. It gets lines `write|read FORMAT ENDING REFERENCE TOPIC INPUT`.

    It answers an order in JSON with the record's value in hex, and the reverse.
    """

    name: str
    requests: IO[str]
    answers: IO[str]

    def write(self, form: Format, topic: str, order: Order) -> bytes:
        return bytes.fromhex(self.ask("write", form, topic, json.dumps(order, separators=(",", ":"))))

    def read(self, form: Format, topic: str, value: bytes) -> object:
        return json.loads(self.ask("read", form, topic, value.hex()))

    def ask(self, verb: str, form: Format, topic: str, text: str) -> str:
        print(verb, form.name, form.ending, form.reference, topic, text, file=self.requests, flush=True)
        answer = self.answers.readline()
        assert answer, f"{self.name} has ended with an error"
        return answer


@contextmanager
def program(name: str) -> Iterator[Program]:
    command = ["bash", "run.sh", "serve", name]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, encoding="utf-8") as process:
        assert process.stdin and process.stdout
        yield Program(name, process.stdin, process.stdout)
