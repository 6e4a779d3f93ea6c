"""Kafka's framing and primitive types. A thousand clients of a library would need more CPU than the nodes have."""

import socket
import struct
from collections.abc import Iterable
from contextlib import suppress
from typing import NamedTuple


class Address(NamedTuple):
    host: str
    port: int

    def __str__(self) -> str:
        return f"{self.host}:{self.port}"


class Request(NamedTuple):
    api: int
    version: int
    body: bytes


class Refused(OSError):
    def __init__(self, code: int) -> None:
        super().__init__(f"error code {code}")
        self.code = code


def int32(number: int) -> bytes:
    return struct.pack(">i", number)


def string(text: str) -> bytes:
    return struct.pack(">h", len(text)) + text.encode()


def sized(content: bytes) -> bytes:
    return int32(len(content)) + content


def array(elements: Iterable[bytes]) -> bytes:
    listed = list(elements)
    return int32(len(listed)) + b"".join(listed)


class Reader:
    def __init__(self, content: bytes | bytearray | memoryview) -> None:
        self.rest = memoryview(content)

    def take(self, count: int) -> memoryview:
        if count > len(self.rest):
            raise ValueError("the response is too short")
        taken, self.rest = self.rest[:count], self.rest[count:]
        return taken

    def integer(self, size: int) -> int:
        return int.from_bytes(self.take(size), "big", signed=True)

    def string(self) -> str:
        return str(self.take(max(0, self.integer(2))), "utf-8")

    def sized(self) -> memoryview:
        return self.take(max(0, self.integer(4)))

    def array(self) -> range:
        return range(self.integer(4))

    def check_error_code(self) -> None:
        if code := self.integer(2):
            raise Refused(code)


class Connection:
    def __init__(self, address: Address, client: str, timeout: float | None = 30, source: str = "") -> None:
        self._client = string(client)
        self.socket = socket.create_connection(address, timeout, (source, 0) if source else None)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        # Closing drops what isn't sent yet, so that a load ends at once.
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))

    def __enter__(self) -> Connection:
        return self

    def __exit__(self, *_: object) -> None:
        self.socket.close()

    def interrupt(self) -> None:
        """Wakes the thread that uses the connection, with an error."""
        with suppress(OSError):
            socket.socket.shutdown(self.socket, socket.SHUT_RDWR)

    def send(self, *requests: Request) -> None:
        self.socket.sendall(b"".join(sized(struct.pack(">hhi", it.api, it.version, 0) + self._client + it.body) for it in requests))

    def receive(self) -> Reader:
        response = Reader(self._read(int.from_bytes(self._read(4), "big")))
        response.take(4)  # correlation id
        return response

    def ask(self, request: Request) -> Reader:
        self.send(request)
        return self.receive()

    def _read(self, count: int) -> bytearray:
        content = bytearray(count)
        missing = memoryview(content)
        while missing:
            received = self.socket.recv_into(missing)
            if not received:
                raise ConnectionError("the connection was closed")
            missing = missing[received:]
        return content
