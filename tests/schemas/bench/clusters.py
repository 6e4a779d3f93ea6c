"""Clusters of the nodes of tests/scale, and requests to a registry."""

import json
import shutil
import tempfile
import time
import urllib.request
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from nodes import IDS, KLAMM, Node
from wire import end_offsets

# Each figure has its name and its samples.
Figures = Iterator[tuple[str, list[float]]]

PATIENCE_S = 120
CLUSTER_PORTS = 12


def wait_for[T](what: str, attempt: Callable[[], T | None], pause: float = 0.005) -> T:
    deadline, last_error = time.monotonic() + PATIENCE_S, None
    while time.monotonic() < deadline:
        try:
            if result := attempt():
                return result
        except OSError as error:
            last_error = error
        time.sleep(pause)
    raise TimeoutError(f"waited in vain for {what}") from last_error


@dataclass
class Registry:
    port: int

    def ask(self, path: str, body: object = None) -> Any:
        """Repeats the request until it succeeds."""
        data = None if body is None else json.dumps(body).encode()
        headers = {"Content-Type": "application/vnd.schemaregistry.v1+json"}
        request = urllib.request.Request(f"http://127.0.0.1:{self.port}{path}", data, headers)

        def attempt() -> bytes:
            with urllib.request.urlopen(request, timeout=30) as answer:
                return bytes(answer.read())

        return json.loads(wait_for(request.full_url, attempt))

    def register(self, subject: str, schema: str) -> int:
        return int(self.ask(f"/subjects/{subject}/versions", {"schema": schema})["id"])


@dataclass
class Cluster:
    nodes: list[Node]
    registries: dict[Node, Registry]
    folder: Path

    def wait_until_ready(self) -> None:
        wait_for("ready nodes", lambda: [node.page("readyz?in-sync") for node in self.nodes], pause=0.05)

    def leader(self, topic: str) -> Node:
        return wait_for(f"a leader of {topic}", lambda: [node for node in self.nodes if end_offsets(node.port, [(topic, 0)])])[0]

    def registry_beside(self, other: Node) -> Registry:
        return next(registry for node, registry in self.registries.items() if node is not other)

    def cpu_seconds(self) -> float:
        return sum(node.cpu_seconds() for node in self.nodes)


@contextmanager
def running(ports: list[int], *, has_registry: bool = True, binary: str = KLAMM) -> Iterator[Cluster]:
    """Takes the first CLUSTER_PORTS of `ports`."""
    cluster = Cluster([], {}, Path(tempfile.mkdtemp(prefix="klamm-schemas-")))
    with ExitStack() as stack:
        stack.callback(shutil.rmtree, cluster.folder / "data", ignore_errors=True)
        for node_id, port in zip(IDS, ports[9:CLUSTER_PORTS], strict=True):
            settings = [f"klamm.schema.registry.listener=127.0.0.1:{port}"] if has_registry else []
            node = Node(node_id, cluster.folder, ports[:9], settings, binary)
            stack.callback(node.kill)
            cluster.nodes.append(node)
            cluster.registries[node] = Registry(port)
        cluster.wait_until_ready()
        yield cluster
    shutil.rmtree(cluster.folder)
