"""The course of a run: the earlier release, the upgrade, rounds with one fault each, and the restore."""

import random
from collections import Counter
from contextlib import nullcontext
from pathlib import Path

from alerts import TREND, Alerts
from audit import Audit
from erasures import Erasures
from faults import ALL_DOWN, DOWN, POWER_CUT, ROLLING_RESTART, Fault, schedule
from lab import MB, Lab, run
from load import SCARCITY, Load, create_topics
from plan import BACKUP_SECONDS, EXPECTED_SHARE
from rounds import verified
from secured import KERBEROS_USER, RECOVERY_SECONDS, SecuredNodes
from story import Story, clock
from watch import Watch
from write_waits import REFILL

# A round has this many seconds without a fault, before and after it. A stall shows only in that time.
CALM_BEFORE, CALM_AFTER = (20, 60), 70
PROGRESS_SECONDS = 30
# A round that restarts all nodes may take this long.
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
        # After a third of the run, one node is no longer restarted until the last power cut, so that a leak can show.
        self._lasting = self._chance.choice(self._nodes.all)
        self._lasting_since = story.plan.seconds / 3

    def run(self) -> None:
        self._lab.thread(self._keep_watch)
        with self._story.during("start", True, DOWN | {TREND}):
            self._start_all()
            create_topics(self._nodes)
            load = Load(self._lab, self._story, self._nodes)
            erasures = Erasures(self._nodes, self._story)
        self._lab.thread(lambda: self._show_progress(load))
        self._upgrade()
        audit, upgraded_at = Audit(self._nodes, self._story, erasures.requests), self._story.now()
        load.start_kerberos(self._nodes.client_file(KERBEROS_USER))
        self._rounds(load, erasures)
        self._nodes.kdc.judge(self._story, self._story.now() - upgraded_at)
        load.finish()
        erasures.finish()
        audit.finish()
        self._restore(load)
        with self._story.during("search of the restored files", False, SCARCITY):
            erasures.judge_restored()
        audit.judge_restored()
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
        groups = self._nodes.report("cluster", "describe")["survives"]
        if not groups or not all(group["lostDisk"] and group["powerCut"] for group in groups):
            self._story.fail(f"after the upgrade, the defaults don't protect every topic from a lost disk and a power cut: {groups}")

    def _rounds(self, load: Load, erasures: Erasures) -> None:
        story, counts = self._story, Counter[str]()
        began, bytes_before = story.now(), load.written_bytes
        self._lab.thread(load.vary)

        def play(fault: Fault) -> None:
            counts[fault.name.partition(" of node")[0]] += 1
            self._round(counts.total(), fault, erasures)

        for fault in schedule(self._chance, lambda: story.now() + RESTART_SECONDS < story.plan.seconds / 3):
            play(fault)
            if story.now() >= story.plan.seconds:
                break
        self._judge_volume(load.written_bytes - bytes_before, story.now() - began)
        self._watch.judge_growth(self._lasting, self._lasting_since)
        # It meets logs that have aged through the whole run.
        play(POWER_CUT)
        story.result(f"Faults and tasks: {', '.join(f'{name} ({count})' for name, count in counts.items())}.")

    def _round(self, number: int, fault: Fault, erasures: Erasures) -> None:
        with verified(self._nodes, self._story, number):
            self._lab.pause(self._chance.uniform(*CALM_BEFORE))
            with erasures.one() if fault.erases else nullcontext():
                self._cause(fault)
                calm_until = self._story.now() + CALM_AFTER
            erasures.read()
            self._lab.pause(calm_until - self._story.now())

    def _judge_volume(self, written: float, seconds: float) -> None:
        story = self._story
        expected = EXPECTED_SHARE * story.plan.steady_rate * seconds
        figures = f"{written / 1e9:.1f} GB in {clock(seconds)}, of at least {expected / 1e9:.1f} GB"
        if seconds < VOLUME_SECONDS:
            story.result(f"Written after the upgrade: {figures}. That isn't judged in so short a run.")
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
        if fault.cause in (ROLLING_RESTART.cause, POWER_CUT.cause):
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
        with story.during("restore", True, ALL_DOWN | {"KlammUncleanElection", TREND}):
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
