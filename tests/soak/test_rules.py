"""Tests the rules that judge a run, without a cluster."""

import io
import unittest
from collections.abc import Callable
from contextlib import redirect_stdout

from plan import Plan
from report import page
from series import POINTS_MAX, Series, keeps_growing
from story import Story

DAY = 86_400


def grows(value_at: Callable[[int], float]) -> bool:
    """A day of samples, with a peak of load in every tenth minute."""
    series = Series()
    for time in range(0, DAY, 10):
        series.add(time, value_at(time) + (200 if time % 600 < 60 else 0))
    assert len(series.points) <= POINTS_MAX
    return keeps_growing(series.floors(0, DAY, 4), slack=24)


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

    def test_the_report_shows_a_log_line_as_text(self) -> None:
        story = Story(Plan(60, 1, 1, 1))
        story.measure("memory", "node 1", 30)
        with redirect_stdout(io.StringIO()):
            story.fail("<script>")
        self.assertIn("&lt;script&gt;", page(story))
        self.assertIn("Soak test: failed", page(story))
