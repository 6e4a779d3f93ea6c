"""Three nodes with TLS, SCRAM, ACLs, a schema registry and backups, each with limited memory, CPU and disk."""

import secrets
import shutil
import signal
from pathlib import Path

from bucket import mount_bucket
from lab import Aborted, Lab, run
from machine.disk import Disk
from nodes import CLIENT_PORT, CONTROLLER_PORT, Node, Nodes
from plan import DISK_BYTES, MEMORY_BYTES, Plan

INODES = 100_000
REGISTRY_PORT = 8081
RECOVERY_SECONDS = 600


class SecuredNodes(Nodes):
    def __init__(self, lab: Lab, plan: Plan, binary: Path) -> None:
        super().__init__(lab, memory_bytes=MEMORY_BYTES)
        run("ip", "link", "set", "lo", "up")
        self.password = secrets.token_hex(16)
        self.bucket = mount_bucket(lab, plan.bucket_disk_bytes())
        self._create_certificates()
        self.options += ["--command-config", str(self.client_file("admin")), "--timeout=60s"]
        self.patience = 180
        self.disks = {node.id: Disk(lab, node.folder, node.cgroup, DISK_BYTES, INODES) for node in self.all}
        # The nodes that must not exit.
        self.running: set[Node] = set()
        for node in self.all:
            node.binary = str(binary)
            node.cgroup.limit_cpu(plan.cores)
            self.disks[node.id].limit(plan.disk_rate())
            node.properties.write_text("".join(f"{key}={value}\n" for key, value in self._settings(node, False).items()))

    def _create_certificates(self) -> None:
        data = self.lab.data
        new = ["openssl", "req", "-x509", "-days", 365, "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"]
        run(*new, "-subj", "/CN=soak CA", "-keyout", data / "ca.key", "-out", data / "ca.pem")
        names = "subjectAltName=" + ",".join(f"IP:{node.link.host}" for node in self.all)
        signed = ["-CA", data / "ca.pem", "-CAkey", data / "ca.key", "-addext", "basicConstraints=CA:FALSE", "-addext", names]
        certificate = run(*new, "-subj", "/CN=node", "-keyout", data / "node.key", *signed)
        (data / "node.pem").write_text(f"{(data / 'node.key').read_text()}{certificate}\n")

    def _login(self, user: str) -> str:
        return f'org.apache.kafka.common.security.scram.ScramLoginModule required username="{user}" password="{self.password}";'

    def _trust(self) -> dict[str, object]:
        return {"ssl.truststore.type": "PEM", "ssl.truststore.location": self.lab.data / "ca.pem"}

    def client_file(self, user: str) -> Path:
        login = {"security.protocol": "SASL_SSL", "sasl.mechanism": "SCRAM-SHA-512", "sasl.jaas.config": self._login(user)}
        settings = {"bootstrap.servers": self.bootstrap} | login | self._trust()
        file = self.lab.data / f"{user}.properties"
        file.write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
        return file

    def _settings(self, node: Node, secure_listener: bool) -> dict[str, object]:
        host = node.link.host
        security = self._trust() | {
            "listeners": f"CLIENTS://{host}:{CLIENT_PORT},CONTROLLER://{host}:{CONTROLLER_PORT}",
            "listener.security.protocol.map": "CLIENTS:SASL_SSL,CONTROLLER:SASL_SSL",
            "inter.broker.listener.name": "CLIENTS",
            "ssl.keystore.type": "PEM",
            "ssl.keystore.location": self.lab.data / "node.pem",
            "sasl.enabled.mechanisms": "SCRAM-SHA-512",
            "sasl.mechanism.inter.broker.protocol": "SCRAM-SHA-512",
            "sasl.mechanism.controller.protocol": "SCRAM-SHA-512",
            "listener.name.clients.scram-sha-512.sasl.jaas.config": self._login("node"),
            "listener.name.controller.scram-sha-512.sasl.jaas.config": self._login("node"),
            "klamm.bootstrap.scram": f"SCRAM-SHA-512=[name=admin,password={self.password}]",
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users": "User:node;User:admin",
            "klamm.schema.registry.listener": f"https://{host}:{REGISTRY_PORT}",
        }
        backup = {
            "klamm.bucket.url": f"file://{self.bucket}",
            "klamm.bucket.copy": "true",
            "klamm.bucket.seal.key": self.password,
            "klamm.bucket.keep.ms": 3_600_000,
            "klamm.bucket.restore": "latest",
        }
        # The disks hold minutes of the load, and not days. Whatever frees space must be quicker to match.
        turnover = {
            "log.retention.check.interval.ms": 15_000,
            "log.segment.delete.delay.ms": 15_000,
            "klamm.undo.keep.ms": 300_000,
            "offsets.retention.minutes": 10,
            "offsets.topic.segment.bytes": 16 << 20,
            "transaction.state.log.segment.bytes": 16 << 20,
            "share.coordinator.state.topic.segment.bytes": 16 << 20,
        }
        return super()._settings(node, secure_listener) | security | backup | turnover

    def start_node(self, node: Node) -> None:
        node.start()
        assert node.process.stdin
        # Otherwise each restart would cost this program a file descriptor.
        node.process.stdin.close()
        self.running.add(node)

    def kill_node(self, node: Node) -> None:
        self.running.discard(node)
        node.kill()

    def stop_node(self, node: Node) -> None:
        self.running.discard(node)
        node.process.send_signal(signal.SIGTERM)
        self.lab.wait_for(f"node {node.id} to stop", lambda: node.process.poll() is not None, RECOVERY_SECONDS)
        if node.process.returncode:
            raise Aborted(f"node {node.id} has failed to stop cleanly: {node.why_stopped()}")

    def empty_disk(self, node: Node) -> None:
        shutil.rmtree(node.folder / "data")

    def wait_until_safe_to_stop(self, node: Node) -> None:
        question = ("cluster", "safe-to-stop", str(node.id))
        self.lab.wait_for(f"node {node.id} to be safe to stop", lambda: self.klamm(*question).is_ok, RECOVERY_SECONDS, every=2)

    def wait_until_in_sync(self) -> None:
        """A scarce resource makes `klamm cluster describe` fail during a peak, so this asks the nodes' own pages."""

        def are_in_sync() -> bool:
            return all(node.page("/readyz?in-sync") for node in self.all)

        self.lab.wait_for("all replicas to be in sync", are_in_sync, RECOVERY_SECONDS, every=2)
