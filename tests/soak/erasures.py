"""Writes the records of customers, erases some with `klamm erase`, and looks for them as a consumer and in the nodes' files."""

import itertools
import random
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from typing import Any

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, Message, Producer, TopicPartition

from lab import Aborted
from load import SCARCITY, STREAMS
from nodes import Node
from people import BURST, COHORT, COHORT_RECORDS, COMPACTED, MARK, ORDINARY, PARTITIONS, Reading, Record, customer_of, key_of, value_of
from secured import RECOVERY_SECONDS, SecuredNodes
from story import Story

TOPICS = (ORDINARY, COMPACTED)
BURST_SECONDS = 2
READ_SECONDS = 300
# They expire hours after the request.
OLD_POINTS = "old restore points"


def unfinished(status: dict[str, Any], brokers: list[int]) -> list[str]:
    """What the status of a topic lacks, although a run is long enough for it."""
    places = [it for it in status["places"] if it["place"] != OLD_POINTS]
    lacks = [f"{it['place']}: {it['state']}, {' '.join(it['details'][:1])}" for it in places if it["state"] != "erased"]
    checked = {it["place"] for it in places if it["brokers"] == brokers}
    return lacks or [f"{name}: not checked on all brokers" for name in ("replicas", "journal") if name not in checked]


