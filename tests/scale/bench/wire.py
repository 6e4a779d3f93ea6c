"""Kafka requests to one given broker. A client library would add its own retries and pauses to the measured times."""

import socket
import struct
from collections import defaultdict
from collections.abc import Iterable

Partition = tuple[str, int]

LIST_OFFSETS, METADATA, OFFSET_COMMIT, FIND_COORDINATOR, JOIN_GROUP, SYNC_GROUP = 2, 3, 8, 10, 11, 14
SESSION_MS = 600_000
LATEST = -1
OFFSET_ANSWER = struct.Struct(">ihqq")


def _ask(port: int, api: int, version: int, body: bytes) -> bytes:
    return _ask_each(port, api, version, [body])[0]


def _ask_each(port: int, api: int, version: int, bodies: Iterable[bytes]) -> list[bytes]:
    """One request after the other, on one connection."""
    found = []
    with socket.create_connection(("127.0.0.1", port), timeout=60) as connection, connection.makefile("rb") as answers:
        for body in bodies:
            connection.sendall(_bytes(struct.pack(">hhih", api, version, 0, 0) + body))
            size = int.from_bytes(answers.read(4), "big")
            answer = answers.read(size)
            if not answer or len(answer) < size:
                raise OSError(f"port {port} closed the connection")
            found.append(answer[4:])
    return found


def _bytes(content: bytes) -> bytes:
    return struct.pack(">i", len(content)) + content


def _string(text: str) -> bytes:
    return struct.pack(">h", len(text)) + text.encode()


def _only(element: bytes) -> bytes:
    """An array of one element."""
    return struct.pack(">i", 1) + element


def _after_code(answer: bytes) -> bytes:
    if code := int.from_bytes(answer[:2], "big"):
        raise OSError(f"the broker answered with error {code}")
    return answer[2:]


def all_metadata(port: int) -> bytes:
    """Version 12, which current clients use, for all topics."""
    return _ask(port, METADATA, 12, bytes(5))


def end_offsets(port: int, partitions: Iterable[Partition]) -> dict[Partition, int]:
    """The high watermarks of those partitions that the broker serves as their leader."""
    topics = defaultdict(list)
    for topic, index in partitions:
        topics[topic].append(struct.pack(">iq", index, LATEST))
    body = [struct.pack(">ii", -1, len(topics))]
    for topic, asked in topics.items():
        body += [struct.pack(f">h{len(topic)}si", len(topic), topic.encode(), len(asked)), *asked]
    answer, at, found = _ask(port, LIST_OFFSETS, 1, b"".join(body)), 4, {}
    while at < len(answer):
        (length,) = struct.unpack_from(">h", answer, at)
        name, count = struct.unpack_from(f">{length}si", answer, at + 2)
        topic, start = name.decode(), at + 6 + length
        at = start + count * OFFSET_ANSWER.size
        found.update({(topic, index): offset for index, error, _, offset in OFFSET_ANSWER.iter_unpack(answer[start:at]) if not error})
    return found


class Member:
    """The only member of a classic group, which has the name of its topic."""

    def __init__(self, port: int, topic: str) -> None:
        self._port, self._name, self._identity = port, _string(topic), b""

    def join(self) -> bool:
        self._port = int.from_bytes(_after_code(_ask(self._port, FIND_COORDINATOR, 0, self._name))[-4:], "big")
        protocol, subscription = _string("range"), bytes(2) + _only(self._name) + _bytes(b"")
        request = self._name + struct.pack(">ii", SESSION_MS, SESSION_MS) + _string("") + _string("consumer")
        joined = _after_code(_ask(self._port, JOIN_GROUP, 2, request + _only(protocol + _bytes(subscription)))[4:])
        generation, leader = joined[:4], joined[4 + len(protocol) :]
        self._identity = self._name + generation + leader[: 2 + int.from_bytes(leader[:2], "big")]
        _after_code(_ask(self._port, SYNC_GROUP, 0, self._identity + bytes(4)))
        return True

    def commit(self, times: int) -> None:
        partitions = (struct.pack(">iq", 0, offset) + _string("") for offset in range(times))
        for answer in _ask_each(self._port, OFFSET_COMMIT, 5, (self._identity + _only(self._name + _only(it)) for it in partitions)):
            _after_code(answer[-2:])
