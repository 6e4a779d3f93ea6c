"""A Kafka-compatible cluster for tests.

with Cluster() as cluster:
    producer = Producer({"bootstrap.servers": cluster.bootstrap_servers})
"""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Any

from klamm._dev import ClusterError, DevProcess

__all__ = ["BINARY", "Cluster", "ClusterError"]

BINARY = Path(__file__).resolve().parent / "bin" / "klamm"


def _setting(key: str, value: str | float | bool) -> str:
    return f"{key}={str(value).lower() if isinstance(value, bool) else value}"


class Cluster:
    """Nodes on free ports with temporary data. They also stop if this process is killed.

    `config` has keys of server.properties for all nodes. `timeout` limits the start, each command and the stop, in seconds.
    `schema_registry=False` starts no schema registry. `topics` has the number of partitions of each topic to create.
    `secure=True` demands TLS and SCRAM, for which `client_config` and `schema_registry_config` have the settings.
    """

    def __init__(
        self,
        nodes: int = 3,
        config: Mapping[str, str | float | bool] | None = None,
        timeout: float = 60,
        schema_registry: bool = True,
        *,
        topics: Mapping[str, int] | None = None,
        secure: bool = False,
    ) -> None:
        self._options = [f"--nodes={nodes}", "--schema-registry-port=0" if schema_registry else "--no-schema-registry"]
        if secure:
            self._options.append("--secure")
        self._topics = dict(topics or {})
        self._has_registry = schema_registry
        for key, value in (config or {}).items():
            self._options.append(f"--override={_setting(key, value)}")
        self._timeout = timeout
        self._dev: DevProcess | None = None

    @property
    def bootstrap_servers(self) -> str:
        """The addresses of all nodes, separated by commas."""
        return self._running().greeting["bootstrap.servers"]

    @property
    def client_config(self) -> dict[str, Any]:
        """The addresses and the security settings for confluent-kafka, as a new dictionary."""
        return self._settings("librdkafka.")

    @property
    def metrics_url(self) -> str:
        """The Prometheus endpoint of the first node."""
        return self._running().greeting["metrics"]

    @property
    def schema_registry_url(self) -> str:
        """The address of the schema registry."""
        if not self._has_registry:
            raise ClusterError("the cluster was created with schema_registry=False")
        return self._running().greeting["schema.registry.url"]

    @property
    def schema_registry_config(self) -> dict[str, Any]:
        """The address and the security settings for confluent-kafka's `SchemaRegistryClient`, as a new dictionary."""
        return {**self._settings("registry."), "url": self.schema_registry_url}

    def start(self) -> Cluster:
        """Returns when all nodes serve clients."""
        if self._dev:
            raise ClusterError("the cluster is already running")
        self._dev = DevProcess([str(BINARY), "dev", "--ephemeral", "--free-ports", "--control", *self._options], self._timeout)
        try:
            for topic, partitions in self._topics.items():
                self.create_topic(topic, partitions)
        except BaseException:
            self.stop()
            raise
        return self

    def create_topic(self, topic: str, partitions: int, config: Mapping[str, str | float | bool] | None = None) -> None:
        """Creates a topic with the settings in `config`, and waits until all running nodes know it."""
        settings = " ".join(_setting(key, value) for key, value in (config or {}).items())
        self._running().ask(f"create {topic} {partitions} {settings}")

    def leader(self, topic: str, partition: int) -> int:
        """The node that leads a partition. During a failover, waits for the new leader."""
        return int(self._running().ask(f"leader {topic} {partition}")["leader"])

    def kill(self, node: int) -> None:
        """Kills a node, like a crash. It stays down and keeps its data. Nodes are numbered from 1."""
        self._running().ask(f"kill {node}")

    def restart(self, node: int) -> None:
        """Starts a node again, after killing it if it still runs. With a quorum, waits until its replicas are in sync."""
        self._running().ask(f"restart {node}")

    def pause(self, node: int) -> None:
        """Freezes a node. Its connections stay open."""
        self._running().ask(f"pause {node}")

    def resume(self, node: int) -> None:
        """Lets a paused node continue. With a quorum, waits until its replicas are in sync."""
        self._running().ask(f"resume {node}")

    def stop(self) -> None:
        """Stops the nodes and deletes their data. Does nothing if the cluster isn't running."""
        dev, self._dev = self._dev, None
        if dev:
            dev.stop()

    def __enter__(self) -> Cluster:
        return self.start()

    def __exit__(self, *_exception: object) -> None:
        self.stop()

    def _settings(self, prefix: str) -> dict[str, Any]:
        return {key.removeprefix(prefix): value for key, value in self._running().greeting.items() if key.startswith(prefix)}

    def _running(self) -> DevProcess:
        if not self._dev:
            raise ClusterError("the cluster isn't running: call start(), or use `with Cluster() as cluster`")
        return self._dev
