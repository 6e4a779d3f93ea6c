"""Prometheus with the alert rules that Klamm ships. An alert fails the run unless a fault or the load explains it."""

import json
import math
from contextlib import closing
from http.client import HTTPConnection
from pathlib import Path
from typing import NamedTuple

from lab import Lab
from nodes import HTTP_PORT, Node
from plan import ROOT
from story import Story

PORT = 9090
# How long an alert may outlast its cause: the node's own delay, a scrape and an evaluation.
AFTERMATH_SECONDS = 45
# This rule extrapolates the last six hours, in which a disk that was empty has only grown. `Watch` judges the disks' use itself.
TREND, TREND_SECONDS = "KlammDiskFillsUp", 6 * 3600
IDLE_SHARE_MIN = 0.15


class CpuTicks(NamedTuple):
    idle: int
    total: int

    @staticmethod
    def now() -> CpuTicks:
        user, nice, system, idle, io_wait, *interrupts_and_steal = map(int, Path("/proc/stat").read_text().split()[1:9])
        return CpuTicks(idle + io_wait, user + nice + system + idle + io_wait + sum(interrupts_and_steal))


class Alerts:
    def __init__(self, lab: Lab, story: Story, nodes: list[Node]) -> None:
        self._story = story
        self._reported: set[str] = set()
        self.explained: set[str] = set()
        self._ticks = CpuTicks.now()
        self._busy_at = -math.inf
        job = {"job_name": "kafka", "static_configs": [{"targets": [f"{node.link.host}:{HTTP_PORT}" for node in nodes]}]}
        intervals = {"scrape_interval": "15s", "evaluation_interval": "15s"}
        settings = {"global": intervals, "rule_files": [str(ROOT / "deploy/monitoring/alerts.yml")], "scrape_configs": [job]}
        file = lab.data / "prometheus.yml"
        file.write_text(json.dumps(settings))
        storage = [f"--storage.tsdb.path={lab.data / 'prometheus'}", "--storage.tsdb.retention.time=1d"]
        lab.spawn("prometheus", "prometheus", f"--config.file={file}", *storage, f"--web.listen-address=127.0.0.1:{PORT}")
        lab.wait_for("Prometheus to start", lambda: any("Server is ready" in line for line in lab.output_of("prometheus")))

    def judge(self) -> None:
        with closing(HTTPConnection("127.0.0.1", PORT, timeout=60)) as connection:
            connection.request("GET", "/api/v1/alerts")
            alerts = json.load(connection.getresponse())["data"]["alerts"]
        self._note_busy_machine()
        unexplained = {}
        for alert in filter(lambda it: it["state"] == "firing", alerts):
            name = alert["labels"]["alertname"]
            if self._has_cause(name, alert["labels"].get("resource")):
                self.explained.add(name)
            else:
                unexplained[name] = alert["annotations"]["summary"]
        for name in unexplained.keys() - self._reported:
            self._story.fail(f"the alert {name} fires without a cause: {unexplained[name]}")
        self._reported = set(unexplained)

    def _has_cause(self, name: str, resource: str | None) -> bool:
        if resource == "cpu" and self._story.now() - self._busy_at <= AFTERMATH_SECONDS:
            return True
        return self._story.since_cause_of(name) <= (TREND_SECONDS if name == TREND else AFTERMATH_SECONDS)

    def _note_busy_machine(self) -> None:
        """The clients and the loop devices share the nodes' cores. On a small machine, a node is right that it waits for one."""
        earlier, self._ticks = self._ticks, CpuTicks.now()
        if self._ticks.idle - earlier.idle < IDLE_SHARE_MIN * (self._ticks.total - earlier.total):
            self._busy_at = self._story.now()
