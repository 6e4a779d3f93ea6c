"""One large group of each kind. Each member has its own connection, and reads 20 topics that have a partition for every member."""

import math
import time
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager

from growth import compact
from growth.calls import TIMEOUT, Call, ask, code_at, commit, find_coordinator, of_topic, offsets
from growth.cluster import Cluster
from growth.compact import EMPTY, NO_TAGS, NULL
from growth.meter import Meter
from wire import Connection, Reader, Refused, Request, array, int32, sized, string

JOIN_GROUP, HEARTBEAT, LEAVE_GROUP, SYNC_GROUP, CONSUMER_HEARTBEAT, SHARE_HEARTBEAT, STREAMS_HEARTBEAT = 11, 12, 13, 14, 68, 76, 88
MEMBER_ID_REQUIRED = 79
JOINING, LEAVING = 0, -1
NULL_STRUCT, PRESENT, UNCHANGED = b"\xff", b"\1", int32(-1)
GROUP = "large"
TOPICS = [f"topic-{number}" for number in range(20)]
# The default of group.consumer.assignment.interval.ms and its siblings.
ASSIGNMENT_INTERVAL_S = 1
HEARTBEATS_MAX = 60


class Member(ABC):
    """A member of a group whose partitions the broker assigns. It takes over each assignment at once."""

    def __init__(self, group: str, number: int, topics: list[str]) -> None:
        self._identity, self._number, self._topics = compact.string(group) + compact.string(f"{number:022}"), number, topics
        self.epoch, self.partitions = JOINING, 0
        # The encoded assignment that the next heartbeat confirms.
        self.unconfirmed = NULL

    def heartbeat(self) -> Call[None]:
        return Call(self._request(self._identity + int32(self.epoch)), self._read)

    def leave(self) -> Call[None]:
        self.epoch = LEAVING
        return self.heartbeat()

    @abstractmethod
    def _request(self, head: bytes) -> Request: ...

    def _read(self, response: Reader) -> None:
        response = code_at(compact.RESPONSE_START)(response)
        compact.skip_string(response)  # error message
        compact.skip_string(response)  # member id
        self.epoch, _interval = response.integer(4), response.integer(4)
        self.unconfirmed = NULL
        self._read_assignment(response)

    def _read_assignment(self, response: Reader) -> None:
        if response.take(1) == PRESENT:
            self._take_over(response, skip_topic=lambda it: it.take(16))

    def _take_over(self, response: Reader, skip_topic: Callable[[Reader], object]) -> None:
        start, self.partitions = response.rest, 0
        for _ in range(compact.read_length(response)):
            skip_topic(response)
            count = compact.read_length(response)
            response.take(4 * count + len(NO_TAGS))
            self.partitions += count
        self.unconfirmed = bytes(start[: -len(response.rest)])

    def _subscription(self) -> bytes:
        return compact.array(map(compact.string, self._topics)) if self.epoch == JOINING else NULL


class ConsumerMember(Member):
    def _request(self, head: bytes) -> Request:
        instance = rack = pattern = assignor = NULL
        timeout, owned = (TIMEOUT, EMPTY) if self.epoch == JOINING else (UNCHANGED, self.unconfirmed)
        return compact.request(CONSUMER_HEARTBEAT, 1, head + instance + rack + timeout + self._subscription() + pattern + assignor + owned)


class ShareMember(Member):
    def _request(self, head: bytes) -> Request:
        rack = NULL
        return compact.request(SHARE_HEARTBEAT, 1, head + rack + self._subscription())


class StreamsMember(Member):
    """Each topic is the source of one stateless subtopology."""

    def _request(self, head: bytes) -> Request:
        instance = rack = process = client_tags = task_offsets = end_offsets = NULL
        timeout, topology, active = UNCHANGED, NULL_STRUCT, self.unconfirmed
        if self.epoch == JOINING:
            parts = compact.array(name + compact.array([name]) + EMPTY * 5 + NO_TAGS for name in map(compact.string, self._topics))
            timeout, topology, active = TIMEOUT, PRESENT + int32(0) + parts + NO_TAGS, EMPTY
            process = compact.string(f"process-{self._number}")
        standby = warmup = NULL if active == NULL else EMPTY
        endpoint_epoch, endpoint, shutdown = int32(0), NULL_STRUCT, b"\0"
        body = head + endpoint_epoch + instance + rack + timeout + topology + active + standby + warmup
        return compact.request(STREAMS_HEARTBEAT, 0, body + process + endpoint + client_tags + task_offsets + end_offsets + shutdown)

    def _read_assignment(self, response: Reader) -> None:
        response.take(8)  # recovery lag and offset interval
        for _status in range(compact.read_length(response)):
            response.take(1)
            compact.skip_string(response)
            response.take(len(NO_TAGS))
        if response.rest[:1] != NULL:
            self._take_over(response, skip_topic=compact.skip_string)


