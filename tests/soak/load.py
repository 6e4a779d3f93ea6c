"""The Java clients, and the phases of their load. clients/Soak.java describes the commands and the output."""

import random
import subprocess
import threading
from contextlib import nullcontext, suppress
from pathlib import Path
from typing import NamedTuple

from lab import MB, Aborted, Lab
from people import COMPACTED, ORDINARY, PARTITIONS
from secured import KERBEROS_USER, SecuredNodes
from story import Span, Story
from write_waits import REFILL, WriteWaits

SCHEMA = '{"type":"record","name":"Payment","fields":[{"name":"id","type":"long"}]}'
# The longest time without progress, in seconds, while there is no fault. Groups may wait for the session or the lock of a member.
WAITS_MAX = {"write": 20, "transaction": 20, "read": 60, "queue": 90}
# While two nodes run, they must go on.
FAULT_SECONDS_MAX = 60
# Java reports a failed transaction up to this long after the fault.
AFTERMATH_SECONDS = 60
SAMPLE_SECONDS = 1
# What a peak or a replay explains. A replay may outlast its phase.
SCARCITY = frozenset({"KlammResourceScarce"})


class Topic(NamedTuple):
    name: str
    partitions: int
    settings: list[str]


# `klamm verify` adds its own topics. The retention is twice the lag that clients/Stream.java allows.
STREAMS = [
    Topic("soak-hot", 20, [f"segment.bytes={16 * MB}", f"retention.bytes={64 * MB}"]),
    Topic("soak-cold", 400, [f"segment.bytes={MB}", f"retention.bytes={MB}"]),
    Topic("soak-kerberos", 4, [f"segment.bytes={MB}", f"retention.bytes={MB}"]),
]
TOPICS = [
    *STREAMS,
    Topic(ORDINARY, PARTITIONS, ["segment.ms=120000", f"retention.bytes={8 * MB}"]),
    Topic(COMPACTED, PARTITIONS, ["segment.ms=120000", "cleanup.policy=compact"]),
    Topic("soak-table", 40, ["cleanup.policy=compact", "segment.ms=120000"]),
    Topic("soak-queue", 16, ["retention.ms=1200000", "segment.ms=120000", "klamm.schema.value=content"]),
]


class Phase(NamedTuple):
    name: str
    seconds: int
    # As a multiple of the steady rate, which takes half of the disks' rate.
    rate: float


PHASES = [Phase("quiet", 30, 0.02), Phase("steady", 60, 1), Phase("peak", 30, 4), Phase("replay", 40, 1)]
LIGHT = Phase("light", 0, 0.02)
# It replaces the steady phase during a refill. The limit for waits applies only below half of the disks' rate.
REDUCED = Phase("reduced", 60, 0.8)


def create_topics(nodes: SecuredNodes) -> None:
    schema = nodes.lab.data / "payment.avsc"
    schema.write_text(SCHEMA)
    nodes.change("schema", "register", "soak-queue-value", str(schema))
    for topic in TOPICS:
        # Release 0.5 would give a topic one replica.
        shape = [f"--partitions={topic.partitions}", "--replication-factor=3"]
        nodes.change("topic", "create", topic.name, *shape, *(f"--config={it}" for it in topic.settings))
    nodes.change("config", "alter", "group", "soak-queue", "--config=share.auto.offset.reset=earliest")
    nodes.change("user", "create", "app", stdin=nodes.password)
    nodes.change("acl", "allow", "app", "--producer", "--consumer", "--topic=soak-*", "--group=soak-*", "--transactional-id=soak-*")
    nodes.change("acl", "allow", KERBEROS_USER, "--producer", "--consumer", "--topic=soak-kerberos", "--group=soak-kerberos")


