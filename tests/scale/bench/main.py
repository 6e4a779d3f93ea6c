"""Measures three nodes with many partitions of three replicas. A figure for one node is the highest of the three.

The run fails if a partition isn't served again after the kill, or with another end offset. No figure makes it fail.
"""

import argparse
import re
import shutil
import signal
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from functools import partial
from pathlib import Path

from commits import commit_costs
from nodes import IDS, Node
from wire import Member, Partition, all_metadata, end_offsets

Figures = Iterator[tuple[str, float]]

TOPIC_PARTITIONS = 1_000
PATIENCE_S = 600
WRITERS = 4
SYNCS_PER_SECOND = 2_500
COMPACTED = "-c cleanup.policy=compact -c max.compaction.lag.ms=10000"


def wait_until(what: str, condition: Callable[[], object], pause: float = 0.05) -> None:
    deadline, last_error = time.monotonic() + PATIENCE_S, None
    while time.monotonic() < deadline:
        try:
            if condition():
                return
        except OSError as error:
            last_error = error
        time.sleep(pause)
    raise TimeoutError(f"waited in vain until {what}") from last_error


def wait_until_served(nodes: list[Node], partitions: list[Partition]) -> dict[Partition, int]:
    """Returns the end offsets. It polls for a sample first, so that the polling takes little CPU from the nodes."""
    served: dict[Partition, int] = {}

    def are_served(wanted: list[Partition]) -> bool:
        for node in nodes:
            served.update(end_offsets(node.port, (partition for partition in wanted if partition not in served)))
        return all(partition in served for partition in wanted)

    wait_until("a sample of the partitions is served", lambda: are_served(partitions[::-199]))
    wait_until("all partitions are served", lambda: are_served(partitions))
    return served


class Run:
    def __init__(self, nodes: list[Node], size: int, options: argparse.Namespace) -> None:
        self.nodes, self.options = nodes, options
        self.topics = {f"scale-{first}": min(TOPIC_PARTITIONS, size - first) for first in range(0, size, TOPIC_PARTITIONS)}
        self.partitions = [(topic, index) for topic, count in self.topics.items() for index in range(count)]

    def figures(self) -> Figures:
        self.wait_until_in_sync()
        yield from self.create()
        if self.options.records or self.options.compact:
            yield from self.write()
        if self.options.compact:
            yield from self.compact()
        offsets = wait_until_served(self.nodes, self.partitions)
        yield "partitions that hold records", sum(offset > 0 for offset in offsets.values())
        yield from self.idle()
        yield from self.answers()
        victim = next(node for node in self.nodes if node.is_active_controller() == (self.options.kill == "active"))
        peak = victim.peak_mb()
        yield from self.kill(victim)
        yield from self.restart(victim)
        if wait_until_served(self.nodes, self.partitions) != offsets:
            raise RuntimeError("end offsets have changed with the kill")
        yield "memory at the peak, MB", max(peak, *(node.peak_mb() for node in self.nodes))
        yield from self.disturbances()

    def undo_figures(self) -> Figures:
        self.wait_until_in_sync()
        self.nodes[0].run("topic create commits --partitions 1")
        member = Member(self.nodes[0].port, "commits")
        wait_until("the member has joined", member.join)
        yield from commit_costs(self.nodes, member)
        yield from self.create()
        yield from self.write()
        offsets, names = wait_until_served(self.nodes, self.partitions), " ".join(self.topics)
        self.nodes[0].run(f"topic delete {names}")
        began = time.monotonic()
        self.nodes[0].run(f"topic undelete {names}")
        yield "topic undelete has ended, s", time.monotonic() - began
        wait_until("the end offsets are back", lambda: wait_until_served(self.nodes, self.partitions) == offsets)
        list(self.write())
        yield "each undeleted partition has taken a write, s", time.monotonic() - began

    def wait_until_in_sync(self) -> None:
        wait_until("all replicas are in sync", lambda: [node.page("readyz?in-sync") for node in self.nodes], pause=0.25)

    def create(self) -> Figures:
        began, configs = time.monotonic(), COMPACTED if self.options.compact else ""
        for topic, count in self.topics.items():
            self.nodes[0].run(f"topic create {topic} --partitions {count} --replication-factor 3 {configs}")
        wait_until_served(self.nodes, self.partitions)
        self.wait_until_in_sync()
        yield "created and served, s", time.monotonic() - began

    def write(self) -> Figures:
        began = time.monotonic()
        commands = [f"bench produce --topic {topic} --count 1 --size 100 --keys 1" for topic in self.topics]
        # Before `bench produce` measures, it writes a record to each partition with acks=all.
        with ThreadPoolExecutor(WRITERS) as writers:
            list(writers.map(self.nodes[0].run, commands))
        yield "first record in each partition, s", time.monotonic() - began

    def compact(self) -> Figures:
        """Waits for the one pass that the deadline causes in each replica."""
        began, done = time.monotonic(), 0

        def passes() -> int:
            return sum(node.checkpointed("cleaner").count("\nscale-") for node in self.nodes)

        def exceeds(count: int) -> bool:
            return passes() > count

        while done < len(self.nodes) * len(self.partitions):
            wait_until("more replicas are compacted", partial(exceeds, done), pause=1)
            done = passes()
        yield "all replicas compacted after the last write, s", time.monotonic() - began

    def idle(self) -> Figures:
        seconds = self.options.idle
        # Each written log syncs and closes its file first.
        time.sleep(2 * seconds + len(self.partitions) / SYNCS_PER_SECOND)
        before = [(node, node.cpu_seconds(), node.written_bytes()) for node in self.nodes]
        time.sleep(seconds)
        yield "idle CPU, % of a core", max(node.cpu_seconds() - cpu for node, cpu, _ in before) / seconds * 100
        yield "idle writes, kB/s", max(node.written_bytes() - written for node, _, written in before) / seconds / 1e3
        yield "idle memory, MB", max(node.resident_mb() for node in self.nodes)

    def answers(self) -> Figures:
        node = self.nodes[0]
        began = time.monotonic()
        yield "scrape, kB", len(node.page("metrics")) / 1e3
        yield "scrape, ms", (time.monotonic() - began) * 1e3
        for which in ("first", "repeated"):
            began = time.monotonic()
            size = len(all_metadata(node.port))
            yield f"Metadata for all topics, {which}, ms", (time.monotonic() - began) * 1e3
        yield "Metadata for all topics, kB", size / 1e3

    def kill(self, victim: Node) -> Figures:
        led = list(end_offsets(victim.port, self.partitions))
        began = time.monotonic()
        victim.kill()
        wait_until_served([node for node in self.nodes if node is not victim], led)
        yield "new leaders serve after a kill, s", time.monotonic() - began

    def restart(self, victim: Node) -> Figures:
        began = time.monotonic()
        victim.start()
        wait_until("the node is ready", lambda: victim.page("readyz"))
        yield "ready after the restart, s", time.monotonic() - began
        self.wait_until_in_sync()
        yield "in every ISR after the restart, s", time.monotonic() - began
        yield "memory after the restart, MB", max(node.resident_mb() for node in self.nodes)

    def disturbances(self) -> Figures:
        logs = "".join(node.log.read_text() for node in self.nodes)
        yield "sessions given up for missed heartbeats", logs.count("doesn't answer heartbeats")
        yield "fencings besides that of the killed node", len(re.findall("fencing the broker", logs)[1:])
        expected = 2 if self.options.kill == "active" else 1
        yield "controller elections without a kill", logs.count("this node is the active controller") - expected


