"""Watches the nodes from outside: their processes, their logs, and what they use."""

import os
import re
import shutil
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from lab import MB, Aborted
from nodes import Node, private_bytes
from secured import SecuredNodes
from series import keeps_growing
from story import Curve, Story

# A log line is read up to a second late, and a node may notice the end of a fault after the soak has.
AFTERMATH_SECONDS = 10
# Each part of the judged time must contain a quiet phase, and two cycles of the load hold one for sure.
PARTS, PART_SECONDS = 4, 320
ERROR = re.compile(r"\S+\s+ERROR\b")


class Resource(NamedTuple):
    chart: str
    unit: str
    # A rise up to this much is no leak.
    slack: int


class Written(NamedTuple):
    time: float
    bytes: int


RESOURCES = [
    Resource("memory", "MB", 24),
    Resource("files", "open files", 50),
    Resource("threads", "threads", 8),
    Resource("disk", "MB", 300),
]


class Watch:
    def __init__(self, nodes: SecuredNodes, story: Story) -> None:
        self._nodes = nodes
        self._story = story
        self._read_bytes = dict.fromkeys(nodes.all, 0)
        self._written = dict.fromkeys(nodes.all, Written(0, 0))
        self.explained_errors = 0

    def look(self) -> None:
        for node in self._nodes.all:
            # A node leaves `running` before it is ended on purpose, and enters it after its start.
            process = node.process if node in self._nodes.running else None
            if process and process.poll() is not None and node in self._nodes.running and node.process is process:
                raise Aborted(f"node {node.id} has exited unasked: {node.why_stopped()}")
            if process:
                self._measure(node, process.pid)
            self._measure_writes(node)
            self._read_log(node)

    def _measure_writes(self, node: Node) -> None:
        earlier, now = self._written[node], Written(self._story.now(), self._nodes.disks[node.id].bytes_written())
        self._written[node] = now
        if 0 < earlier.time < now.time:
            self._story.measure("writes", f"node {node.id}", (now.bytes - earlier.bytes) / (now.time - earlier.time) / MB)

    def _measure(self, node: Node, pid: int) -> None:
        # The process may end at any moment.
        with suppress(OSError):
            counts = {"files": len(os.listdir(f"/proc/{pid}/fd")), "threads": len(os.listdir(f"/proc/{pid}/task"))}
            sizes = {"memory": private_bytes(pid) / MB, "disk": shutil.disk_usage(node.folder).used / MB}
            if sizes["memory"]:
                for chart, value in (counts | sizes).items():
                    self._story.measure(chart, f"node {node.id}", value)

    def _read_log(self, node: Node) -> None:
        with suppress(FileNotFoundError), Path(self._nodes.lab.logs, f"node{node.id}.log").open("rb") as log:
            log.seek(self._read_bytes[node])
            for line in filter(lambda it: it.endswith(b"\n"), log):
                self._read_bytes[node] += len(line)
                text = line.decode(errors="replace").strip()
                if "panicked" in text or (ERROR.match(text) and self._story.since_fault() > AFTERMATH_SECONDS):
                    self._story.fail(f"node {node.id} logs an error without a cause: {text}")
                elif ERROR.match(text):
                    self.explained_errors += 1

    def judge_growth(self, node: Node, since: float) -> None:
        """A restart would hide a leak, so this is for a node that has run without one since that time."""
        story, until = self._story, self._story.now()
        if until - since < PARTS * PART_SECONDS:
            story.result("Growth of memory, open files, threads and disk use wasn't judged, because the run is too short.")
            return
        for resource in RESOURCES:
            floors = story.curves[Curve(resource.chart, f"node {node.id}")].floors(since, until, PARTS)
            figures = (
                f"{resource.chart} of node {node.id}, lowest in {PARTS} periods: {', '.join(f'{it:.0f}' for it in floors)} {resource.unit}"
            )
            if keeps_growing(floors, resource.slack):
                story.fail(f"it keeps growing: {figures}")
            else:
                story.result(f"No growth in the {figures}.")
