"""What has happened in a run: its faults, measurements and failures. Threads add to it, and the report reads it."""

import math
import threading
from collections import defaultdict, deque
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from datetime import timedelta
from time import monotonic
from typing import NamedTuple

from plan import Plan
from series import Series

# Enough for the report of a month.
SPANS_MAX = 30_000
FAILURES_MAX = 50


@dataclass
class Span:
    """A fault until the cluster has recovered from it, or a task or a peak of load, which excuse no stall and no error."""

    name: str
    is_fault: bool
    # The alerts that it explains.
    alerts: frozenset[str]
    begin: float
    end: float = math.inf


class Remark(NamedTuple):
    time: float
    text: str


class Curve(NamedTuple):
    chart: str
    name: str


class Period(NamedTuple):
    """What happened to the cluster, and the phase of the load."""

    event: str
    phase: str


def clock(seconds: float) -> str:
    return str(timedelta(seconds=round(seconds)))


def show(text: str) -> None:
    """A closed terminal or pipe must not prevent the report and the cleanup."""
    with suppress(OSError):
        print(text)


class Story:
    def __init__(self, plan: Plan) -> None:
        self.plan = plan
        self.spans: deque[Span] = deque(maxlen=SPANS_MAX)
        self.curves: defaultdict[Curve, Series] = defaultdict(Series)
        self.failures: list[Remark] = []
        self.results: list[str] = []
        self.longest_waits: dict[Period, float] = {}
        # Each partition that had a record to write at this time has since acknowledged one.
        self.written_at = 0.0
        # The end of the last time in which no majority ran. A stall counts from here.
        self.serving_since = 0.0
        self.ended_at = math.inf
        self._began = monotonic()
        self._lock = threading.Lock()

    def now(self) -> float:
        return min(monotonic() - self._began, self.ended_at)

    def end(self) -> None:
        """Nothing counts from here on, so the cleanup can kill what it likes."""
        with self._lock:
            self.ended_at = self.now()

    def say(self, text: str) -> None:
        show(f"{clock(self.now())} {text}")

    def result(self, text: str) -> None:
        self.results.append(text)
        self.say(text)

    def fail(self, text: str) -> None:
        with self._lock:
            if math.isinf(self.ended_at) and len(self.failures) < FAILURES_MAX:
                self.failures.append(Remark(self.now(), text))
                show(f"FAIL {clock(self.now())} {text}")

    def measure(self, chart: str, name: str, value: float) -> None:
        with self._lock:
            if math.isinf(self.ended_at):
                self.curves[Curve(chart, name)].add(self.now(), value)

    def begin(self, name: str, is_fault: bool, alerts: frozenset[str]) -> Span:
        span = Span(name, is_fault, alerts, self.now())
        with self._lock:
            if math.isinf(self.ended_at):
                self.spans.append(span)
        return span

    @contextmanager
    def during(self, name: str, is_fault: bool, alerts: frozenset[str]) -> Iterator[None]:
        span = self.begin(name, is_fault, alerts)
        yield
        span.end = self.now()

    def open_spans(self) -> list[Span]:
        with self._lock:
            return [span for span in self.spans if math.isinf(span.end)]

    def since_fault(self) -> float:
        """The seconds since the cluster has recovered from the last fault, or 0 during one."""
        with self._lock:
            last = next((span for span in reversed(self.spans) if span.is_fault), None)
        return max(0, self.now() - (last.end if last else 0))

    def since_cause_of(self, alert: str) -> float:
        """Like `since_fault`, for the spans that explain this alert."""
        with self._lock:
            ends = [span.end for span in self.spans if alert in span.alerts]
        return max(0, self.now() - max(ends, default=-math.inf))
