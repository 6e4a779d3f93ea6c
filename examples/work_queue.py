"""A work queue with a share group: several workers on one partition, retries and a dead-letter topic.

    jobs --> worker --+--> accept    the job is done
      ^               +--> reject    the broker writes a dead letter
      +---------------+--- release   the job comes again later, and is a dead letter after its third delivery

A worker acknowledges a job after the work. So a crash loses no job, but repeats it: the work must be idempotent.
"""

import time
from collections import Counter
from contextlib import ExitStack
from functools import partial
from itertools import islice

from confluent_kafka import AcknowledgeType, KafkaException, Message, Producer, ShareConsumer

from common import CLUSTER, check, configure_group, crash, process, read, run_until_crash, temporary_topic

GROUP = "example-workers"
CORRUPT, NEVER_READY = 7, 14


def configure_queue(dead: str) -> None:
    settings = {
        "share.auto.offset.reset": "earliest",
        "share.delivery.count.limit": "3",
        "klamm.share.retry.delay.ms": "200",
        "errors.deadletterqueue.topic.name": dead,
        "errors.deadletterqueue.copy.record.enable": "true",
    }
    configure_group(GROUP, settings)


def job_of(record: Message) -> int:
    return int(record.value() or b"")


def perform(job: int, delivery: int | None) -> None:
    """Your work goes here. Two jobs always fail, and every fifth job fails once."""
    if job == CORRUPT:
        raise ValueError("corrupt image")
    if job == NEVER_READY or (job % 5 == 0 and delivery == 1):
        raise TimeoutError("storage is busy")
    time.sleep(0.02)


def work(jobs: str, done: str, crash_at: int | None = None) -> None:
    """Takes jobs from the queue, and writes each finished one to the topic `done`."""
    producer = Producer({**CLUSTER, "enable.idempotence": True})
    config = {**CLUSTER, "group.id": GROUP, "share.acknowledgement.mode": "explicit", "max.poll.records": 1}
    with ShareConsumer(config) as consumer:
        consumer.subscribe([jobs])
        while True:
            for record in consumer.poll(1):
                if error := record.error():
                    raise KafkaException(error)
                job = job_of(record)
                try:
                    perform(job, record.delivery_count())
                except TimeoutError:
                    consumer.acknowledge(record, AcknowledgeType.RELEASE)
                except ValueError:
                    consumer.acknowledge(record, AcknowledgeType.REJECT)
                else:
                    send(producer, done, job)
                    if job == crash_at:
                        crash()
                    consumer.acknowledge(record, AcknowledgeType.ACCEPT)
            consumer.commit_sync()


def send(producer: Producer, topic: str, job: int) -> None:
    """Writes one job, and raises an exception unless the cluster has acknowledged it."""
    errors: list[object] = []
    producer.produce(topic, value=str(job), on_delivery=lambda error, _: errors.append(error))
    producer.flush()
    if errors != [None]:
        raise KafkaException(*errors)


def delivery_count_of(letter: Message) -> int:
    return int(dict(letter.headers() or [])["__dlq.errors.delivery.count"] or b"")


def demonstrate(jobs: str, done: str, dead: str) -> None:
    configure_queue(dead)
    ids = range(1, 21)
    good = [job for job in ids if job not in (CORRUPT, NEVER_READY)]
    producer = Producer({**CLUSTER, "enable.idempotence": True})
    for job in ids:
        send(producer, jobs, job)

    print("20 jobs are queued. A worker finishes job 11, and is killed before it acknowledges the job.")
    run_until_crash(partial(work, jobs, done, crash_at=11))
    print("Two workers share the one partition, and finish the queue.")
    finished: Counter[int] = Counter()
    with process(partial(work, jobs, done)), process(partial(work, jobs, done)):
        results = read(done, follow=True)
        while len(finished) < len(good) or finished[11] < 2:
            finished[job_of(next(results))] += 1
        letters = list(islice(read(dead, follow=True), 2))

    check("done", sorted(finished), good)
    check("done twice", [job for job, times in finished.items() if times > 1], [11])
    dead_jobs = sorted((job_of(letter), delivery_count_of(letter)) for letter in letters)
    check("dead letters (job, deliveries)", dead_jobs, [(CORRUPT, 1), (NEVER_READY, 3)])


if __name__ == "__main__":
    with ExitStack() as stack:
        demonstrate(
            jobs=stack.enter_context(temporary_topic("jobs", partitions=1)),
            done=stack.enter_context(temporary_topic("done")),
            dead=stack.enter_context(temporary_topic("dlq.jobs", {"errors.deadletterqueue.group.enable": "true"})),
        )
