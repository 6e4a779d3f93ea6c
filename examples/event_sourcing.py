"""Event sourcing: a bank stores events, and rebuilds its accounts from them.

A transfer is two events in one transaction, so no crash leaves half of it. The transactional id fences
earlier instances, so only one bank writes. Snapshots in a compacted topic shorten the replay.
"""

import json
import zlib
from collections import Counter, defaultdict
from functools import partial

from confluent_kafka import KafkaError, Message

from common import (
    PARTITIONS,
    check,
    crash,
    position_after,
    read,
    run_until_crash,
    temporary_topic,
    transactional_producer,
)

KEEP_FOREVER = {"retention.ms": "-1"}
# Only closed segments are compacted. The last two settings make that happen within this short run.
COMPACTED = {"cleanup.policy": "compact", "segment.ms": "1", "min.cleanable.dirty.ratio": "0"}


def partition_of(account: str) -> int:
    """All events of an account are in one partition, which keeps their order."""
    return zlib.crc32(account.encode()) % PARTITIONS


class Bank:
    """After a KafkaException the state may be stale. Create a new Bank, which reads the outcome from the topics."""

    def __init__(self, events: str, snapshots: str, *, use_snapshots: bool = True) -> None:
        self.events, self.snapshots = events, snapshots
        # Fence first, then read: no earlier instance can append an event that the replay misses.
        self.producer = transactional_producer(f"bank-{events}")
        self.balances: dict[str, int] = defaultdict(int)
        self.next_offsets: dict[int, int] = {}
        self.replayed = 0
        if use_snapshots:
            for record in read(snapshots):
                snapshot = json.loads(record.value() or b"")
                self.balances[snapshot["account"]] = snapshot["cents"]
                self.next_offsets[partition_of(snapshot["account"])] = snapshot["next_offset"]
        for record in read(events, start=self.next_offsets):
            self.apply(record)
            self.replayed += 1

    def apply(self, record: Message) -> None:
        """Applies a committed event. New events and replayed events take this same path."""
        event = json.loads(record.value() or b"")
        self.balances[event["account"]] += -event["cents"] if event["kind"] == "withdrawn" else event["cents"]
        partition, next_offset = position_after(record)
        self.next_offsets[partition] = next_offset

    def deposit(self, account: str, cents: int) -> None:
        self.append([(account, "deposited", cents)])

    def transfer(self, source: str, target: str, cents: int, *, crash_halfway: bool = False) -> None:
        if not 0 < cents <= self.balances.get(source, 0):
            raise ValueError(f"{source} can't pay {cents} cents")
        self.append([(source, "withdrawn", cents), (target, "deposited", cents)], crash_halfway=crash_halfway)

    def append(self, events: list[tuple[str, str, int]], *, crash_halfway: bool = False) -> None:
        written: list[Message] = []

        def on_delivery(_error: KafkaError | None, record: Message) -> None:
            written.append(record)  # An error fails the commit below.

        self.producer.begin_transaction()
        for account, kind, cents in events:
            event = json.dumps({"account": account, "kind": kind, "cents": cents})
            self.producer.produce(self.events, event, account, partition_of(account), on_delivery=on_delivery)
            if crash_halfway:
                self.producer.flush()
                crash()
        self.producer.commit_transaction()
        for record in written:
            self.apply(record)

    def snapshot(self) -> None:
        """Writes all accounts in one transaction, so that the accounts of a partition agree on its offset."""
        self.producer.begin_transaction()
        for account, cents in self.balances.items():
            partition = partition_of(account)
            snapshot = json.dumps({"account": account, "cents": cents, "next_offset": self.next_offsets[partition]})
            self.producer.produce(self.snapshots, snapshot, account, partition)
        self.producer.commit_transaction()


def first_day(events: str, snapshots: str) -> None:
    bank = Bank(events, snapshots)
    bank.deposit("ada", 10_000)
    for transfers in range(1, 33):
        bank.transfer("ada", "bob", 100)
        if transfers % 5 == 0:
            bank.snapshot()
    bank.transfer("ada", "bob", 5_000, crash_halfway=True)


def demonstrate(events: str, snapshots: str) -> None:
    expected = {"ada": 6_800, "bob": 3_200}
    print("Ada deposits 10,000 cents and pays Bob 100 cents 32 times. The bank writes 6 snapshots.")
    print("The bank is killed between the two events of one more transfer.")
    run_until_crash(partial(first_day, events, snapshots))

    print("A new bank replays all events. The half transfer is aborted.")
    bank = Bank(events, snapshots, use_snapshots=False)
    check("events replayed", bank.replayed, 1 + 2 * 32)
    check("balances", dict(bank.balances), expected)

    print("Waiting until compaction removes old snapshots. By default, the cleaner runs every 15 s.")
    while (kept := max(Counter(record.key() for record in read(snapshots)).values())) == 6:
        pass

    print(f"An account has at most {kept} of its 6 snapshots left. Another bank starts from the latest.")
    bank = Bank(events, snapshots)
    check("events replayed", bank.replayed, 2 * 2)
    check("balances", dict(bank.balances), expected)


if __name__ == "__main__":
    with temporary_topic("events", KEEP_FOREVER) as events, temporary_topic("snapshots", COMPACTED) as snapshots:
        demonstrate(events, snapshots)
