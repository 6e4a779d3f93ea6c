"""An ordered queue: 50 workers on one partition, and the steps of each parcel still happen in order.

    parcel 7: packed, shipped, delivered --+                +--> worker 1    has "shipped" of parcel 7
    parcel 8: packed, shipped, delivered --+--> partition --+--> worker 2    has "packed" of parcel 8
    ...                                                     +--> ...

The workers are ordinary share consumers. The broker delivers a key's next record when the previous one is finished.
"""

import time
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from threading import Event

from confluent_kafka import AcknowledgeType, KafkaException, Producer, ShareConsumer

from common import CLUSTER, check, configure_group, temporary_topic

GROUP, WORKERS, PARCELS = "example-ordered-workers", 50, 1000
STEPS = ["ordered", "paid", "packed", "shipped", "delivered"]
UNPAID = 7

# This stands for your database. It needs no lock, because only one worker at a time has a parcel.
history: list[list[str]] = [[] for _ in range(PARCELS)]
bank_is_back, stop = Event(), Event()


def perform(parcel: int, step: str) -> None:
    """Your work goes here. It takes 10 ms, and one parcel's payment fails."""
    if (parcel, step) == (UNPAID, "paid") and not bank_is_back.is_set():
        raise TimeoutError("the bank doesn't answer")
    time.sleep(0.01)
    # A record comes again if its acknowledgement is lost.
    if history[parcel][-1:] != [step]:
        history[parcel].append(step)


def work(topic: str) -> int:
    """Returns the number of records that this worker has accepted."""
    accepted = 0
    config = {**CLUSTER, "group.id": GROUP, "share.acknowledgement.mode": "explicit", "max.poll.records": 10}
    # Otherwise each worker would warn that librdkafka's share consumer is a preview.
    config["log_level"] = 3
    with ShareConsumer(config) as consumer:
        consumer.subscribe([topic])
        while not stop.is_set():
            for record in consumer.poll(1):
                if error := record.error():
                    raise KafkaException(error)
                try:
                    perform(int(record.key() or b""), (record.value() or b"").decode())
                except TimeoutError:
                    consumer.acknowledge(record, AcknowledgeType.RELEASE)
                else:
                    consumer.acknowledge(record, AcknowledgeType.ACCEPT)
                    accepted += 1
    return accepted


def wait_until(is_reached: Callable[[], bool], workers: list[Future[int]]) -> None:
    while not is_reached():
        time.sleep(0.05)
        for worker in filter(Future.done, workers):
            worker.result()


def finished() -> int:
    return sum(len(steps) >= len(STEPS) for steps in history)


def demonstrate(topic: str, workers: list[Future[int]]) -> None:
    # Without idempotence, the producer's retries could change the order.
    producer = Producer({**CLUSTER, "enable.idempotence": True})
    for parcel in range(PARCELS):
        for step in STEPS:
            producer.produce(topic, key=str(parcel), value=step)
    producer.flush()

    print(f"{PARCELS} parcels have {len(STEPS)} steps each. The payment of parcel {UNPAID} fails again and again.")
    wait_until(lambda: finished() >= PARCELS - 1 and bool(history[UNPAID]), workers)
    check("parcels with all steps in order", history.count(STEPS), PARCELS - 1)
    check(f"steps of parcel {UNPAID}", history[UNPAID], ["ordered"])
    print("The bank is back.")
    bank_is_back.set()
    wait_until(lambda: finished() == PARCELS, workers)
    check(f"steps of parcel {UNPAID}", history[UNPAID], STEPS)


if __name__ == "__main__":
    configure_group(GROUP, {"klamm.share.order": "key", "share.auto.offset.reset": "earliest"})
    with temporary_topic("parcels", partitions=1) as topic, ThreadPoolExecutor(WORKERS) as threads:
        began = time.monotonic()
        workers = [threads.submit(work, topic) for _ in range(WORKERS)]
        try:
            demonstrate(topic, workers)
        finally:
            stop.set()
        seconds = time.monotonic() - began
        busy = sum(worker.result() > 0 for worker in workers)
    print(f"{busy} workers took {seconds:.0f} s with their start. The work of one alone would take 50 s.")
