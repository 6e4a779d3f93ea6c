"""Measures what the nodes' processes spend on a step, and sets the limits of its growth."""

import statistics
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from typing import NamedTuple

from growth.cluster import Cluster

COLUMNS = CPU, READ, MEMORY, TIME = "CPU, ms", "read, kB", "peak memory, MB", "time, ms"
ROUNDS = 5
# Nodes are idle if they use less than this share of a core.
IDLE_SHARE, IDLE_SAMPLE_S, IDLE_SAMPLES_MAX = 0.05, 0.2, 25
BYSTANDER_PAUSE_S = 0.02


class Limit(NamedTuple):
    factor: float
    # A lower figure at the usual size counts as this one, because timers and the allocator alone can cause as much.
    noise_floor: float


TOTAL = {CPU: Limit(15, 50), READ: Limit(15, 1_000), MEMORY: Limit(15, 8)}
REQUEST = {CPU: Limit(2, 0.1), READ: Limit(2, 16), MEMORY: Limit(2, 8)}


class Step(NamedTuple):
    name: str
    figures: dict[str, float]
    limits: dict[str, Limit]


class Meter:
    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self.steps: list[Step] = []

    @contextmanager
    def total(self, name: str, postponed_s: float = 0) -> Iterator[None]:
        """Work that may grow with the size. The nodes may begin a part of it up to `postponed_s` after the block."""
        self._wait_until_idle()
        before = self._begin()
        yield
        self._end_total(name, before, TOTAL, postponed_s)

    def start(self, name: str, until: Callable[[], object], limits: dict[str, Limit] = TOTAL) -> None:
        """Starts the stopped nodes, and measures the new processes until the condition holds."""
        before = {CPU: 0, READ: 0, TIME: time.monotonic() * 1e3}
        self._cluster.start_again()
        self._cluster.wait_until(until)
        self._end_total(name, before, limits)

    def start_after_kill(self, until: Callable[[], object]) -> None:
        self._cluster.kill()
        self.start("start after a kill", until)

    def request(self, name: str, action: Callable[[], object], times: int = 100) -> None:
        """Work that must not grow with the size. The median of the rounds leaves out what the nodes do in the background."""
        rounds = []
        for _ in range(ROUNDS):
            before = self._begin()
            for _ in range(times):
                action()
            after = self._reading()
            spent = {column: (after[column] - before[column]) / times for column in (CPU, READ, TIME)}
            rounds.append(spent | {MEMORY: max(0, after[MEMORY] - before[MEMORY])})
        self.steps.append(Step(f"one {name}", {column: statistics.median(it[column] for it in rounds) for column in COLUMNS}, REQUEST))

    @contextmanager
    def longest_wait(self, name: str, action: Callable[[], object], noise_floor_ms: float) -> Iterator[None]:
        """Repeats another client's action during the block. A wait includes its retries. Use it inside `total`, not around it."""
        ended = threading.Event()

        def repeat() -> float:
            longest = 0.0
            while True:
                began = time.monotonic()
                self._cluster.retry(action)
                longest = max(longest, time.monotonic() - began)
                if ended.wait(BYSTANDER_PAUSE_S):
                    return longest

        with ThreadPoolExecutor(1) as thread:
            waited = thread.submit(repeat)
            try:
                yield
            finally:
                ended.set()
        self.steps.append(Step(f"longest wait of {name}", {TIME: waited.result() * 1e3}, {TIME: Limit(2, noise_floor_ms)}))

    def note_time(self, name: str, milliseconds: float) -> None:
        self.steps.append(Step(name, {TIME: milliseconds}, {}))

    def _end_total(self, name: str, before: dict[str, float], limits: dict[str, Limit], postponed_s: float = 0) -> None:
        ended = self._reading()[TIME]
        # Work that the nodes postpone, such as syncs, is part of the cost.
        time.sleep(postponed_s)
        self._wait_until_idle()
        after = self._reading() | {TIME: ended}
        self.steps.append(Step(name, after | {column: after[column] - before[column] for column in (CPU, READ, TIME)}, limits))

    def _begin(self) -> dict[str, float]:
        for node in self._cluster.nodes:
            node.reset_peak()
        return self._reading()

    def _reading(self) -> dict[str, float]:
        nodes = self._cluster.nodes
        return {
            CPU: sum(node.cpu_seconds() for node in nodes) * 1e3,
            READ: sum(node.read_bytes() for node in nodes) / 1e3,
            MEMORY: max(node.peak_mb() for node in nodes),
            TIME: time.monotonic() * 1e3,
        }

    def _wait_until_idle(self) -> None:
        for _ in range(IDLE_SAMPLES_MAX):
            before = self._reading()[CPU]
            time.sleep(IDLE_SAMPLE_S)
            if self._reading()[CPU] - before < IDLE_SHARE * IDLE_SAMPLE_S * 1e3:
                return