class Load:
    def __init__(self, lab: Lab, story: Story, nodes: SecuredNodes) -> None:
        self._lab = lab
        self._story = story
        self._done: set[str] = set()
        self._stalled: set[str] = set()
        self._replay: Span | None = None
        self._write_waits = WriteWaits(story)
        self._ending = threading.Event()
        self.phase = LIGHT
        self.written_bytes = 0.0
        self.last_sample: dict[str, float] = {}
        # A long garbage collection looks like a stall of the cluster. Its log tells them apart.
        memory = ["-Xms1g", "-Xmx1g", "-XX:+UseSerialGC", f"-Xlog:gc:file={lab.logs / 'java-gc.log'}:utctime"]
        java = ["java", *memory, "-XX:-UsePerfData", f"-Djava.security.krb5.conf={nodes.kdc.conf}", "Soak", str(nodes.client_file("app"))]
        with (lab.logs / "java.log").open("ab") as log:
            pipe = subprocess.PIPE
            self._java = subprocess.Popen(java, stdin=pipe, stdout=pipe, stderr=log, text=True, bufsize=1, start_new_session=True)
        lab.cleanup.callback(self._java.wait)
        lab.cleanup.callback(self._java.kill)
        lab.thread(self._listen)
        self._enter(LIGHT)

    def _command(self, line: str) -> None:
        assert self._java.stdin
        # `_listen` reports that the clients have ended.
        with suppress(BrokenPipeError):
            self._java.stdin.write(f"{line}\n")

    def _listen(self) -> None:
        assert self._java.stdout
        for line in self._java.stdout:
            kind, _, rest = line.strip().partition(" ")
            if kind == "sample":
                self._judge({name: float(value) for name, value in (field.split("=") for field in rest.split())})
            elif kind == "begun":
                self._replay = self._story.begin("replay", False, SCARCITY)
            elif (kind, rest) == ("done", "replay") and self._replay:
                self._replay.end = self._story.now()
            elif kind == "done":
                self._done.add(rest)
            elif kind == "error" and self._story.since_fault() <= AFTERMATH_SECONDS:
                self._story.say(f"a Java client: {rest}")
            elif kind == "result":
                self._story.result(rest)
            else:
                self._story.fail(f"a Java client: {rest if kind in ('violation', 'error') else line}")
        raise Aborted("the Java clients have ended, see java.log")

    def _judge(self, sample: dict[str, float]) -> None:
        story, self.last_sample = self._story, sample
        self.written_bytes += sample["written"] * sample["seconds"]
        story.written_at = story.now() - sample["write-wait"]
        for name in ("written", "read", "replayed"):
            story.measure("throughput", name, sample[name] / MB)
        for name in sample.keys() & {"median", "p99"}:
            story.measure("latency", name, sample[name])
        # `write-wait` counts from the sample before the write, so it is up to one interval too long.
        longest = max(sample.get("longest", 0) / 1000, sample["write-wait"] - SAMPLE_SECONDS)
        self._write_waits.add(longest, self.phase.name, story.plan.disk_share(self.phase.rate))
        for name, limit in WAITS_MAX.items():
            story.measure("waits", name, sample[f"{name}-wait"])
            wait = min(sample[f"{name}-wait"], story.now() - story.serving_since)
            is_calm = story.since_fault() > limit
            if wait <= limit + (0 if is_calm else FAULT_SECONDS_MAX):
                self._stalled.discard(name)
            elif name not in self._stalled:
                self._stalled.add(name)
                story.fail(
                    f"a stall {'without' if is_calm else 'during'} a fault: a partition's {name} has made no progress for {wait:.0f} s"
                )

    def _enter(self, phase: Phase) -> None:
        self.phase = phase
        self._command(f"rate {round(phase.rate * self._story.plan.steady_rate)}")
        if phase.name == "replay":
            self._command("replay")

    def vary(self) -> None:
        """Goes through the phases in random order, until `finish`."""
        chance = random.Random(self._story.plan.seed)
        while True:
            for phase in chance.sample(PHASES, len(PHASES)):
                is_refill = any(span.name == REFILL for span in self._story.open_spans())
                self._enter(REDUCED if is_refill and phase.name == "steady" else phase)
                with self._story.during(phase.name, False, SCARCITY) if phase.name == "peak" else nullcontext():
                    if self._ending.wait(phase.seconds):
                        return

    def _wait_for(self, command: str, what: str) -> None:
        self._command(command)
        self._lab.wait_for(what, lambda: command.partition(" ")[0] in self._done, limit=600)

    def start_kerberos(self, settings: Path) -> None:
        self._wait_for(f"kerberos {settings}", "the first login with Kerberos")

    def finish(self) -> None:
        self._ending.set()
        self._wait_for("finish", "the groups to read every record")

    def audit(self) -> None:
        self._wait_for("audit", "new clients to read all topics")
