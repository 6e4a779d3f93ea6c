"""A Kafka-compatible cluster for tests.

    with Cluster() as cluster:
        producer = Producer({"bootstrap.servers": cluster.bootstrap_servers})
"""

from __future__ import annotations

import subprocess
import threading
from collections.abc import Mapping
from pathlib import Path

__all__ = ["BINARY", "Cluster", "ClusterError"]

BINARY = Path(__file__).resolve().parent / "bin" / "klamm"


class ClusterError(RuntimeError):
    """The cluster didn't start, didn't stop cleanly, or isn't running."""


class Cluster:
    """Nodes on free ports with temporary data. They also stop if this process is killed.

    `config` has keys of server.properties for all nodes. `timeout` limits the start and the stop, in seconds.
    `schema_registry=False` starts no schema registry.
    """

    def __init__(
        self, nodes: int = 3, config: Mapping[str, str | float | bool] | None = None, timeout: float = 60, schema_registry: bool = True
    ) -> None:
        self._options = [f"--nodes={nodes}", "--schema-registry-port=0" if schema_registry else "--no-schema-registry"]
        self._has_registry = schema_registry
        for key, value in (config or {}).items():
            self._options.append(f"--override={key}={str(value).lower() if isinstance(value, bool) else value}")
        self._timeout = timeout
        self._dev: _DevProcess | None = None

    @property
    def bootstrap_servers(self) -> str:
        """The addresses of all nodes, separated by commas."""
        return self._address("bootstrap.servers")

    @property
    def metrics_url(self) -> str:
        """The Prometheus endpoint of the first node."""
        return self._address("metrics")

    @property
    def schema_registry_url(self) -> str:
        """The address of the schema registry."""
        if not self._has_registry:
            raise ClusterError("the cluster was created with schema_registry=False")
        return self._address("schema.registry.url")

    def start(self) -> Cluster:
        """Returns when all nodes serve clients."""
        if self._dev:
            raise ClusterError("the cluster is already running")
        last_key = "schema.registry.url" if self._has_registry else "metrics"
        dev = _DevProcess(self._options, last_key)
        try:
            in_time = dev.ready_or_ended.wait(self._timeout)
        except BaseException:
            dev.stop(self._timeout)
            raise
        if last_key not in dev.addresses:
            dev.stop(self._timeout)
            limit = "" if in_time else f" within {self._timeout} s"
            raise ClusterError(f"the cluster didn't start{limit}\n{dev.output}")
        self._dev = dev
        return self

    def stop(self) -> None:
        """Stops the nodes and deletes their data. Does nothing if the cluster isn't running."""
        dev, self._dev = self._dev, None
        if dev and not dev.stop(self._timeout):
            raise ClusterError(f"the cluster didn't stop cleanly\n{dev.output}")

    def __enter__(self) -> Cluster:
        return self.start()

    def __exit__(self, *_exception: object) -> None:
        self.stop()

    def _address(self, key: str) -> str:
        if not self._dev:
            raise ClusterError("the cluster isn't running: call start(), or use `with Cluster() as cluster`")
        return self._dev.addresses[key]


class _DevProcess:
    """One run of `klamm dev`. A thread reads its output, so that the pipe never fills."""

    def __init__(self, options: list[str], last_key: str) -> None:
        self._last_key = last_key
        self.addresses: dict[str, str] = {}
        self.output = ""
        self.ready_or_ended = threading.Event()
        self._process = subprocess.Popen(
            [str(BINARY), "dev", "--ephemeral", "--free-ports", "--quiet", "--stop-with-stdin", *options],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            encoding="utf-8",
            errors="replace",
        )
        self._reader = threading.Thread(target=self._read, name="klamm-output", daemon=True)
        self._reader.start()

    def _read(self) -> None:
        assert self._process.stdout
        with self._process.stdout as lines:
            for line in lines:
                self.output += line
                key, _, value = line.rstrip().partition("=")
                self.addresses[key] = value
                if key == self._last_key:
                    self.ready_or_ended.set()
        self.ready_or_ended.set()

    def stop(self, timeout: float) -> bool:
        """Returns whether the process ended without an error."""
        assert self._process.stdin
        # Closing the pipe isn't enough: a forked child of this process may keep it open.
        with self._process.stdin:
            self._process.terminate()
            try:
                self._process.wait(timeout)
            except subprocess.TimeoutExpired:
                self._process.kill()
        self._reader.join(timeout)
        return self._process.wait() == 0
