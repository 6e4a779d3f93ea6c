"""Tests the rules that judge a run, without a cluster."""

import io
import random
import unittest
from collections.abc import Callable
from contextlib import redirect_stdout
from dataclasses import replace
from itertools import islice
from typing import Any

from erasures import OLD_POINTS, unfinished
from faults import POWER_CUT, RECURRING, ROLLING_RESTART, schedule
from kdc import TICKET_SECONDS, has_renewed
from people import BURST, COHORT_RECORDS, COMPACTED, KEPT_RECORDS, ORDINARY, PARTITIONS, Reading, Record, customer_of, key_of, value_of
from plan import Plan
from report import page
from series import POINTS_MAX, Series, keeps_growing
from story import Story
from trail_rules import REPORT_SECONDS, RESTORED, Deeds, Denial, End, Trail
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

    def test_power_cuts_come_early_and_then_leave_a_node_running(self) -> None:
        late = list(islice(schedule(random.Random(1), lambda: False), 50))
        self.assertEqual(late[:2], [POWER_CUT, ROLLING_RESTART])
        self.assertEqual(set(late[2:]), set(RECURRING) - {ROLLING_RESTART})
        self.assertEqual(list(islice(schedule(random.Random(1), lambda: True), 14)).count(POWER_CUT), 7)

    def test_kerberos_clients_must_go_on_using_new_tickets(self) -> None:
        self.assertFalse(has_renewed(1, 2 * TICKET_SECONDS))
        self.assertTrue(has_renewed(2, 2 * TICKET_SECONDS))
        self.assertFalse(has_renewed(10, 45 * TICKET_SECONDS))