def shown(figure: float) -> str:
    return f"{figure:,.0f}" if isinstance(figure, int) or figure >= 20 else f"{figure:.1f}"


def measure(folder: Path, size: int, options: argparse.Namespace) -> dict[str, float]:
    folder.mkdir()
    nodes, figures = [], {}
    with ExitStack() as cleanup:
        cleanup.callback(shutil.rmtree, folder / "data", ignore_errors=True)
        for node_id in IDS:
            nodes.append(Node(node_id, folder, [int(port) for port in options.ports.split()], options.override))
            cleanup.callback(nodes[-1].kill)
        run = Run(nodes, size, options)
        for name, figure in run.undo_figures() if options.undo else run.figures():
            print(f"{size:,} partitions: {name}: {shown(figure)}", file=sys.stderr)
            figures[name] = figure
    return figures


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="run.sh", description=__doc__)
    parser.add_argument("sizes", metavar="PARTITIONS", type=int, nargs="*", default=[1_000, 10_000, 100_000])
    parser.add_argument("--records", action="store_true", help="write a record to each partition; otherwise they stay empty")
    parser.add_argument("--compact", action="store_true", help="as --records, in compacted topics with max.compaction.lag.ms")
    parser.add_argument("--undo", action="store_true", help="measure an undelete of all partitions and a member's commits instead")
    parser.add_argument("--kill", choices=("active", "standby"), default="active", help="the controller on the killed node")
    parser.add_argument("--idle", metavar="SECONDS", type=float, default=10, help="measure the idle nodes so long")
    parser.add_argument("--override", metavar="KEY=VALUE", action="append", default=[], help="a setting of all nodes")
    parser.add_argument("--keep-logs", action="store_true", help="keep the nodes' logs after a successful run, too")
    parser.add_argument("--ports", required=True, help=argparse.SUPPRESS)
    options = parser.parse_args()
    if min(options.idle, *options.sizes) <= 0:
        parser.error("PARTITIONS and SECONDS must be above 0")
    return options


def main() -> None:
    options = parse_options()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    work = Path(tempfile.mkdtemp(prefix="klamm-scale."))
    print(f"the nodes' logs are in {work}", file=sys.stderr)
    columns = {size: measure(work / str(size), size, options) for size in sorted(set(options.sizes))}
    rows = [["partitions", *map(shown, columns)], ["---"] * (len(columns) + 1)]
    rows += [[name, *(shown(column[name]) for column in columns.values())] for name in columns[options.sizes[0]]]
    print("\n".join(f"| {' | '.join(row)} |" for row in rows))
    if not options.keep_logs:
        shutil.rmtree(work)


if __name__ == "__main__":
    main()
