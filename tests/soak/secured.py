"""Three nodes with TLS, SCRAM, Kerberos, ACLs, a schema registry and backups, each with limited memory, CPU and disk."""

import json
import secrets
import shutil
import signal
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from bucket import mount_bucket
from kdc import Kdc
from lab import Aborted, Lab, run
from machine.disk import Disk
from nodes import CLIENT_PORT, CONTROLLER_PORT, Node, Nodes
from plan import DISK_BYTES, MEMORY_BYTES, Plan
from trail_rules import End

INODES = 100_000
REGISTRY_PORT = 8081
RECOVERY_SECONDS = 600
KERBEROS_USER = "alice"
# The overload tests set these, and a user needn't.
LEFT_AT_DEFAULT = {
    "default.replication.factor",
    "min.insync.replicas",
    "offsets.topic.replication.factor",
    "offsets.topic.num.partitions",
    "group.initial.rebalance.delay.ms",
}


def write_properties(file: Path, settings: dict[str, object]) -> Path:
    file.write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
    return file


class SecuredNodes(Nodes):
    def __init__(self, lab: Lab, plan: Plan, binary: Path) -> None:
        super().__init__(lab, memory_bytes=MEMORY_BYTES)
        run("ip", "link", "set", "lo", "up")
        self.password = secrets.token_hex(16)
        self.bucket = mount_bucket(lab, plan.bucket_disk_bytes())
        self.ca_file = lab.data / "ca.pem"
        self._create_certificates()
        self.kdc = Kdc(lab)
        self._keytabs = {node: self.kdc.add(f"kafka/{node.link.host}") for node in self.all}
        self._environment = {"KRB5_CONFIG": str(self.kdc.conf)}
        self._disk_rate = plan.disk_rate()
        self.options += ["--command-config", str(self.client_file("admin")), "--timeout=60s"]
        self.patience = 180
        self.disks = {node.id: Disk(lab, node.folder, node.cgroup, DISK_BYTES, INODES) for node in self.all}
        # The nodes that must not exit.
        self.running: set[Node] = set()
        self.ends: list[End] = []
        for node in self.all:
            node.binary = str(binary)
            node.cgroup.limit_cpu(plan.cores)
            self.disks[node.id].limit(self._disk_rate)
            write_properties(node.properties, self._settings(node, False))

    def _create_certificates(self) -> None:
        data = self.lab.data
        new = ["openssl", "req", "-x509", "-days", 365, "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"]
        run(*new, "-subj", "/CN=soak CA", "-addext", "keyUsage=keyCertSign", "-keyout", data / "ca.key", "-out", self.ca_file)
        names = "subjectAltName=" + ",".join(f"IP:{node.link.host}" for node in self.all)
        signed = ["-CA", self.ca_file, "-CAkey", data / "ca.key", "-addext", "basicConstraints=CA:FALSE", "-addext", names]
        certificate = run(*new, "-subj", "/CN=node", "-keyout", data / "node.key", *signed)
        (data / "node.pem").write_text(f"{(data / 'node.key').read_text()}{certificate}\n")

    def _login(self, user: str) -> str:
        return f'org.apache.kafka.common.security.scram.ScramLoginModule required username="{user}" password="{self.password}";'

    def _trust(self) -> dict[str, object]:
        return {"ssl.truststore.type": "PEM", "ssl.truststore.location": self.ca_file}

    def client_file(self, user: str) -> Path:
        login = {"sasl.mechanism": "SCRAM-SHA-512", "sasl.jaas.config": self._login(user)}
        if user == KERBEROS_USER:
            login = {"sasl.mechanism": "GSSAPI", "sasl.jaas.config": self.kdc.add(user), "sasl.kerberos.service.name": "kafka"}
        settings = {"bootstrap.servers": self.bootstrap, "security.protocol": "SASL_SSL"} | login | self._trust()
        return write_properties(self.lab.data / f"{user}.properties", settings)

    def librdkafka_settings(self, user: str) -> dict[str, Any]:
        login = {"sasl.mechanism": "SCRAM-SHA-512", "sasl.username": user, "sasl.password": self.password}
        trust = {"security.protocol": "SASL_SSL", "ssl.ca.location": str(self.ca_file)}
        return {"bootstrap.servers": self.bootstrap, "log_level": 0} | login | trust

    def report(self, *arguments: str) -> Any:
        """A command's JSON. A command that reports a problem prints it too, before it fails."""
        text = self.klamm(*arguments, "--output=json").text
        try:
            return json.JSONDecoder().raw_decode(text)[0]
        except ValueError:
            raise Aborted(f"`klamm {' '.join(arguments)}` has failed: {text}") from None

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
            "offsets.topic.segment.bytes": 16 << 20,
            "transaction.state.log.segment.bytes": 16 << 20,
            "share.coordinator.state.topic.segment.bytes": 16 << 20,
        }
        basics = {key: value for key, value in super()._settings(node, secure_listener).items() if key not in LEFT_AT_DEFAULT}
        return basics | security | backup | turnover

    def upgrade(self, node: Node) -> None:
        """The node's next start has the binary under test, and accepts Kerberos, which the earlier release can't."""
        node.binary = self.lab.binary
        kerberos = {
            "listener.name.clients.sasl.enabled.mechanisms": "SCRAM-SHA-512,GSSAPI",
            "listener.name.clients.gssapi.sasl.jaas.config": self._keytabs[node],
            "sasl.kerberos.service.name": "kafka",
        }
        write_properties(node.properties, self._settings(node, False) | kerberos)

    def start_node(self, node: Node) -> None:
        server = ["env", *(f"{name}={value}" for name, value in self._environment.items()), node.binary, "server", node.properties]
        node.process = self.lab.spawn(f"node{node.id}", *node.cgroup.enter(), *node.link.enter, *server)
        assert node.process.stdin
        # Otherwise each restart would cost this program a file descriptor.
        node.process.stdin.close()
        self.running.add(node)

    def kill_node(self, node: Node) -> None:
        self.running.discard(node)
        node.kill()
        self.ends.append(End(node.id, time.time(), is_clean=False))

    def cut_power(self) -> None:
        """Ends all nodes at once, and drops what their disks haven't synced. They then start as after a reboot."""
        self.running.clear()
        for node in self.all:
            node.process.kill()
        for node in self.all:
            self.kill_node(node)
        canaries = {node.id: node.folder / "unsynced" for node in self.all}
        for id, disk in self.disks.items():
            canaries[id].write_text("never synced")
            disk.cut_power()
        for disk in self.disks.values():
            disk.mount()
        # The kernel may write one of them back just in time.
        if all(file.exists() and file.stat().st_size for file in canaries.values()):
            raise Aborted("the power cut doesn't work: all disks have kept a file that wasn't synced")
        for file in canaries.values():
            file.unlink(missing_ok=True)
        self._environment["KLAMM_BOOT_ID"] = f"power-cut-{len(self.ends)}"

    def stop_node(self, node: Node) -> None:
        self.running.discard(node)
        node.process.send_signal(signal.SIGTERM)
        self.lab.wait_for(f"node {node.id} to stop", lambda: node.process.poll() is not None, RECOVERY_SECONDS)
        if node.process.returncode:
            raise Aborted(f"node {node.id} has failed to stop cleanly: {node.why_stopped()}")
        self.ends.append(End(node.id, time.time(), is_clean=True))

    @contextmanager
    def at_full_speed(self) -> Iterator[None]:
        for disk in self.disks.values():
            disk.release()
        yield
        for disk in self.disks.values():
            disk.limit(self._disk_rate)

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
