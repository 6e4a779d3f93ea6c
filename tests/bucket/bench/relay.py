"""A relay on the loopback address that makes the test's S3 server slow or silent."""

import contextlib
import socket
import threading
import time


class Relay:
    def __init__(self, store_port: int) -> None:
        self.delay = 0.0  # Seconds that each GET waits.
        self.is_dead = False  # Requests are accepted, and never answered.
        self.rate = 0.0  # Bytes a second that all connections share. 0 is no limit.
        self._free_at, self._lock = 0.0, threading.Lock()
        self._store = ("127.0.0.1", store_port)
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.port = self._listener.getsockname()[1]
        threading.Thread(target=self._accept, daemon=True).start()

    def _accept(self) -> None:
        while True:
            client, _ = self._listener.accept()
            store = socket.create_connection(self._store)
            for ends in (client, store), (store, client):
                threading.Thread(target=self._copy, args=ends, daemon=True).start()

    def _wait_for_link(self, size: int) -> None:
        if rate := self.rate:
            with self._lock:
                now = time.monotonic()
                self._free_at = end = max(self._free_at, now) + size / rate
            time.sleep(end - now)

    def _copy(self, source: socket.socket, target: socket.socket) -> None:
        buffer = memoryview(bytearray(1 << 20))
        with contextlib.suppress(OSError):
            target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while size := source.recv_into(buffer, 16384 if self.rate else 0):
                self._wait_for_link(size)
                if bytes(buffer[:5]) == b"GET /":
                    time.sleep(self.delay)
                if not self.is_dead:
                    target.sendall(buffer[:size])
        with contextlib.suppress(OSError):
            target.shutdown(socket.SHUT_RDWR)
