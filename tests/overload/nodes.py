"""A cluster of processes in cgroups, with default timeouts and segments."""

import os
import re
from collections.abc import Callable
from contextlib import closing
from http.client import HTTPConnection, HTTPException
from pathlib import Path
from time import monotonic

from cluster import Cluster
from lab import MB, Aborted, Lab, run
from machine.cgroup import Cgroup
from machine.disk import Disk
from machine.link import Link, create_bridge
from wire import Address

CLIENT_PORT, CONTROLLER_PORT, SECURE_PORT, HTTP_PORT = 9092, 9093, 9094, 9644


def private_bytes(pid: int) -> int:
    """The memory that the kernel can't reclaim from a process, or 0 after its end."""
    try:
        found = re.search(r"RssAnon:\s+(\d+)", Path(f"/proc/{pid}/status").read_text())
    except OSError:
        return 0
    return int(found[1]) * 1024 if found else 0


class Node:
    def __init__(self, lab: Lab, id: int, memory_bytes: int) -> None:
        self._lab = lab
        self.id = id
        self.cgroup = Cgroup(lab, id, memory_bytes)
        self.link = Link(lab, id)
        self.folder = lab.data / f"node{id}"
        self.folder.mkdir()
        self.properties = lab.logs / f"node{id}.properties"
        self.binary = lab.binary

    def start(self) -> None:
        self._spawn(self.binary, "server", self.properties)

    def _spawn(self, *command: object) -> None:
        self.process = self._lab.spawn(f"node{self.id}", *self.cgroup.enter(), *self.link.enter, *command)

    def is_ready(self) -> bool:
        return self.page("/readyz") is not None

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def why_stopped(self) -> str | None:
        if self.process.poll() is None:
            return None
        if self.cgroup.was_out_of_memory():
            return "the kernel has killed it at its memory limit"
        errors = [line for line in self._lab.output_of(f"node{self.id}") if "ERROR" in line]
        return " ".join([f"exit code {self.process.returncode}", *errors[:1]])

    def page(self, path: str) -> str | None:
        try:
            with closing(HTTPConnection(self.link.host, HTTP_PORT, timeout=10)) as connection:
                connection.request("GET", path)
                response = connection.getresponse()
                return response.read().decode() if response.status == 200 else None
        except OSError, HTTPException:
            return None

    def metric(self, name: str) -> int:
        found = re.search(rf"^{name} (\d+)", self.page("/metrics?partitions=none") or "", re.MULTILINE)
        return int(found[1]) if found else 0

    def cpu_seconds(self) -> float:
        user, system = Path(f"/proc/{self.process.pid}/stat").read_text().rpartition(")")[2].split()[11:13]
        return (int(user) + int(system)) / os.sysconf("SC_CLK_TCK")


class Nodes(Cluster):
    node_type = Node

    def __init__(self, lab: Lab, brokers: int = 3, separate_controllers: int = 0, memory_bytes: int = 512 * MB) -> None:
        create_bridge()
        self.all = [self.node_type(lab, id, memory_bytes) for id in range(1, brokers + separate_controllers + 1)]
        self.controllers = self.all[brokers:] or self.all
        self.peak_bytes = 0
        super().__init__(lab, {node.id: Address(node.link.host, CLIENT_PORT) for node in self.all[:brokers]})

    def add_disks(self) -> dict[int, Disk]:
        """Gives each node one disk for its records and its metadata log. Call it before `start`."""
        return {node.id: Disk(self.lab, node.folder, node.cgroup) for node in self.all}

    def start(self, secure_listener: bool = False) -> None:
        security = self._security_settings() if secure_listener else {}
        for node in self.all:
            settings = self._settings(node, secure_listener) | security
            node.properties.write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
            node.start()
        if self.run_until(lambda: all(node.is_ready() for node in self.all), 120) is None:
            raise Aborted("the nodes aren't ready after 120 s")

    def _settings(self, node: Node, secure_listener: bool) -> dict[str, object]:
        roles, ports = [], {}
        if node.id in self.brokers:
            roles.append("broker")
            ports["PLAINTEXT"] = CLIENT_PORT
        if node in self.controllers:
            roles.append("controller")
            ports["CONTROLLER"] = CONTROLLER_PORT
        if secure_listener:
            ports["SASL_SSL"] = SECURE_PORT
        return {
            "node.id": node.id,
            "process.roles": ",".join(roles),
            "listeners": ",".join(f"{name}://{node.link.host}:{port}" for name, port in ports.items()),
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_SSL:SASL_SSL",
            "controller.listener.names": "CONTROLLER",
            "controller.quorum.voters": ",".join(f"{it.id}@{it.link.host}:{CONTROLLER_PORT}" for it in self.controllers),
            "klamm.http.listener": f"{node.link.host}:{HTTP_PORT}",
            "log.dirs": node.folder / "data",
            "default.replication.factor": len(self.brokers),
            "min.insync.replicas": min(2, len(self.brokers)),
            "offsets.topic.replication.factor": len(self.brokers),
            "offsets.topic.num.partitions": len(self.brokers),
            "group.initial.rebalance.delay.ms": 0,
        }

    def _security_settings(self) -> dict[str, object]:
        key, keystore = self.lab.data / "key.pem", self.lab.data / "keystore.pem"
        names = "subjectAltName=" + ",".join(f"IP:{node.link.host}" for node in self.all)
        request = ["-x509", "-days", 365, "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=node"]
        certificate = run("openssl", "req", *request, "-keyout", key, "-addext", names)
        keystore.write_text(f"{key.read_text()}{certificate}\n")
        return {"ssl.keystore.type": "PEM", "ssl.keystore.location": keystore, "sasl.enabled.mechanisms": "SCRAM-SHA-512"}

    def check_running(self) -> None:
        """Ends the scenario if a node has stopped, and samples the nodes' memory."""
        if stopped := [f"node {node.id} has stopped: {why}" for node in self.all if (why := node.why_stopped())]:
            raise Aborted("\n".join(stopped))
        self.peak_bytes = max(self.peak_bytes, *(private_bytes(node.process.pid) for node in self.all))

    def run_until(self, condition: Callable[[], object], limit: float) -> float | None:
        """Like `Lab.time_until`, while all nodes must keep running."""

        def checked() -> object:
            self.check_running()
            return condition()

        return self.lab.time_until(checked, limit)

    def run_for(self, seconds: float) -> None:
        self.run_until(lambda: False, seconds)

    def rate_of(self, count: Callable[[], float], seconds: float) -> float:
        began, before = monotonic(), count()
        self.run_for(seconds)
        return (count() - before) / (monotonic() - began)

    def active_controller(self) -> Node:
        for node in self.controllers:
            if node.metric("klamm_controller_active"):
                return node
        raise Aborted("there is no active controller")

    def term(self) -> int:
        return max(node.metric("klamm_raft_current_epoch") for node in self.controllers)
