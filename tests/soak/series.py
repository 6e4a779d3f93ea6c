"""A measurement over time, in bounded memory, and the rule for "keeps growing"."""

from collections.abc import Sequence
from itertools import pairwise
from typing import NamedTuple

POINTS_MAX = 1024


class Point(NamedTuple):
    """The samples from `time` until the next point."""

    time: float
    lowest: float
    highest: float
    total: float
    samples: int

    def mean(self) -> float:
        return self.total / self.samples

    def merged(self, later: Point) -> Point:
        lowest, highest = min(self.lowest, later.lowest), max(self.highest, later.highest)
        return Point(self.time, lowest, highest, self.total + later.total, self.samples + later.samples)


class Series:
    """When it has too many points, each covers twice the time from then on."""

    def __init__(self) -> None:
        self.points: list[Point] = []
        self.seconds_per_point = 2.0

    def add(self, time: float, value: float) -> None:
        self._append(Point(time, value, value, value, 1))
        if len(self.points) > POINTS_MAX:
            self.seconds_per_point *= 2
            earlier, self.points = self.points, []
            for point in earlier:
                self._append(point)

    def _append(self, point: Point) -> None:
        point = point._replace(time=point.time - point.time % self.seconds_per_point)
        if self.points and self.points[-1].time == point.time:
            point = self.points.pop().merged(point)
        self.points.append(point)

    def floors(self, since: float, until: float, parts: int) -> list[float]:
        """The lowest value in each of so many equal parts of the time. Peaks of load don't change it, but a leak does."""
        edges = [since + (until - since) * part / parts for part in range(parts + 1)]
        inside = ([point.lowest for point in self.points if begin <= point.time < end] for begin, end in pairwise(edges))
        return [min(values) for values in inside if values]


def keeps_growing(floors: Sequence[float], slack: float) -> bool:
    """Whether the floors have risen by more than `slack`, in several steps and up to the end. One step is no growth."""
    # A leak is never freed, so at any time it was no larger than each later floor.
    kept = [min(floors[index:]) for index in range(len(floors))]
    rises = [later - earlier > slack / len(kept) for earlier, later in pairwise(kept)]
    return sum(rises) > 1 and rises[-1] and kept[-1] - kept[0] > slack
