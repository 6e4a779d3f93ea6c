"""Nodes of Apache Kafka, with the cgroups, disks, links and settings of Klamm's nodes."""

from pathlib import Path

from lab import run
from nodes import CLIENT_PORT, Node, Nodes
from wire import Address, Connection, Request

SCRIPT = Path(__file__).resolve().parents[1] / "chaos/kafka.sh"
API_VERSIONS = Request(18, 0, b"")
CLUSTER_ID = "T3ZlcmxvYWRlZE5vZGVzAA"
# Half of the memory of a node in a comparison.
HEAP = ["-Xms512m", "-Xmx512m"]


class KafkaNode(Node):
    def start(self) -> None:
        options = run("bash", SCRIPT, self._lab.data, "java").splitlines()
        java = ["java", *options, *HEAP, "-XX:-UsePerfData", f"-Dkafka.logfile={self._lab.logs}/kafka{self.id}.log"]
        if not (self.folder / "data").exists():
            run(*java, "kafka.tools.StorageTool", "format", "--cluster-id", CLUSTER_ID, "--config", self.properties)
            # The tool leaves a file unsynced, without which a node never starts again.
            run("sync", "--file-system", self.folder)
        self._spawn(*java, "kafka.Kafka", self.properties)

    def is_ready(self) -> bool:
        try:
            with Connection(Address(self.link.host, CLIENT_PORT), "operator", timeout=10) as connection:
                return connection.ask(API_VERSIONS).integer(2) == 0
        except OSError:
            return False


class KafkaNodes(Nodes):
    node_type = KafkaNode
