"""Tests the rules that judge a run, without a cluster."""

import io
import unittest
from collections.abc import Callable
from contextlib import redirect_stdout

from plan import Plan
from report import page
from series import POINTS_MAX, Series, keeps_growing
from story import Story
from write_waits import BACKLOG_SECONDS, REFILL, WriteWaits

DAY = 86_400


def grows(value_at: Callable[[int], float]) -> bool:
    """A day of samples, with a peak of load in every tenth minute."""
    series = Series()
    for time in range(0, DAY, 10):
        series.add(time, value_at(time) + (200 if time % 600 < 60 else 0))
    assert len(series.points) <= POINTS_MAX
    return keeps_growing(series.floors(0, DAY, 4), slack=24)


class TimedStory(Story):
    """Its clock moves only when a test says so."""

    time = 0.0

    def now(self) -> float:
        return self.time


def with_waits(spans: list[str], disk_share: float, waits: list[float]) -> Story:
    """A run with a kill and these spans, and with one of the waits in each second."""
    story = TimedStory(Plan(60, 1, 1, 1))
    story.begin("kill of node 1", True, frozenset())
    for name in spans:
        story.begin(name, False, frozenset())
    judge = WriteWaits(story)
    with redirect_stdout(io.StringIO()):
        for wait in waits:
            judge.add(wait, "steady", disk_share)
            story.time += 1
    return story


class Rules(unittest.TestCase):
    def test_a_leak_is_growth_although_peaks_are_far_higher(self) -> None:
        self.assertTrue(grows(lambda time: 100 + 40 * time / DAY))
        self.assertTrue(keeps_growing([100, 150, 152, 260], slack=24))
        self.assertTrue(keeps_growing([1300, 1335, 1370, 1405], slack=50))

    def test_a_level_use_a_single_step_and_a_small_rise_are_no_growth(self) -> None:
        self.assertFalse(grows(lambda _: 100))
        self.assertFalse(grows(lambda time: 100 if time < DAY / 2 else 300))
        self.assertFalse(keeps_growing([100, 150, 200, 200], slack=24))
        self.assertFalse(grows(lambda time: 10 + 20 * time / DAY))

    def test_what_was_freed_again_is_no_growth(self) -> None:
        self.assertFalse(keeps_growing([91, 133, 74, 140], slack=24))
        self.assertTrue(keeps_growing([91, 150, 120, 160], slack=24))

    def test_only_a_fault_excuses_a_stall_and_only_its_own_alerts(self) -> None:
        story = Story(Plan(60, 1, 1, 1))
        with story.during("peak", False, frozenset({"scarce"})):
            self.assertGreater(story.since_fault(), 0)
            with story.during("kill", True, frozenset({"down"})):
                self.assertEqual([story.since_fault(), story.since_cause_of("down"), story.since_cause_of("scarce")], [0, 0, 0])
                self.assertGreater(story.since_cause_of("full"), DAY)
            self.assertGreater(story.since_cause_of("down"), 0)

    def test_a_long_wait_fails_a_refill_while_the_load_is_below_half_of_the_disk(self) -> None:
        backlog = [9.0] * BACKLOG_SECONDS
        self.assertEqual(len(with_waits([REFILL], 0.4, [*backlog, 2.1, 3.0]).failures), 1)
        self.assertFalse(with_waits([REFILL], 0.4, [*backlog, 2.0]).failures)
        for spans, disk_share in (([REFILL], 0.5), ([REFILL, "replay"], 0.4), ([], 0.4)):
            self.assertFalse(with_waits(spans, disk_share, [*backlog, 9.0]).failures)

    def test_the_report_shows_the_longest_wait_of_each_phase(self) -> None:
        self.assertIn("<th>steady<tr><td>refill<td>1.5 s", page(with_waits([REFILL], 0.4, [0.2, 1.5, 0.3])))
        self.assertIn("<tr><td>kill<td>7.0 s", page(with_waits([], 0.4, [7.0])))

    def test_the_report_shows_a_log_line_as_text(self) -> None:
        story = Story(Plan(60, 1, 1, 1))
        story.measure("memory", "node 1", 30)
        with redirect_stdout(io.StringIO()):
            story.fail("<script>")
        self.assertIn("&lt;script&gt;", page(story))
        self.assertIn("Soak test: failed", page(story))
