"""Reads `klamm cluster describe` during a load and after it."""

import re
from collections.abc import Collection
from time import monotonic

from cluster import Cluster
from nodes import Nodes

RESOURCES = "CPU|memory|disk|network|logins"
GOAL_SECONDS = 10
# A missed goal still gets a figure, up to this time.
PATIENCE = 25
# Descriptions in quick succession would keep a node with a small quota short of CPU.
RECOVERY_PAUSE = 2


def names_cause(description: str, resource: str, nodes: Collection[int], clients: Collection[str] = ()) -> bool:
    """Looks for a line such as "node 2 is short of CPU: REASON; heaviest clients: ID, ID, ID"."""
    lines = re.findall(rf"\bnode (?:{'|'.join(map(str, nodes))}) [^:\n]*\b(?:{resource})\b.*", description)
    return any(all(client in line for client in clients) for line in lines)


class Diagnosis:
    """Create it when the load begins."""

    def __init__(self, cluster: Cluster, resource: str, nodes: Collection[int], clients: Collection[str] = ()) -> None:
        self._lab = cluster.lab
        self._what = f"goal 7, describe names the node, '{resource}' and {len(clients)} clients after"
        self._seconds: float | None = None
        self._is_judged = False
        began = monotonic()

        def watch() -> None:
            # Nodes report only what lasts, and a description costs them CPU.
            self._lab.pause(3)
            while not self._is_judged and monotonic() - began < PATIENCE:
                if names_cause(cluster.describe().text, resource, nodes, clients):
                    self._seconds = monotonic() - began
                    return
                self._lab.pause(1)

        self._thread = self._lab.thread(watch)

    def has_ended(self) -> bool:
        return not self._thread.is_alive()

    def judge(self) -> None:
        self._is_judged = True
        self._lab.at_most(self._what, self._seconds, GOAL_SECONDS, "s")


def is_healthy(nodes: Nodes) -> bool:
    """A scarce resource needn't change the exit code, so its line must be gone, too."""
    nodes.check_running()
    outcome = nodes.describe()
    return outcome.is_ok and not names_cause(outcome.text, RESOURCES, [node.id for node in nodes.all])


def judge_recovery(nodes: Nodes) -> None:
    """Call it when the load has ended."""
    nodes.lab.at_most(
        "healthy again after", nodes.lab.time_until(lambda: is_healthy(nodes), PATIENCE, every=RECOVERY_PAUSE), GOAL_SECONDS, "s"
    )
    nodes.lab.note(f"no node has stopped, and the largest had {nodes.peak_bytes >> 20} MB of private memory")
