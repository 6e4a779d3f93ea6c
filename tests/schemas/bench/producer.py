"""A producer that repeats a prepared batch, which leaves the cores to the brokers."""

import socket
import struct
import time

from clusters import Cluster
from orders import varint

PRODUCE, VERSION, ACKS_ALL = 0, 8, -1


def _crc32c(data: bytes) -> int:
    table = list(range(256))
    for _ in range(8):
        table = [entry >> 1 ^ 0x82F63B78 * (entry & 1) for entry in table]
    crc = 0xFFFFFFFF
    for byte in data:
        crc = table[crc & 0xFF ^ byte] ^ crc >> 8
    return crc ^ 0xFFFFFFFF


def batch_of(values: list[bytes]) -> bytes:
    records = (b"\0\0" + varint(index) + varint(-1) + varint(len(value)) + value + b"\0" for index, value in enumerate(values))
    now = int(time.time() * 1000)
    body = struct.pack(">hiqqqhii", 0, len(values) - 1, now, now, -1, -1, -1, len(values))
    body += b"".join(varint(len(record)) + record for record in records)
    return struct.pack(">qiibI", 0, len(body) + 9, -1, 2, _crc32c(body)) + body


class Producer:
    """Creates its topic, with one partition of three replicas."""

    def __init__(self, cluster: Cluster, topic: str, options: str = "") -> None:
        cluster.nodes[0].run(f"topic create {topic} -p 1 -r 3 {options}")
        self._cluster, self._topic = cluster, topic.encode()
        self._connection = socket.create_connection(("127.0.0.1", cluster.leader(topic).port), timeout=60)
        self._connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self._answers = self._connection.makefile("rb")

    def send(self, batch: bytes, *, expected_error: int = 0) -> None:
        head = struct.pack(">hhihhhiih", PRODUCE, VERSION, 0, 0, -1, ACKS_ALL, 30_000, 1, len(self._topic))
        head += self._topic + struct.pack(">iii", 1, 0, len(batch))
        self._connection.sendall(struct.pack(">i", len(head) + len(batch)) + head + batch)
        answer = self._answers.read(int.from_bytes(self._answers.read(4), "big"))
        (error,) = struct.unpack_from(">h", answer, 18 + len(self._topic))
        if error != expected_error:
            raise RuntimeError(f"Produce gave the error {error} instead of {expected_error}: {answer[:300]!r}")

    def cpu_seconds_for(self, batch: bytes, times: int) -> float:
        before = self._cluster.cpu_seconds()
        for _ in range(times):
            self.send(batch)
        return self._cluster.cpu_seconds() - before
