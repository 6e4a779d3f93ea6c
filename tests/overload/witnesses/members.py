"""The only member of a group, in both protocols. Its heartbeat raises an OSError unless it succeeds."""

import struct
import uuid

from wire import Address, Connection, Refused, Request, array, int32, sized, string

FIND_COORDINATOR, JOIN_GROUP, HEARTBEAT, SYNC_GROUP, CONSUMER_GROUP_HEARTBEAT = 10, 11, 12, 14, 68
SESSION_MS = 45_000
# ILLEGAL_GENERATION, UNKNOWN_MEMBER_ID, REBALANCE_IN_PROGRESS and FENCED_MEMBER_EPOCH.
MUST_JOIN_AGAIN = (22, 25, 27, 110)
NULL = NO_TAGS = b"\0"


def find_coordinator(broker: Address, group: str) -> Address:
    with Connection(broker, "probe") as connection:
        response = connection.ask(Request(FIND_COORDINATOR, 0, string(group)))
    response.check_error_code()
    response.take(4)  # node id
    return Address(response.string(), response.integer(4))


class ClassicMember:
    def __init__(self, group: str, topic: str) -> None:
        self._group = string(group)
        self._subscription = bytes(2) + array([string(topic)]) + sized(b"")
        self._identity = b""

    def heartbeat(self, coordinator: Connection) -> None:
        try:
            if not self._identity:
                self._join(coordinator)
            coordinator.ask(Request(HEARTBEAT, 0, self._identity)).check_error_code()
        except Refused as refused:
            if refused.code in MUST_JOIN_AGAIN:
                self._identity = b""
            raise

    def _join(self, coordinator: Connection) -> None:
        protocols = string("consumer") + array([string("range") + sized(self._subscription)])
        response = coordinator.ask(Request(JOIN_GROUP, 2, self._group + struct.pack(">ii", SESSION_MS, 1000) + string("") + protocols))
        response.take(4)  # throttle time
        response.check_error_code()
        generation, _protocol, _leader, member = response.integer(4), response.string(), response.string(), response.string()
        self._identity = self._group + int32(generation) + string(member)
        coordinator.ask(Request(SYNC_GROUP, 0, self._identity + array([]))).check_error_code()


def _compact(text: str) -> bytes:
    return bytes([len(text) + 1]) + text.encode()


class ConsumerMember:
    """Of KIP-848."""

    def __init__(self, group: str, topic: str) -> None:
        self._identity = _compact(group) + _compact(uuid.uuid4().hex)
        self._topic = topic
        self._epoch = 0

    def heartbeat(self, coordinator: Connection) -> None:
        # The fields are the rebalance timeout, the topics, the assignor and the owned partitions.
        joining = int32(SESSION_MS) + b"\2" + _compact(self._topic) + NULL + b"\1"
        unchanged = int32(-1) + NULL * 3
        body = self._identity + int32(self._epoch) + NULL * 2 + (unchanged if self._epoch else joining)
        response = coordinator.ask(Request(CONSUMER_GROUP_HEARTBEAT, 0, NO_TAGS + body + NO_TAGS))
        response.take(5)  # the header's tags and the throttle time
        if code := response.integer(2):
            if code in MUST_JOIN_AGAIN:
                self._epoch = 0
            raise Refused(code)
        for _ in ("error message", "member id"):
            response.take(max(0, response.integer(1) - 1))
        self._epoch = response.integer(4)
