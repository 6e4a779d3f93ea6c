"""Many clients with one connection and one thread each."""

import random
import threading
from collections.abc import Callable
from functools import partial

from lab import Lab
from wire import Address, Connection

HEAVY_CLIENTS = ("heavy-a", "heavy-b", "heavy-c")


class Client:
    def __init__(self, name: str, stopped: threading.Event) -> None:
        self.name = name
        self.stopped = stopped
        self.connection: Connection | None = None
        # What has succeeded, in the load's own unit.
        self.done = 0
        self.failures = 0

    def connect(self, address: Address, timeout: float | None = None, source: str = "") -> Connection:
        self.connection = Connection(address, self.name, timeout, source)
        return self.connection


class Crowd:
    def __init__(self, lab: Lab) -> None:
        self._lab = lab
        self._stopped = threading.Event()
        self._threads: list[threading.Thread] = []
        self.clients: list[Client] = []
        lab.cleanup.callback(self._stopped.set)

    def add(self, count: int, work: Callable[[Client], None], within: float = 0) -> None:
        """The clients start evenly within so many seconds. Each repeats its work, and backs off after an error as Kafka's clients do."""
        for index in range(count):
            client = Client(HEAVY_CLIENTS[len(self.clients) % len(HEAVY_CLIENTS)], self._stopped)
            self.clients.append(client)
            self._threads.append(self._lab.thread(partial(self._repeat, work, client, within * index / count)))

    def _repeat(self, work: Callable[[Client], None], client: Client, delay: float) -> None:
        while not self._stopped.wait(delay):
            try:
                work(client)
                delay = 0
            except OSError:
                client.failures += not self._stopped.is_set()
                delay = random.uniform(0.1, 1)

    def done(self) -> int:
        return sum(client.done for client in self.clients)

    def failures(self) -> int:
        return sum(client.failures for client in self.clients)

    def stop(self) -> None:
        def have_ended() -> bool:
            for client in self.clients:
                if client.connection:
                    client.connection.interrupt()
            return not any(thread.is_alive() for thread in self._threads)

        self._stopped.set()
        self._lab.wait_for("the load to end", have_ended)
