"""The course of a run: the earlier release, the upgrade, rounds with one fault each, and the restore."""

import random
from collections import Counter
from collections.abc import Iterator
from contextlib import nullcontext
from pathlib import Path

from alerts import TREND, Alerts
from faults import DOWN, RECURRING, ROLLING_RESTART, Fault
from lab import MB, Lab, run
from load import SCARCITY, Load, create_topics
from plan import BACKUP_SECONDS, EXPECTED_SHARE
from rounds import verified
from secured import RECOVERY_SECONDS, SecuredNodes
from story import Story, clock
from watch import Watch
from write_waits import REFILL

# A round has this many seconds without a fault, before and after it. A stall shows only in that time.
CALM_BEFORE, CALM_AFTER = (20, 60), 70
PROGRESS_SECONDS = 30
# A round with a rolling restart may take this long.
RESTART_SECONDS = 400
# In less time, the written bytes depend on which phases and faults happened to meet.
VOLUME_SECONDS = 1200


class Course:
    def __init__(self, lab: Lab, story: Story, first_binary: Path) -> None:
        self._lab = lab
        self._story = story
        self._chance = random.Random(story.plan.seed)
        story.result(f"{run(lab.binary, '--version')}, from {run(first_binary, '--version')}, with the seed {story.plan.seed}.")
        self._nodes = SecuredNodes(lab, story.plan, first_binary)
        self._watch = Watch(self._nodes, story)
        self._alerts = Alerts(lab, story, self._nodes.all)
        # After a third of the run, one node is no longer restarted, so that a leak can show.
        self._lasting = self._chance.choice(self._nodes.all)
        self._lasting_since = story.plan.seconds / 3

    def run(self) -> None:
        self._lab.thread(self._keep_watch)
        with self._story.during("start", True, DOWN | {TREND}):
            self._start_all()
            create_topics(self._nodes)
            load = Load(self._lab, self._story, self._nodes)
        self._lab.thread(lambda: self._show_progress(load))
        self._upgrade()
        self._rounds(load)
        self._watch.judge_growth(self._lasting, self._lasting_since)
        load.finish()
        self._restore(load)
        explained = ", ".join(sorted(self._alerts.explained)) or "none"
        self._story.result(f"With a cause: {self._watch.explained_errors} errors in the logs, and these alerts: {explained}.")

    def _keep_watch(self) -> None:
        while True:
            self._watch.look()
            self._alerts.judge()
            self._lab.pause(1)

    def _show_progress(self, load: Load) -> None:
        while True:
            self._lab.pause(PROGRESS_SECONDS)
            rate, p99 = load.last_sample.get("written", 0) / MB, load.last_sample.get("p99", 0)
            figures = f"{rate:.1f} MB/s, p99 {p99:.0f} ms, {load.written_bytes / 1e9:.1f} GB so far, {len(self._story.failures)} failures"
            self._story.say(f"of {clock(self._story.plan.seconds)}, {load.phase.name} load: {figures}")

    def _start_all(self) -> None:
        for node in self._nodes.all:
            self._nodes.start_node(node)
        self._nodes.wait_until_in_sync()

    def _upgrade(self) -> None:
        with verified(self._nodes, self._story, 0):
            self._lab.pause(CALM_BEFORE[0])
            self._cause(ROLLING_RESTART._replace(name="upgrade"))
            self._nodes.change("cluster", "upgrade", "finish", "--yes")

    def _faults(self) -> Iterator[Fault]:
        """Each kind comes once before any comes again. The rolling restart comes first, because it can't spare a node."""
        yield ROLLING_RESTART
        while True:
            for fault in self._chance.sample(RECURRING, len(RECURRING)):
                if fault is not ROLLING_RESTART or self._story.now() + RESTART_SECONDS < self._lasting_since:
                    yield fault

    def _rounds(self, load: Load) -> None:
        story, counts = self._story, Counter[str]()
        began, bytes_before = story.now(), load.written_bytes
        self._lab.thread(load.vary)
        for number, fault in enumerate(self._faults(), 1):
            with verified(self._nodes, story, number):
                self._lab.pause(self._chance.uniform(*CALM_BEFORE))
                self._cause(fault)
                self._lab.pause(CALM_AFTER)
            counts[fault.name.partition(" of node")[0]] += 1
            if story.now() >= story.plan.seconds:
                break
        story.result(f"Faults and tasks: {', '.join(f'{name} ({count})' for name, count in counts.items())}.")
        written, expected = load.written_bytes - bytes_before, EXPECTED_SHARE * story.plan.steady_rate * (story.now() - began)
        figures = f"{written / 1e9:.1f} GB in {clock(story.now() - began)}, of at least {expected / 1e9:.1f} GB"
        if story.now() - began < VOLUME_SECONDS:
            story.result(f"Written after the upgrade: {written / 1e9:.1f} GB, which isn't judged in so short a run.")
        elif written < expected:
            story.fail(f"too little has passed through the cluster: {figures}")
        else:
            story.result(f"Written after the upgrade: {figures}.")

    def _cause(self, fault: Fault) -> None:
        story, nodes = self._story, self._nodes
        victim = self._chance.choice([node for node in nodes.all if not (fault.restarts_victim and node is self._lasting)])
        name, began = fault.name.format(victim.id), story.now()
        story.say(name)
        with story.during(name, fault.disturbs, fault.alerts):
            fault.cause(nodes, story, victim)
            with story.during(REFILL, False, frozenset()) if fault.empties_disk else nullcontext():
                nodes.wait_until_in_sync()
        story.say(f"recovered, {story.now() - began:.0f} s after the {name} began")
        if fault.cause is ROLLING_RESTART.cause:
            self._lasting_since = max(self._lasting_since, story.now())

    def _restore(self, load: Load) -> None:
        """Follows docs/guide/restore.md. The clients have stopped, so the restored cluster must have everything."""
        story, nodes = self._story, self._nodes
        nodes.patience = 660
        nodes.change("bucket", "point", "--wait=10m")
        size = sum(file.stat().st_size for file in nodes.bucket.rglob("*") if file.is_file())
        if story.plan.seconds >= BACKUP_SECONDS and size > story.plan.backup_bytes():
            story.fail(f"the bucket has grown to {size / 1e9:.1f} GB, although its cleanup should keep it smaller")
        began = story.now()
        story.say("loss of all disks, and restore")
        with story.during("restore", True, DOWN | {"KlammOfflinePartitions", "KlammUnderMinIsr", "KlammUncleanElection", TREND}):
            for node in nodes.all:
                nodes.kill_node(node)
            for node in nodes.all:
                nodes.empty_disk(node)
            self._start_all()
            self._lab.wait_for("the restored cluster to be healthy", lambda: nodes.describe().is_ok, RECOVERY_SECONDS, every=5)
            story.result(f"The restore took {story.now() - began:.0f} s, from a bucket of {size / 1e9:.1f} GB.")
        with story.during("replay", False, SCARCITY):
            load.audit()
        if "no schema id" not in nodes.klamm("produce", "soak-queue", stdin="text").text:
            story.fail("the restored topic soak-queue doesn't refuse a record without a schema")
