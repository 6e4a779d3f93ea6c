"""Three idempotent producers of librdkafka that write large numbered records with acks=all, and consumers that check them."""

import math
import os
import threading
from functools import partial
from itertools import cycle, islice
from time import monotonic, sleep

from confluent_kafka import KafkaError, Message, Producer

from cluster import Cluster
from lab import MB, Aborted
from loads.crowd import HEAVY_CLIENTS
from records import Reader, Record, lost_or_doubled

VALUE = os.urandom(MB // 16)


class Backfill:
    def __init__(
        self, cluster: Cluster, topic: str, total_bytes: float = math.inf, rate: float = math.inf, queue_bytes: int = 4 * MB
    ) -> None:
        """Offers `rate` bytes a second. A producer waits while its queue is full."""
        self.cluster = cluster
        self.topic = topic
        self.acknowledged: list[Record] = []
        self._errors: list[KafkaError] = []
        self._total_bytes = total_bytes
        self._rate = rate
        self._queue_bytes = queue_bytes
        self._stopped = threading.Event()
        self._is_abandoned = False
        cluster.lab.cleanup.callback(self._stopped.set)
        self._threads = [cluster.lab.thread(partial(self._write, index)) for index in range(len(HEAVY_CLIENTS))]

    def _write(self, index: int) -> None:
        settings = {
            "bootstrap.servers": self.cluster.bootstrap,
            "client.id": HEAVY_CLIENTS[index],
            "enable.idempotence": True,
            "queue.buffering.max.kbytes": self._queue_bytes // 1024,
            "log_level": 0,
        }
        producer = Producer(settings)
        began, number = monotonic(), index
        while number * len(VALUE) < self._total_bytes and not self._stopped.wait(began + number * len(VALUE) / self._rate - monotonic()):
            partition = number // len(HEAVY_CLIENTS) % self.cluster.topics[self.topic]
            try:
                producer.produce(self.topic, VALUE, str(number), partition=partition, on_delivery=self._delivered)
                producer.poll(0)
                number += len(HEAVY_CLIENTS)
            except BufferError:
                producer.poll(0.1)
        while producer.flush(0.1):
            if self._is_abandoned:
                producer.purge()

    def _delivered(self, error: KafkaError | None, message: Message) -> None:
        if error:
            self._errors.append(error)
        else:
            self.acknowledged.append(Record.of(message))

    def acknowledged_bytes(self) -> int:
        return len(self.acknowledged) * len(VALUE)

    def have_all_written(self) -> bool:
        return len({record.number % len(self._threads) for record in self.acknowledged}) == len(self._threads)

    def has_ended(self) -> bool:
        return not any(thread.is_alive() for thread in self._threads)

    def wait(self) -> None:
        self.cluster.lab.wait_for("the producers' last records", self.has_ended)
        if self._errors:
            raise Aborted(f"{len(self._errors)} records were refused, the first with {self._errors[0]}")

    def stop(self) -> None:
        self._stopped.set()
        self.wait()

    def abandon(self) -> None:
        """Gives up the records that have no acknowledgement yet."""
        self._is_abandoned = True
        self._stopped.set()
        self.cluster.lab.wait_for("the producers to end", self.has_ended)


def filled_topic(cluster: Cluster, topic: str, partitions: int, total_bytes: int) -> Backfill:
    cluster.create_topic(topic, partitions)
    backfill = Backfill(cluster, topic, total_bytes)
    backfill.wait()
    return backfill


class Replay:
    """Each consumer reads all records of a backfill that has ended."""

    def __init__(self, backfill: Backfill, consumers: int = 1) -> None:
        self._backfill = backfill
        self._lab = backfill.cluster.lab
        self.read: list[list[Record]] = [[] for _ in range(consumers)]
        # One thread serves all consumers. Hundreds would keep Python's lock from the thread that measures.
        self._thread = self._lab.thread(self._consume)

    def _consume(self) -> None:
        cluster, topic = self._backfill.cluster, self._backfill.topic
        clients = islice(cycle(HEAVY_CLIENTS), len(self.read))
        readers = {index: Reader(cluster.bootstrap, client, topic, cluster.topics[topic]) for index, client in enumerate(clients)}
        while readers:
            for index, reader in list(readers.items()):
                self.read[index].extend(reader.take(0))
                if not reader.unfinished:
                    readers.pop(index).close()
            sleep(0.01)

    def progress(self) -> float:
        """From 0 to 1."""
        return sum(map(len, self.read)) / len(self.read) / len(self._backfill.acknowledged)

    def has_ended(self) -> bool:
        return not self._thread.is_alive()

    def judge(self) -> None:
        self._lab.wait_for("the consumers to reach the end", self.has_ended, 120 if self._lab.short else 600)
        wrong = sum(lost_or_doubled(self._backfill.acknowledged, read) for read in self.read)
        summary = f"{self._backfill.topic}, {len(self.read)} x {self._backfill.acknowledged_bytes() // MB} MB read"
        self._lab.at_most(f"{summary}; records lost or doubled", wrong, 0)