class Erasures:
    def __init__(self, nodes: SecuredNodes, story: Story) -> None:
        self._nodes = nodes
        self._story = story
        self._chance = random.Random(story.plan.seed)
        self._ends = {topic: list(range(PARTITIONS)) for topic in TOPICS}
        self._erased: set[int] = set()
        self._longest_seconds = 0.0
        self._ending = threading.Event()
        # The ids that the cluster has given to them.
        self.requests: list[int] = []
        self._writer = nodes.lab.thread(self._write)
        nodes.lab.cleanup.callback(self._writer.join)
        nodes.lab.cleanup.callback(self._ending.set)

    def _write(self) -> None:
        settings = {"enable.idempotence": True, "message.timeout.ms": 0, "linger.ms": 100}
        producer = Producer(self._nodes.librdkafka_settings("app") | settings)
        for first in itertools.count(0, BURST):
            for topic, number in itertools.product(TOPICS, range(first, first + BURST)):
                producer.produce(topic, value_of(number), key_of(customer_of(number)), number % PARTITIONS, on_delivery=self._on_delivery)
            is_ending = self._ending.wait(BURST_SECONDS)
            producer.flush(BURST_SECONDS if is_ending else 0)
            if is_ending:
                return

    def _on_delivery(self, error: KafkaError | None, message: Message) -> None:
        found = MARK.fullmatch(message.value() or b"")
        if error or not found:
            self._story.fail(f"a record for {message.topic()} has failed: {error}")
        else:
            self._ends[str(message.topic())][int(found[2]) % PARTITIONS] = int(found[2]) + PARTITIONS

    def _whole_cohorts(self) -> int:
        return min(min(ends) for ends in self._ends.values()) // COHORT_RECORDS

    @contextmanager
    def one(self) -> Iterator[None]:
        """Stores the requests just before the block, which may be a fault, and follows them to their end after it."""
        story = self._story
        self._nodes.lab.wait_for("the records of two cohorts", lambda: self._whole_cohorts() >= 2, RECOVERY_SECONDS)
        # The newest records are still in the journal. The others fill whole batches, and may be those of the earlier release.
        newest = self._whole_cohorts() - 1
        earlier = self._chance.randrange(newest) if self.requests else 0
        customers = {newest * COHORT + self._chance.randrange(COHORT), *range(earlier * COHORT, (earlier + 1) * COHORT)}
        story.say(f"erasure of {len(customers)} customers")
        # The search of the files reads as fast as the disks allow.
        with story.during("erasure", False, SCARCITY):
            began = story.now()
            for topic in TOPICS:
                self.requests.append(self._nodes.report("erase", topic, *map(key_of, customers), "--yes", "--no-wait")["request"])
            self._erased |= customers
            yield
            # The answer to a change waits only a second for the brokers, but a status waits until they have it.
            self._lacks()
            self.read()
            self._wait_until_erased()
            self._longest_seconds = max(self._longest_seconds, story.now() - began)
            story.say(f"erased, {story.now() - began:.0f} s after the request")
            self._search(skips_streams=True)

    def _lacks(self) -> list[str]:
        lacks = []
        for topic in TOPICS:
            try:
                [status] = self._nodes.report("erase", "--status", topic)
            except Aborted as error:
                return [str(error)]
            if status["isErased"]:
                self._story.fail(f"the status says that no copy is left in {topic}, although old restore points have some")
            lacks += [f"{topic}, {it}" for it in unfinished(status, [node.id for node in self._nodes.all])]
        return lacks

    def _wait_until_erased(self) -> None:
        if self._nodes.lab.time_until(lambda: not self._lacks(), RECOVERY_SECONDS, every=2) is None:
            self._story.fail(f"an erasure isn't finished after {RECOVERY_SECONDS} s: {'; '.join(self._lacks())}")

    def read(self) -> int:
        """A new consumer must get every record but the erased ones. Returns their number."""
        return sum(map(self._read, TOPICS))

    def _read(self, topic: str) -> int:
        reading, deadline = Reading(topic, list(self._ends[topic]), self._erased), self._story.now() + READ_SECONDS
        settings = {"group.id": topic, "enable.auto.commit": False, "auto.offset.reset": "earliest"}
        consumer = Consumer(self._nodes.librdkafka_settings("app") | settings)
        try:
            consumer.assign([TopicPartition(topic, index, OFFSET_BEGINNING) for index in range(PARTITIONS)])
            problem = None
            while not problem and not reading.is_complete():
                self._nodes.lab.pause(0)
                messages = (it for it in consumer.consume(1_000, 0.2) if not it.error())
                records = (Record(it.partition() or 0, it.offset() or 0, it.key(), it.value()) for it in messages)
                problem = next(filter(None, map(reading.take, records)), None)
                if self._story.now() > deadline:
                    problem = problem or f"a consumer doesn't get the last records of {topic} within {READ_SECONDS} s"
        finally:
            consumer.close()
        if problem:
            self._story.fail(problem)
        return reading.records

    def _search(self, skips_streams: bool) -> None:
        """The streams' logs are gigabytes, which a node's disk can't read beside the load."""
        skipped = tuple(f"{topic.name}-" for topic in STREAMS if skips_streams)
        with ThreadPoolExecutor() as pool:
            list(pool.map(self._search_node, self._nodes.all, itertools.repeat(skipped)))

    def _search_node(self, node: Node, skipped: tuple[str, ...]) -> None:
        has_others = False
        for folder, folders, names in node.folder.walk():
            folders[:] = [name for name in folders if not name.startswith(skipped)]
            for file in (folder / name for name in names):
                self._nodes.lab.pause(0)
                with suppress(FileNotFoundError):
                    customers = {int(found[1]) for found in MARK.finditer(file.read_bytes())}
                    has_others |= bool(customers - self._erased)
                    if left := customers & self._erased:
                        self._story.fail(f"{file.relative_to(self._nodes.lab.data)} has the erased values of {key_of(min(left))}")
        if not has_others:
            self._story.fail(f"the search doesn't work: it finds no customer's values on node {node.id}")

    def finish(self) -> None:
        """Stops writing, and searches every file. Call it when the other clients have stopped, too."""
        self._ending.set()
        self._writer.join()
        with self._story.during("search of all files", False, SCARCITY), self._nodes.at_full_speed():
            self._search(skips_streams=False)

    def judge_restored(self) -> None:
        records = self.read()
        self._wait_until_erased()
        self._search(skips_streams=True)
        erasures = f"{len(self.requests) // len(TOPICS)} erasures have removed {len(self._erased)} customers from {' and '.join(TOPICS)}"
        self._story.result(f"{erasures}, each within {self._longest_seconds:.0f} s. {records} other records were restored.")
