"""A client that writes to the topic `orders`, and checks that each acknowledged record is there once."""

import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, KafkaException, Message, Producer, TopicPartition
from release import Release, until

PARTITIONS = 12
# An old address in DNS stalls writes for 25 s or more. This limit finds that, and tolerates a busy machine.
STALL_SECONDS = 15


class Application:
    def __init__(self, release: Release, user: str = "", mechanism: str = "SCRAM-SHA-512") -> None:
        self.sent = 0
        self.settings: dict[str, Any] = {
            "bootstrap.servers": f"events-klamm.{release.namespace}.svc.cluster.local:9092",
            "log_level": 0,
        }
        if user:
            position = release.values["sasl"]["client"]["users"].index(user)
            self.settings |= {
                "security.protocol": "SASL_PLAINTEXT",
                "sasl.mechanism": mechanism,
                "sasl.username": user,
                "sasl.password": release.secret("user-passwords", "client-passwords").split(",")[position],
            }
            if "listeners" in release.values:
                self.settings |= {"security.protocol": "SASL_SSL", "ssl.ca.pem": release.secret("tls", "ca.crt")}

    @contextmanager
    def writing(self, name: str, may_stall: bool = False) -> Iterator[None]:
        """Writes 20 records a second with acks=all. Prints how long the block and the slowest write took."""
        producer = Producer(self.settings | {"enable.idempotence": True, "message.timeout.ms": 120_000})
        stop = threading.Event()
        errors: list[KafkaError] = []
        latencies: list[float] = []

        def delivered(error: KafkaError | None, record: Message) -> None:
            if error:
                errors.append(error)
            latencies.append(record.latency() or 0)

        def write() -> None:
            while not stop.wait(0.05):
                producer.produce("orders", b"%d" % self.sent, partition=self.sent % PARTITIONS, on_delivery=delivered)
                self.sent += 1
                producer.poll(0)

        thread = threading.Thread(target=write)
        thread.start()
        try:
            until("the first records are acknowledged", lambda: len(latencies) > PARTITIONS)
            producer.flush(60)
            latencies.clear()
            start = time.monotonic()
            yield
            seconds = time.monotonic() - start
        finally:
            stop.set()
            thread.join()
        assert producer.flush(130) == 0 and not errors, errors[:3]
        print(f"{name}: {seconds:.0f} s, slowest write {max(latencies):.1f} s")
        self.check_records()
        assert may_stall or max(latencies) < STALL_SECONDS

    def can_log_in(self) -> bool:
        errors: list[KafkaError] = []
        producer = Producer(self.settings | {"error_cb": errors.append})

        def is_refused() -> bool:
            producer.poll(0)
            return any(it.name() == "_AUTHENTICATION" for it in errors)

        def is_decided() -> bool:
            try:
                producer.list_topics(timeout=2)
            except KafkaException:
                return is_refused()
            return True

        until("the login is accepted or refused", is_decided)
        return not is_refused()

    def check_records(self) -> None:
        consumer = Consumer(self.settings | {"group.id": "app", "enable.partition.eof": True, "enable.auto.commit": False})
        consumer.assign([TopicPartition("orders", it, OFFSET_BEGINNING) for it in range(PARTITIONS)])
        values: list[int] = []
        ended: set[int | None] = set()

        def read() -> bool:
            for record in consumer.consume(100_000, 1):
                error = record.error()
                if error is None:
                    values.append(int(record.value() or b""))
                elif error.name() == "_PARTITION_EOF":
                    ended.add(record.partition())
            return len(ended) == PARTITIONS

        until("all partitions are read", read)
        consumer.close()
        assert sorted(values) == list(range(self.sent)), f"wrote {self.sent} records, read {len(values)}"
