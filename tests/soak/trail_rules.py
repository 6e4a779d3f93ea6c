"""What the audit trail must have, by docs/reference/audit.md. All times are seconds since 1970."""

import re
from collections import Counter
from collections.abc import Iterator, Set
from dataclasses import dataclass, field
from itertools import pairwise
from typing import Any, NamedTuple

# A node reports a new denial at once. With an overloaded disk, the controller may take this long to store it.
REPORT_SECONDS = 30
# The trail cuts its times to milliseconds.
MARGIN_SECONDS = 0.01
LAST_REPORT = re.compile(r"node (\d+) ended without a last report")
RESTORED = "the cluster was restored from"

type Record = dict[str, Any]


class End(NamedTuple):
    """The end of a node's process."""

    node: int
    time: float
    is_clean: bool


class Denial(NamedTuple):
    """One request for a topic that no other request names."""

    topic: str
    node: int
    asked_at: float
    answered_at: float


class Gap(NamedTuple):
    node: int
    begin: float
    end: float


@dataclass
class Deeds:
    """What the soak has done since the trail began."""

    # The topics of the ACLs whose creation was acknowledged.
    acls: set[str] = field(default_factory=set)
    denials: list[Denial] = field(default_factory=list)
    erasures: list[int] = field(default_factory=list)
    ends: list[End] = field(default_factory=list)
    restores: int = 0


def _kind(record: Record) -> str:
    return str(record["metadata"]["event_code"])


def _operation(record: Record) -> str:
    return str(record.get("api", {}).get("operation"))


def _counts(records: Iterator[Record], prefix: str) -> Counter[str]:
    counts = Counter[str]()
    for record in records:
        for name in {it["name"] for it in record.get("resources", []) if it["name"].startswith(prefix)}:
            counts[name] += max(record["count"], 1)
    return counts


class Trail:
    """`acls` has the topics of the ACLs that exist, also those whose command got no answer."""

    ACL_PREFIX, DENIAL_PREFIX = "granted-", "denied-"

    def __init__(self, records: list[Record], acls: Set[str], deeds: Deeds) -> None:
        self._records = records
        self._acls = acls
        self._deeds = deeds
        self._denied = _counts((it for it in records if _kind(it) == "denial"), self.DENIAL_PREFIX)
        self._other_gaps: list[str] = []
        self.gaps: list[Gap] = []
        for record in filter(lambda it: _kind(it) == "gap", records):
            if found := LAST_REPORT.match(record["message"]):
                begin, end = (record.get("start_time") or record["time"]) / 1000, record["time"] / 1000
                self.gaps.append(Gap(int(found[1]), begin - MARGIN_SECONDS, end + MARGIN_SECONDS))
            else:
                self._other_gaps.append(record["message"])

    def problems(self) -> list[str]:
        return [*self._of_changes(), *self._of_denials(), *self._of_gaps()]

    def missing_denials(self) -> list[Denial]:
        return [denial for denial in self._deeds.denials if not self._denied[denial.topic]]

    def _of_changes(self) -> Iterator[str]:
        """A change and its record are committed together, so no fault excuses anything."""
        if not self._deeds.acls:
            yield "no change was made"
        yield from (f"the acknowledged ACL of {topic} is lost" for topic in sorted(self._deeds.acls - self._acls))
        created = _counts((it for it in self._records if _operation(it) == "CreateAcls"), self.ACL_PREFIX)
        for topic in sorted(created.keys() | self._acls):
            if created[topic] != (topic in self._acls):
                yield f"the ACL of {topic} {'exists' if topic in self._acls else 'was never created'}, and has {created[topic]} records"
        requests = Counter(it["message"].rpartition(" ")[2] for it in self._records if _operation(it) == "Erase")
        yield from (f"erasure {id} has {requests[str(id)]} records" for id in self._deeds.erasures if requests[str(id)] != 1)

    def _of_denials(self) -> Iterator[str]:
        if not self._deeds.denials:
            yield "no request was denied"
        yield from (f"the denial of {topic} is counted {count} times" for topic, count in self._denied.items() if count > 1)
        for denial in self.missing_denials():
            ends = (end for end in self._deeds.ends if end.node == denial.node)
            has_ended = any(denial.asked_at <= end.time <= denial.answered_at + REPORT_SECONDS for end in ends)
            if not (has_ended and self._has_gap(denial.node, denial.asked_at, denial.answered_at)):
                yield f"the denial of {denial.topic} by node {denial.node} has no record"

    def _has_gap(self, node: int, begin: float, end: float) -> bool:
        return any(gap.node == node and gap.begin <= end and begin <= gap.end for gap in self.gaps)

    def _of_gaps(self) -> Iterator[str]:
        for end in self._deeds.ends:
            if not end.is_clean and not self._has_gap(end.node, end.time, end.time):
                yield f"no gap tells of the crash of node {end.node} at {end.time:.0f}"
        yield from (f"a gap says: {text}" for text in self._other_gaps if not text.startswith(RESTORED))
        if (restores := sum(text.startswith(RESTORED) for text in self._other_gaps)) != self._deeds.restores:
            yield f"{restores} gaps tell of a restore, instead of {self._deeds.restores}"
        sequences = (record["metadata"]["sequence"] for record in self._records)
        yield from (f"the sequence {later} follows {earlier}" for earlier, later in pairwise(sequences) if later <= earlier)
