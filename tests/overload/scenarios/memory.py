"""Goal 4: one node within its memory limit."""

from functools import partial

from lab import MB, Lab
from loads.backfill import Replay, filled_topic
from loads.crowd import HEAVY_CLIENTS, Crowd
from loads.fetching import catch_up, never_read
from loads.producing import new_producer_ids, short_lived_producers
from messages import appended, batch, produce
from nodes import Nodes
from wire import Connection
from witnesses.bystanders import Bystanders
from witnesses.diagnosis import Diagnosis, judge_recovery

PARTITIONS = 50


def consumers(lab: Lab) -> None:
    """1,000 consumers catch up on a node with 512 MB, beside 40 that never read their response."""
    nodes = Nodes(lab, brokers=1)
    nodes.start()
    history = filled_topic(nodes, "history", PARTITIONS, (75 if lab.short else 300) * MB)
    bystanders = Bystanders(nodes)

    stuck, readers = Crowd(lab), Crowd(lab)
    stuck.add(40, partial(never_read, nodes.brokers[1], "history", PARTITIONS))
    diagnosis = Diagnosis(nodes, "memory", [1], HEAVY_CLIENTS)
    readers.add(1000, partial(catch_up, nodes.brokers[1], "history", PARTITIONS), within=3)
    replay = Replay(history, 3)

    def starved_consumers() -> int:
        return sum(client.done < 2 for client in readers.clients)

    def starved_partitions() -> int:
        return sum(PARTITIONS - len({record.partition for record in read}) for read in replay.read)

    nodes.run_for(12 if lab.short else 45)
    nodes.run_until(lambda: not starved_consumers() and not starved_partitions(), 35)
    lab.note(f"{readers.done()} responses with records, and {readers.failures()} connections lost")
    lab.at_most("goal 4, consumers that didn't get records twice", starved_consumers(), 0)
    lab.at_most("goal 4, partitions of which a consumer of librdkafka got nothing", starved_partitions(), 0)
    diagnosis.judge()

    readers.stop()
    stuck.stop()
    replay.judge()
    judge_recovery(nodes)
    bystanders.judge()


def producer_ids(lab: Lab) -> None:
    """A million short-lived idempotent producers come to a node with 512 MB. It may refuse new ones."""
    # A producer has a state in each partition that it writes to, so more partitions fill the memory with fewer requests.
    memory_bytes, producers, partitions = (96 * MB, 20_000, 20) if lab.short else (512 * MB, 1_000_000, 2)
    nodes = Nodes(lab, brokers=1, memory_bytes=memory_bytes)
    nodes.start()
    nodes.create_topic("events", partitions)
    bystanders = Bystanders(nodes)
    with Connection(nodes.brokers[1], "early") as early:
        request = produce("events", range(partitions), batch(1, new_producer_ids(early, 1)[0]))
        first = appended(early.ask(request))

    crowd = Crowd(lab)
    crowd.add(3, partial(short_lived_producers, nodes.brokers[1], "events", partitions))
    nodes.run_until(lambda: crowd.failures() or crowd.done() >= producers, 120)
    # The memory is scarce from the first refusal on.
    if crowd.failures():
        diagnosis = Diagnosis(nodes, "memory", [1], HEAVY_CLIENTS)
        nodes.run_until(lambda: diagnosis.has_ended() and crowd.done() >= producers, 240)
        diagnosis.judge()
    crowd.stop()
    lab.at_least(f"goal 4, producers that came ({crowd.failures()} were refused)", crowd.done(), producers)

    with Connection(nodes.brokers[1], "early") as early:
        retried = appended(early.ask(request))
    lab.at_most(
        "retries of the first producer that weren't recognised",
        sum(bool(it.error) or it != first[index] for index, it in retried.items()),
        0,
    )
    judge_recovery(nodes)
    bystanders.judge()
