"""Goal 3: elections on disks whose syncs are slow."""

from time import monotonic

from lab import Lab
from machine.syncs import SlowSyncs
from nodes import Nodes
from witnesses.bystanders import Bystanders


def slow_syncs(lab: Lab) -> None:
    """The active controller is killed while each sync takes 0.3 s, and again with 3 s."""
    nodes = Nodes(lab)
    nodes.start()
    bystanders = Bystanders(nodes)
    for seconds in (0.3, 3) if lab.short else (0.3, 1, 3):
        _elect(nodes, bystanders, seconds)
    bystanders.judge_ledgers()


def _elect(nodes: Nodes, bystanders: Bystanders, sync_seconds: float) -> None:
    lab, victim, term = nodes.lab, nodes.active_controller(), nodes.term()
    survivors = [node for node in nodes.all if node is not victim]
    delays = [SlowSyncs(lab, node.process.pid, sync_seconds) for node in survivors]

    killed = monotonic()
    victim.kill()
    goal = 10 * sync_seconds + 2
    elected = lab.time_until(lambda: any(node.metric("klamm_controller_active") for node in survivors), goal + 8)
    lab.at_most(f"goal 3, with syncs of {sync_seconds} s and {nodes.term() - term} terms, a controller after", elected, goal, "s")
    lab.at_least("syncs that were delayed", sum(delay.delayed() for delay in delays), len(survivors))
    bystanders.probe.judge(killed, without=victim.id)

    for delay in delays:
        delay.end()
    victim.start()
    nodes.wait_until_healthy()
    # The probe's groups return to their brokers, so that the next round can leave out those of its victim.
    nodes.change("cluster", "elect", "--all")
    returned = monotonic()
    lab.wait_for("writes and heartbeats", lambda: bystanders.are_served_since(returned))
    nodes.check_running()
