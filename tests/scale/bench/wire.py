"""Two Kafka requests to one given broker. A client library would add its own retries and pauses to the measured times."""

import socket
import struct
from collections import defaultdict
from collections.abc import Iterable

Partition = tuple[str, int]

LIST_OFFSETS, METADATA = 2, 3
LATEST = -1
OFFSET_ANSWER = struct.Struct(">ihqq")


def _ask(port: int, api: int, version: int, body: bytes) -> bytes:
    request = struct.pack(">hhih", api, version, 0, 0) + body
    with socket.create_connection(("127.0.0.1", port), timeout=60) as connection, connection.makefile("rb") as answers:
        connection.sendall(struct.pack(">i", len(request)) + request)
        size = int.from_bytes(answers.read(4), "big")
        answer = answers.read(size)
    if not answer or len(answer) < size:
        raise OSError(f"port {port} closed the connection")
    return answer[4:]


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
