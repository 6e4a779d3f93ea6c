"""The records of customers, some of whom ask for an erasure. A record's partition, key and value follow from its number.

A cohort of customers writes for a short time, and never again. Each batch has one record of each of them.
"""

import re
from collections.abc import Set
from typing import NamedTuple

ORDINARY, COMPACTED = "soak-orders", "soak-profiles"
PARTITIONS, COHORT = 6, 7
# One batch for each partition.
BURST = PARTITIONS * COHORT
COHORT_RECORDS = 10 * BURST
# Retention keeps more than so many of the newest records, which are those of six hours.
KEPT_RECORDS = 500_000
MARK = re.compile(rb"secret-of-(\d+):(\d+)")


class Record(NamedTuple):
    partition: int
    offset: int
    key: bytes | None
    value: bytes | None


def customer_of(number: int) -> int:
    return number // COHORT_RECORDS * COHORT + number % COHORT


def key_of(customer: int) -> str:
    return f"customer-{customer}"


def value_of(number: int) -> str:
    return f"secret-of-{customer_of(number)}:{number}"


class Reading:
    """Checks one pass over a topic. `ends` has the number after each partition's last acknowledged record."""

    def __init__(self, topic: str, ends: list[int], erased: Set[int]) -> None:
        self._topic = topic
        self._ends = ends
        self._erased = erased
        self._next = list(range(PARTITIONS))
        self.records = 0

    def is_complete(self) -> bool:
        return all(number >= end for number, end in zip(self._next, self._ends, strict=True))

    def take(self, record: Record) -> str | None:
        """What is wrong with the record, or with the gap before it."""
        place = f"{self._topic}-{record.partition} at the offset {record.offset}"
        if record.value is None and self._topic == COMPACTED and any(record.key == key_of(it).encode() for it in self._erased):
            return None
        found = MARK.fullmatch(record.value or b"")
        number = int(found[2]) if found else 0
        # Tombstones take offsets, too.
        offset = record.offset if self._topic == COMPACTED else number // PARTITIONS
        if record != Record(number % PARTITIONS, offset, key_of(customer_of(number)).encode(), value_of(number).encode()):
            return f"{place} has the wrong record {record.key!r}, {record.value!r}"
        expected, self._next[record.partition] = self._next[record.partition], number + PARTITIONS
        self.records += 1
        if customer_of(number) in self._erased:
            return f"a consumer gets the erased value {value_of(number)} from {place}"
        if number < expected:
            return f"{place} repeats or reorders record {number}"
        lost = next(filter(self._must_stay, range(expected, number, PARTITIONS)), None)
        return None if lost is None else f"record {lost}, which nobody has erased, is missing before {place}"

    def _must_stay(self, number: int) -> bool:
        is_replaced = self._topic == COMPACTED and customer_of(number + BURST) == customer_of(number)
        return not (is_replaced or customer_of(number) in self._erased or number < max(self._ends) - KEPT_RECORDS)
