"""The longest wait of a write in each phase, and its limit during a refill."""

import math

from story import Period, Story

REFILL = "refill"
# docs/reference/slow-disks.md promises this while the clients' own load is below half of the disks' rate.
REFILL_WAIT_SECONDS = 2
REFILL_DISK_SHARE = 0.5
# Writes still wait this long for the backlog of a higher load, or of the kill before the refill.
BACKLOG_SECONDS = 20


class WriteWaits:
    def __init__(self, story: Story) -> None:
        self._story = story
        self._judged_from = math.inf
        self._is_too_long = False

    def add(self, seconds: float, phase: str, disk_share: float) -> None:
        """Takes the longest wait of the last second. The clients have used that share of the disks' rate."""
        story, spans = self._story, self._story.open_spans()
        is_refill = any(span.name == REFILL for span in spans)
        fault = next((span.name.partition(" of node")[0] for span in spans if span.is_fault), "no fault")
        period = Period(REFILL if is_refill else fault, phase)
        story.longest_waits[period] = max(seconds, story.longest_waits.get(period, 0))
        if is_refill and disk_share < REFILL_DISK_SHARE and all(span.name != "replay" for span in spans):
            self._judged_from = min(self._judged_from, story.now() + BACKLOG_SECONDS)
        else:
            self._judged_from = math.inf
        is_too_long = story.now() >= self._judged_from and seconds > REFILL_WAIT_SECONDS
        if is_too_long and not self._is_too_long:
            story.fail(f"a write has waited {seconds:.1f} s during a refill, with {phase} load. The limit is {REFILL_WAIT_SECONDS} s.")
        self._is_too_long = is_too_long
