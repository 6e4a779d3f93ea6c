"""What undo adds to the commit of a group's member."""

import statistics
from collections.abc import Iterator

from nodes import Node
from wire import Member

KEEP_MS = {"off": 0, "on": 86_400_000}
ROUNDS = 7
COMMITS = 2_000


def commit_costs(nodes: list[Node], member: Member) -> Iterator[tuple[str, float]]:
    """The settings take turns, so that other work on the machine hits both. Undo is on at the end."""
    costs: dict[str, list[float]] = {state: [] for state in KEEP_MS}
    for _ in range(ROUNDS):
        for state, keep_ms in KEEP_MS.items():
            nodes[0].run(f"config alter broker --default --config klamm.undo.keep.ms={keep_ms}")
            before = sum(node.cpu_seconds() for node in nodes)
            member.commit(COMMITS)
            costs[state].append((sum(node.cpu_seconds() for node in nodes) - before) / COMMITS * 1e6)
    for state, rounds in costs.items():
        yield f"CPU of all nodes for a member's commit, undo {state}, median, µs", statistics.median(rounds)
        yield f"the same with undo {state}, highest minus lowest round, µs", max(rounds) - min(rounds)