class ClassicMember:
    SUBSCRIPTION = bytes(2) + array(map(string, TOPICS)) + sized(b"")

    def __init__(self) -> None:
        self.id, self._generation, self._is_leader = string(""), -1, False

    def join(self) -> Call[None]:
        protocols = string("consumer") + array([string("range") + sized(self.SUBSCRIPTION)])
        return Call(Request(JOIN_GROUP, 4, string(GROUP) + TIMEOUT + TIMEOUT + self.id + protocols), self._read_join)

    def _read_join(self, response: Reader) -> None:
        _throttle, code, self._generation = response.integer(4), response.integer(2), response.integer(4)
        if code not in (0, MEMBER_ID_REQUIRED):
            raise Refused(code)
        _protocol, leader, member = response.string(), response.string(), response.string()
        self.id, self._is_leader = string(member), leader == member

    def sync(self, assignments: list[bytes]) -> Call[Reader]:
        return self._call(SYNC_GROUP, int32(self._generation) + self.id + array(assignments if self._is_leader else []))

    def heartbeat(self) -> Call[Reader]:
        return self._call(HEARTBEAT, int32(self._generation) + self.id)

    def leave(self) -> Call[Reader]:
        return self._call(LEAVE_GROUP, self.id)

    def _call(self, api: int, body: bytes) -> Call[Reader]:
        return Call(Request(api, 2, string(GROUP) + body), code_at(4))


def _start(cluster: Cluster, size: int) -> list[Connection]:
    sessions = (f"group.{kind}.{bound}session.timeout.ms=600000" for kind in ("consumer", "share", "streams") for bound in ("", "max."))
    cluster.start(
        *sessions, "group.share.max.size=1000", "group.initial.rebalance.delay.ms=1000", "group.streams.initial.rebalance.delay.ms=0"
    )
    for topic in TOPICS:
        cluster.create_topic(topic, math.ceil(size / len(TOPICS)))
    cluster.retry(lambda: cluster.ask(find_coordinator()))
    connections = []
    for _ in range(size):
        connections.append(cluster.connect())
        ask(connections[-1], find_coordinator())
    return connections


def _at_once[T](connections: list[Connection], calls: Iterable[Call[T]]) -> None:
    prepared = list(zip(connections, calls, strict=True))
    for connection, call in prepared:
        connection.send(call.request)
    for connection, call in prepared:
        call.read(connection.receive())


@contextmanager
def _total_beside_another_group(cluster: Cluster, meter: Meter, name: str) -> Iterator[None]:
    connection, call = cluster.connect(), commit("other", offsets(TOPICS[0], 1, 0))
    cluster.retry(lambda: ask(connection, call))
    # The commit queues behind the joins, so its wait grows with them. This floor allows one second.
    with meter.total(name), meter.longest_wait(f"another group while {name}", lambda: ask(connection, call), noise_floor_ms=500):
        yield


def _reconcile(connections: list[Connection], members: list[Member]) -> None:
    for _ in range(HEARTBEATS_MAX):
        _at_once(connections, (member.heartbeat() for member in members))
        if all(member.unconfirmed == NULL for member in members):
            if all(member.partitions and member.epoch == members[0].epoch for member in members):
                return
            time.sleep(ASSIGNMENT_INTERVAL_S)
    raise RuntimeError(f"the group isn't stable after {HEARTBEATS_MAX} heartbeats of each member")


def assigned_by_broker(cluster: Cluster, meter: Meter, size: int, kind: type[Member]) -> None:
    connections, members = _start(cluster, size), [kind(GROUP, number, TOPICS) for number in range(size)]
    with _total_beside_another_group(cluster, meter, "all join"):
        _at_once(connections, (member.heartbeat() for member in members))
    time.sleep(ASSIGNMENT_INTERVAL_S)
    with _total_beside_another_group(cluster, meter, "all get their partitions"):
        _reconcile(connections, members)
    meter.request("heartbeat", lambda: cluster.ask(members[-1].heartbeat()))
    with meter.total("all leave"):
        _at_once(connections, (member.leave() for member in members))


def classic(cluster: Cluster, meter: Meter, size: int) -> None:
    connections, members = _start(cluster, size), [ClassicMember() for _ in range(size)]
    with _total_beside_another_group(cluster, meter, "all join"):
        # The first response only has the member's id.
        for _ in range(2):
            _at_once(connections, (member.join() for member in members))
    partitions = (of_topic(topic, int32(index)) for index in range(size) for topic in TOPICS)
    assignments = [member.id + sized(bytes(2) + next(partitions) + sized(b"")) for member in members]
    with _total_beside_another_group(cluster, meter, "all get their partitions"):
        _at_once(connections, (member.sync(assignments) for member in members))
    meter.request("heartbeat", lambda: cluster.ask(members[-1].heartbeat()))
    with meter.total("all leave"):
        _at_once(connections, (member.leave() for member in members))
