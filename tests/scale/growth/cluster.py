"""New nodes of Klamm or of Apache Kafka with the same settings, and connections to them."""

import argparse
import functools
import re
import shutil
import subprocess
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack
from itertools import islice
from pathlib import Path

from bench.nodes import Node
from growth.calls import Call, ask, create_topics, list_offset
from wire import Address, Connection

PATIENCE_S = 600
# Apache Kafka handles one request of a connection at a time, so a load needs several.
LANES, IN_FLIGHT = 8, 50
KAFKA_SCRIPT = Path(__file__).parents[2] / "chaos/kafka.sh"
SETTINGS = [
    *(
        f"{topic}.{key}=1"
        for topic in ("offsets.topic", "transaction.state.log", "share.coordinator.state.topic")
        for key in ("num.partitions", "replication.factor")
    ),
    "transaction.state.log.min.isr=1",
    "share.coordinator.state.topic.min.isr=1",
    # The scrub reads at a fixed rate, so its bytes would only show how long a step takes.
    "klamm.log.scrub.bytes.per.second=0",
]


def chunks[T](items: Iterable[T], size: int) -> Iterator[list[T]]:
    rest = iter(items)
    while chunk := list(islice(rest, size)):
        yield chunk


class KafkaNode(Node):
    @functools.cached_property
    def _java(self) -> list[str]:
        options = subprocess.check_output(["bash", KAFKA_SCRIPT, self.log.parent, "java"], text=True).splitlines()
        return ["java", f"-Dkafka.logfile={self.log}", *options]

    def start(self) -> None:
        if not self.log.exists():
            tool = ["kafka.tools.StorageTool", "format", "-t", "MkU3OEVBNTcwNTJENDM2Qk", "-c", str(self._properties)]
            subprocess.run([*self._java, *tool], check=True, stdout=subprocess.DEVNULL)
        super().start()

    def _command(self) -> list[str]:
        return [*self._java, "kafka.Kafka", str(self._properties)]


class Cluster(ExitStack):
    """Leaving it ends the nodes and removes their data. Their logs stay in `folder`."""

    def __init__(self, system: str, folder: Path, options: argparse.Namespace) -> None:
        super().__init__()
        self._is_kafka, self._folder, self._overrides = system == "kafka", folder, options.override
        *self.ports, self.spare_port = map(int, options.ports.split())
        self.nodes: list[Node] = []
        self.data = folder / "data"
        self.data.mkdir(parents=True)
        self.callback(shutil.rmtree, self.data)
        self.callback(self.kill)

    def start(self, *settings: str, nodes: int = 1) -> None:
        kind = KafkaNode if self._is_kafka else Node
        for node_id in range(1, nodes + 1):
            self.nodes.append(kind(node_id, self._folder, self.ports[: 3 * nodes], [*SETTINGS, *settings, *self._overrides]))
        self._wait_until_running(starts=1)

    def start_again(self) -> None:
        starts = self._starts(self.nodes[0]) + 1
        for node in self.nodes:
            node.start()
        self._wait_until_running(starts)

    def kill(self) -> None:
        for node in self.nodes:
            node.kill()

    def _starts(self, node: Node) -> int:
        return node.log.read_bytes().count(b"Kafka Server started" if self._is_kafka else b"RECOVERY to RUNNING")

    def _wait_until_running(self, starts: int) -> None:
        self.wait_until(lambda: all(self._starts(node) >= starts for node in self.nodes))
        self._lanes = [self.retry(self.connect) for _ in range(LANES)]

    def connect(self, port: int | None = None, client: str = "growth") -> Connection:
        return self.enter_context(Connection(Address("127.0.0.1", port or self.nodes[0].port), client, PATIENCE_S))

    def ask[T](self, call: Call[T]) -> T:
        return ask(self._lanes[0], call)

    def ask_all[T](self, calls: Iterable[Call[T]], lanes: int = LANES) -> list[T]:
        """Pipelines the calls. They keep their order only with one lane, but the results always do."""
        results: list[T] = []
        for window in chunks(calls, lanes * IN_FLIGHT):
            for lane in range(lanes):
                self._lanes[lane].send(*(call.request for call in window[lane::lanes]))
            responses = [self._lanes[index % lanes].receive() for index in range(len(window))]
            results += (call.read(response) for call, response in zip(window, responses, strict=True))
        return results

    def retry[T](self, action: Callable[[], T]) -> T:
        """Repeats the action after an error code or a failed connection. The pauses grow, so that polling costs the nodes little."""
        began = time.monotonic()
        while True:
            for node in self.nodes:
                node.check_running()
            try:
                return action()
            except OSError:
                waited = time.monotonic() - began
                if waited > PATIENCE_S:
                    raise
                time.sleep(0.005 + min(waited / 50, 0.2))

    def wait_until(self, condition: Callable[[], object]) -> None:
        def check() -> None:
            if not condition():
                raise TimeoutError(f"the condition isn't met after {PATIENCE_S} s")

        self.retry(check)

    def create_topic(self, name: str, partitions: int = 1) -> None:
        self.ask(create_topics([name], partitions))
        self.retry(lambda: self.ask_all(list_offset(name, partition=index) for index in range(partitions)))

    def group_load_ms(self) -> float:
        """The duration of the group coordinator's last load, by the node's own account. It leaves out the start of a JVM."""
        node = self.nodes[0]
        if self._is_kafka:
            found = re.findall(r"Finished loading of metadata from __consumer_offsets-0 .*? in (\d+) ?ms", node.log.read_text())
            return float(found[-1])
        return float(re.findall(r"\nklamm_group_coordinator_load_seconds(?:_sum)? (\S+)", node.page("metrics").decode())[0]) * 1e3