def record_of(number: int) -> Record:
    return Record(number % PARTITIONS, number // PARTITIONS, key_of(customer_of(number)).encode(), value_of(number).encode())


COHORTS = [record_of(number) for number in range(2 * COHORT_RECORDS)]


def read(topic: str, records: list[Record], erased: set[int], written: int = len(COHORTS)) -> str:
    """The first problem of a pass."""
    reading = Reading(topic, [written + index for index in range(PARTITIONS)], erased)
    return next(filter(None, map(reading.take, records)), "") or ("" if reading.is_complete() else "incomplete")


class Erasure(unittest.TestCase):
    def test_exactly_the_erased_customers_are_missing(self) -> None:
        others = [record for record in COHORTS if record.key != b"customer-3"]
        self.assertEqual(read(ORDINARY, others, {3}), "")
        self.assertIn("gets the erased value secret-of-3:3", read(ORDINARY, COHORTS, {3}))
        self.assertIn("record 3, which nobody has erased, is missing", read(ORDINARY, others, set()))
        self.assertEqual(read(ORDINARY, COHORTS[:-1], set()), "incomplete")

    def test_a_repeated_moved_or_changed_record_fails(self) -> None:
        self.assertIn("repeats", read(COMPACTED, [*COHORTS, COHORTS[5]], set()))
        for changed in (COHORTS[0]._replace(offset=1), COHORTS[0]._replace(partition=1), COHORTS[0]._replace(value=None)):
            self.assertIn("wrong record", read(ORDINARY, [changed], set()))

    def test_compaction_keeps_the_last_value_and_only_an_erasure_writes_tombstones(self) -> None:
        last = COHORTS[COHORT_RECORDS - BURST :]
        self.assertEqual(read(COMPACTED, last, set()), "")
        self.assertIn("is missing", read(ORDINARY, last, set()))
        self.assertIn("is missing", read(COMPACTED, last[1:], set()))
        tombstone = Record(0, 999, b"customer-99", None)
        self.assertEqual(read(COMPACTED, [tombstone, *last], {99}), "")
        self.assertIn("wrong record", read(COMPACTED, [tombstone, *last], {98}))

    def test_retention_may_take_only_old_records(self) -> None:
        self.assertEqual(read(ORDINARY, COHORTS[BURST:], set(), KEPT_RECORDS + BURST), "incomplete")
        self.assertIn("is missing", read(ORDINARY, COHORTS[2 * BURST :], set(), KEPT_RECORDS + BURST))

    def test_only_old_restore_points_may_outlast_an_erasure(self) -> None:
        def place(name: str, state: str = "erased", brokers: int = 3) -> dict[str, Any]:
            return {"place": name, "state": state, "brokers": list(range(brokers)), "details": []}

        done = [place(OLD_POINTS, "expiring"), place("replicas"), place("journal")]
        self.assertFalse(unfinished({"places": done}, [0, 1, 2]))
        for places in ([*done, place("backup", "pending")], [*done[:2], place("journal", brokers=2)], done[:1]):
            self.assertTrue(unfinished({"places": places}, [0, 1, 2]))


def entry(kind: str, **fields: object) -> dict[str, Any]:
    return {"metadata": {"event_code": kind}, "count": 1, "message": ""} | fields


ACL = entry("change", api={"operation": "CreateAcls"}, resources=[{"name": "granted-1"}])
ERASE = entry("change", api={"operation": "Erase"}, message="requested an erasure: 8 key(s) of topic t, request 4")
DENIED = entry("denial", resources=[{"name": "denied-1"}])
GAP = entry("gap", message="node 2 ended without a last report", start_time=90_000, time=500_000)
DEEDS = Deeds({"granted-1"}, [Denial("denied-1", 2, 100, 101)], [4])


def problems(records: list[dict[str, Any]], deeds: Deeds = DEEDS, acls: frozenset[str] = frozenset(DEEDS.acls)) -> str:
    numbered = [record | {"metadata": {"sequence": at} | record["metadata"]} for at, record in enumerate(records)]
    return "; ".join(Trail(numbered, acls, deeds).problems())


class AuditTrail(unittest.TestCase):
    def test_each_change_and_denial_has_one_record(self) -> None:
        whole = [ACL, ERASE, DENIED]
        self.assertEqual(problems(whole), "")
        for record in whole:
            self.assertTrue(problems([*whole, record]))
            self.assertTrue(problems([it for it in whole if it is not record]))
        self.assertIn("2 times", problems([ACL, ERASE, DENIED | {"count": 2}]))
        self.assertIn("sequence 0 follows 2", problems([*whole, entry("read", metadata={"event_code": "read", "sequence": 0})]))

    def test_a_change_without_an_answer_has_a_record_exactly_if_it_took_effect(self) -> None:
        unanswered, both = ACL | {"resources": [{"name": "granted-2"}]}, frozenset({"granted-1", "granted-2"})
        self.assertEqual(problems([ACL, unanswered, ERASE, DENIED], acls=both), "")
        self.assertIn("exists, and has 0", problems([ACL, ERASE, DENIED], acls=both))
        self.assertIn("never created", problems([ACL, unanswered, ERASE, DENIED]))
        self.assertIn("is lost", problems([ERASE, DENIED], acls=frozenset()))

    def test_only_the_end_of_its_node_soon_afterwards_with_a_gap_excuses_a_denial(self) -> None:
        def ended(node: int, time: float) -> Deeds:
            return replace(DEEDS, ends=[End(node, time, is_clean=True)])

        self.assertEqual(problems([ACL, ERASE, GAP], ended(2, 102)), "")
        for deeds in (ended(1, 102), ended(2, 99), ended(2, 102 + REPORT_SECONDS)):
            self.assertIn("has no record", problems([ACL, ERASE, GAP], deeds))
        self.assertIn("has no record", problems([ACL, ERASE], ended(2, 102)))

    def test_each_crash_and_restore_has_a_gap_and_nothing_else_has(self) -> None:
        whole, crashed = [ACL, ERASE, DENIED], replace(DEEDS, ends=[End(2, 200, is_clean=False)])
        self.assertEqual(problems([*whole, GAP], crashed), "")
        self.assertIn("no gap tells of the crash", problems(whole, crashed))
        self.assertEqual(problems([*whole, entry("gap", message=RESTORED)], replace(DEEDS, restores=1)), "")
        self.assertIn("0 gaps tell of a restore", problems(whole, replace(DEEDS, restores=1)))
        self.assertIn("has lost", problems([*whole, entry("gap", message="__klamm_audit has lost the records after sequence 3")]))
