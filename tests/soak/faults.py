"""The faults and the operator's tasks. Each returns when it is over, which may be before the cluster has recovered."""

import math
import random
from collections.abc import Callable, Iterator
from typing import NamedTuple

from alerts import TREND
from lab import Aborted
from nodes import Node
from secured import SecuredNodes
from story import Story

OUTAGE_SECONDS = 20
POWERLESS_SECONDS = 5
# After a power cut, two nodes get this long to recover their logs and to take writes.
MAJORITY_SECONDS = 120
# A replica that catches up takes all the CPU or link that it can get, and the disk time that clients leave.
CATCH_UP = frozenset({"KlammResourceScarce", "KlammUnderReplicated"})
DOWN = CATCH_UP | {"KlammNodeDown", "KlammBrokerFenced"}
ALL_DOWN = DOWN | {"KlammActiveControllers", "KlammOfflinePartitions", "KlammUnderMinIsr"}


class Fault(NamedTuple):
    """`{}` in the name stands for the victim's id."""

    name: str
    cause: Callable[[SecuredNodes, Story, Node], None]
    alerts: frozenset[str]
    restarts_victim: bool
    # Whether clients may have to wait, and nodes may log errors.
    disturbs: bool = True
    # Whether the victim recovers by a refill.
    empties_disk: bool = False
    # Whether an erasure is requested just before it.
    erases: bool = False


def kill(nodes: SecuredNodes, _: Story, victim: Node) -> None:
    nodes.kill_node(victim)
    nodes.lab.pause(OUTAGE_SECONDS)
    nodes.start_node(victim)


def cut_power(nodes: SecuredNodes, story: Story, victim: Node) -> None:
    """The victim returns only when the other two take writes again, because a majority must be enough."""
    story.serving_since = math.inf
    nodes.cut_power()
    nodes.lab.pause(POWERLESS_SECONDS)
    began = story.now()
    for node in nodes.all:
        if node is not victim:
            nodes.start_node(node)
    seconds = nodes.lab.time_until(lambda: story.written_at > began, MAJORITY_SECONDS)
    story.serving_since = story.now()
    if seconds is None:
        story.fail(f"after a power cut, the nodes take no writes without node {victim.id} for {MAJORITY_SECONDS} s")
    else:
        story.result(f"After a power cut of all nodes, the streams went on {seconds:.0f} s after the start of two nodes.")
    nodes.start_node(victim)


def cut_off(nodes: SecuredNodes, _: Story, victim: Node) -> None:
    victim.link.unplug()
    nodes.lab.pause(OUTAGE_SECONDS)
    victim.link.plug_in()


def stall_disk(nodes: SecuredNodes, story: Story, victim: Node) -> None:
    nodes.disks[victim.id].stall()
    nodes.lab.pause(2 * OUTAGE_SECONDS)
    # `limit` waits for the device's queue to drain.
    nodes.disks[victim.id].release()
    nodes.disks[victim.id].limit(story.plan.disk_rate())


def replace_disk(nodes: SecuredNodes, story: Story, victim: Node) -> None:
    nodes.kill_node(victim)
    nodes.empty_disk(victim)
    nodes.start_node(victim)


def restart_all(nodes: SecuredNodes, _: Story, __: Node) -> None:
    """Follows docs/guide/rolling-restart.md. Each node comes back with the binary under test."""
    for node in nodes.all:
        nodes.wait_until_safe_to_stop(node)
        nodes.stop_node(node)
        nodes.upgrade(node)
        nodes.start_node(node)


def undelete(nodes: SecuredNodes, story: Story, _: Node) -> None:
    """The topic must return with its records, and its group must go on where it was."""
    topic = f"undo-{story.now():.0f}"
    records = [str(number) for number in range(1_000)]

    def consume(*options: str) -> list[str]:
        outcome = nodes.klamm("consume", topic, "--from-beginning", "--format=record %v", *options)
        if not outcome.is_ok:
            raise Aborted(f"can't read the topic {topic}: {outcome.text[-500:]}")
        return [line.split()[1] for line in outcome.text.splitlines() if line.startswith("record ")]

    # A shorter delay, as the brokers have for segments, would limit the undo.
    nodes.change("topic", "create", topic, "--partitions=1", "--config=file.delete.delay.ms=300000")
    nodes.change("produce", topic, stdin="\n".join(records))
    first = consume(f"--group={topic}", "--max-messages=400")
    nodes.change("topic", "delete", topic)
    nodes.change("topic", "undelete", topic)
    if first + consume(f"--group={topic}", "--exit-at-end") != records or consume("--exit-at-end") != records:
        story.fail(f"the undeleted topic {topic} or its group has lost or repeated records")
    nodes.change("topic", "delete", topic)


ROLLING_RESTART = Fault("rolling restart", restart_all, DOWN, True)
# Its elections must be clean, so it doesn't explain KlammUncleanElection.
POWER_CUT = Fault("power cut", cut_power, ALL_DOWN, False, erases=True)

RECURRING = [
    Fault("kill of node {}", kill, DOWN, True, erases=True),
    Fault("network partition of node {}", cut_off, DOWN, False),
    Fault("disk stall of node {}", stall_disk, DOWN | {"KlammLogDirectoryStalled"}, False),
    Fault("undelete", undelete, frozenset(), False, disturbs=False, erases=True),
    Fault("replaced disk of node {}", replace_disk, DOWN | {TREND}, True, empties_disk=True),
    ROLLING_RESTART,
]


def schedule(chance: random.Random, may_restart_all: Callable[[], bool]) -> Iterator[Fault]:
    """Each recurring kind comes once before any comes again. While all nodes may restart, a power cut follows each."""
    yield from (POWER_CUT, ROLLING_RESTART)
    while True:
        for fault in chance.sample(RECURRING, len(RECURRING)):
            if fault is not ROLLING_RESTART or may_restart_all():
                yield fault
                if may_restart_all():
                    yield POWER_CUT
