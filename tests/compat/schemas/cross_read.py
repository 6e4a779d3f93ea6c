"""Each serializer and `klamm produce` write to topics that check the content. Then all read each record.

The arguments name the serializers beside Python's. Prints 'ok' and 'FAIL' lines.
"""

import json
import os
import subprocess
import sys
import traceback
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager

from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition
from confluent_kafka.schema_registry import header_schema_id_serializer

from libraries import AVRO, FORMATS, PROTOBUF, Format, Headers, Order, Program, Python, program

ORDER: Order = {"id": -7, "customer": {"name": "Zoë"}, "prices": [1.5, 0.25], "labels": {"door": "back"}}
CLUSTER = {"bootstrap.servers": os.environ["KLAMM_BOOTSTRAP"], "log_level": "4"}
PRODUCER = Producer({**CLUSTER, "message.timeout.ms": 90_000})
CONSUMER = Consumer({**CLUSTER, "group.id": "unused", "enable.auto.commit": False, "fetch.wait.max.ms": 20})
results: list[bool] = []


@contextmanager
def check(name: str) -> Iterator[None]:
    try:
        yield
        results.append(True)
        print(f"ok {name}", flush=True)
    except Exception:  # a check may fail in any way; the others still run
        results.append(False)
        print(f"FAIL {name}\n{traceback.format_exc()}", flush=True)


def klamm(line: str, text: str = "") -> str:
    command = [os.environ["KLAMM_BIN"], *line.split(), "--timeout=90s"]
    return subprocess.check_output(command, input=text, encoding="utf-8")


def create(topic: str, level: str = "content") -> str:
    klamm(f"topic create {topic} --partitions 1 -c klamm.schema.value={level}")
    return topic


def send(topic: str, value: bytes, headers: Headers | None = None) -> int:
    """Returns the broker's error code."""
    codes: list[int] = []
    # Without this, the producer looks for a new topic only once a second.
    PRODUCER.list_topics(topic, 90)
    PRODUCER.produce(topic, value, headers=headers, on_delivery=lambda it, _: codes.append(it.code() if it else 0))
    PRODUCER.flush()
    return codes[0]


def first_value(topic: str) -> bytes:
    CONSUMER.assign([TopicPartition(topic, 0, 0)])
    record = CONSUMER.poll(90)
    assert record is not None and not record.error(), record and record.error()
    return record.value() or b""


def klamm_reads(topic: str) -> None:
    printed = klamm(f"consume {topic} --from-beginning -n 1 --decode")
    assert json.loads(printed) == ORDER, printed


def cross_read(form: Format, libraries: list[Python | Program]) -> None:
    values: dict[str, bytes] = {}
    for library in libraries:
        topic = f"{form.name}-{library.name}"
        if (library.name, form) == ("kafkajs", PROTOBUF):
            with check(f"{topic}: without the message's index, `content` refuses it, and klamm consume reads it"):
                assert send(create(topic), library.write(form, topic, ORDER)) == KafkaError.INVALID_RECORD
                topic = create(f"{topic}-id", "id")
                assert send(topic, library.write(form, topic, ORDER)) == 0
                klamm_reads(topic)
            continue
        with check(f"{topic}: the broker takes the record but not a cut one, and klamm consume reads it"):
            values[topic] = library.write(form, create(topic), ORDER)
            assert send(topic, values[topic][:-2]) == KafkaError.INVALID_RECORD
            assert send(topic, values[topic]) == 0
            klamm_reads(topic)

    topic = f"{form.name}-klamm"
    with check(f"{topic}: klamm produce writes, and Python finds the schema that was registered as text"):
        klamm(f"schema register {topic}-value {form.path('order')} -r {form.reference}={form.reference}@1")
        klamm(f"produce {create(topic)} --schema", json.dumps(ORDER))
        values[topic] = first_value(topic)
        assert Python({"auto.register.schemas": False}).write(form, topic, ORDER)[:5] == values[topic][:5]

    for library in libraries:
        with check(f"{form.name}: {library.name} reads the records of {len(values)} writers"):
            for topic, value in values.items():
                assert (order := library.read(form, topic, value)) == ORDER, (topic, order)


def guid_in_header(form: Format) -> None:
    library, topic = Python({"schema.id.serializer": header_schema_id_serializer}), create(f"{form.name}-header")
    headers: Headers = []
    value = library.write(form, topic, ORDER, headers)
    assert send(topic, value) == KafkaError.INVALID_RECORD
    assert send(topic, value, headers) == 0
    klamm_reads(topic)
    assert library.read(form, topic, value, headers) == ORDER


def main() -> None:
    with ExitStack() as stack:
        stack.callback(CONSUMER.close)
        programs = [stack.enter_context(program(name)) for name in sys.argv[1:]]
        for form in FORMATS:
            cross_read(form, [Python(), *(it for it in programs if it.name != "flink" or form == AVRO)])
            with check(f"{form.name}: a GUID in a header names the schema"):
                guid_in_header(form)
            with check(f"{form.name}: a serializer and a deserializer share one client"):
                library, topic = Python(), f"{form.name}-shared"
                library.reader = library.writer
                assert library.read(form, topic, library.write(form, topic, ORDER)) == ORDER
    print(f"{results.count(True)} passed, {results.count(False)} failed")
    sys.exit(not all(results))


if __name__ == "__main__":
    main()
