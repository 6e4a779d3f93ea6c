"""A work queue with retries and a dead-letter topic.

    jobs ----> worker --+--> done
                        +--> dead      after the third failure
    retries -> worker --+--> retries   after an earlier failure, with the time of the next attempt

A worker writes a job's outcome and commits the job's offset in one transaction. So each job has exactly
one outcome. The work itself runs again after a crash, so its effects outside Kafka must be idempotent.
"""

import json
import time
from contextlib import ExitStack
from dataclasses import asdict, dataclass, replace
from functools import partial
from typing import NamedTuple

from confluent_kafka import Consumer, KafkaException, Message, Producer, TopicPartition

from common import (
    CLUSTER,
    check,
    crash,
    position_after,
    process,
    read,
    run_until_crash,
    temporary_topic,
    transactional_producer,
)

MAX_ATTEMPTS = 3
RETRY_DELAY_SECONDS = 0.2  # Must stay below max.poll.interval.ms, because a waiting worker doesn't poll.


class Topics(NamedTuple):
    jobs: str
    retries: str
    done: str
    dead: str


@dataclass(frozen=True)
class Job:
    id: int
    attempt: int = 1
    due: float = 0
    error: str | None = None


def decode(record: Message) -> Job:
    return Job(**json.loads(record.value() or b""))


def send(producer: Producer, topic: str, job: Job) -> None:
    producer.produce(topic, key=str(job.id), value=json.dumps(asdict(job)))


def perform(job: Job) -> None:
    """Your work goes here. Jobs 7 and 14 always fail, and every fifth job fails once."""
    if job.id in (7, 14):
        raise ValueError("corrupt image")
    if job.id % 5 == 0 and job.attempt == 1:
        raise TimeoutError("storage is busy")


def attempt(job: Job, topics: Topics) -> tuple[str, Job]:
    """Runs the job. Returns its next topic and state."""
    try:
        perform(job)
    except (ValueError, TimeoutError) as error:
        if job.attempt == MAX_ATTEMPTS:
            return topics.dead, replace(job, error=str(error))
        return topics.retries, replace(job, attempt=job.attempt + 1, due=time.time() + RETRY_DELAY_SECONDS)
    return topics.done, job


def work(source: str, topics: Topics, name: str = "worker-1", crash_at: int | None = None) -> None:
    """Serves one topic. Workers with different names share its partitions. Restart a worker after an exception."""
    producer = transactional_producer(f"{source}-{name}")
    consumer = Consumer(
        {
            **CLUSTER,
            "group.id": source,
            "group.instance.id": name,  # A restarted worker gets its partitions without a session timeout.
            "auto.offset.reset": "earliest",
            "enable.auto.commit": False,
            "isolation.level": "read_committed",
        }
    )
    consumer.subscribe([source])
    while True:
        if (record := consumer.poll(1)) is None:
            continue
        if error := record.error():
            raise KafkaException(error)
        job = decode(record)
        # All retries have the same delay, so this wait is short. New jobs have their own worker and never wait.
        time.sleep(max(0, job.due - time.time()))
        target, job = attempt(job, topics)

        producer.begin_transaction()
        send(producer, target, job)
        offsets = [TopicPartition(source, *position_after(record))]
        producer.send_offsets_to_transaction(offsets, consumer.consumer_group_metadata())
        if job.id == crash_at:
            producer.flush()
            crash()
        producer.commit_transaction()


def wait_for(topic: str, ids: set[int]) -> None:
    records = read(topic, follow=True)
    while ids:
        ids = ids - {decode(next(records)).id}


def demonstrate(topics: Topics) -> None:
    ids, corrupt = set(range(1, 21)), {7, 14}
    producer = Producer({**CLUSTER, "enable.idempotence": True})
    for job_id in sorted(ids):
        send(producer, topics.jobs, Job(job_id))
    producer.flush()

    with process(partial(work, topics.retries, topics)):
        print("20 jobs are queued. The worker writes the outcome of job 11, and is killed before the commit.")
        run_until_crash(partial(work, topics.jobs, topics, crash_at=11))
        print("The worker starts again and finishes the queue.")
        with process(partial(work, topics.jobs, topics)):
            wait_for(topics.done, ids - corrupt)
            wait_for(topics.dead, corrupt)

    done = [decode(record) for record in read(topics.done)]
    dead = sorted((job.id, job.attempt, job.error) for job in map(decode, read(topics.dead)))
    check("done, each once", sorted(job.id for job in done), sorted(ids - corrupt))
    check("done at the second attempt", sorted(job.id for job in done if job.attempt == 2), [5, 10, 15, 20])
    check("dead letters (job, attempts, error)", dead, [(7, 3, "corrupt image"), (14, 3, "corrupt image")])


if __name__ == "__main__":
    with ExitStack() as stack:
        demonstrate(Topics(*(stack.enter_context(temporary_topic(name)) for name in Topics._fields)))
