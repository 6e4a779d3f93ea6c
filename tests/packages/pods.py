"""Runs the pods of a rendered chart without Kubernetes. Each has its own address and mounts. /etc/hosts stands for DNS."""

import subprocess
import tempfile
import time
from pathlib import Path
from typing import Any

Manifest = dict[str, Any]
HOST_IP = "198.18.0.1"
DOMAIN = "default.svc.cluster.local"


def shell(command: str) -> str:
    return subprocess.check_output(["bash", "-ec", command], text=True, timeout=60)


def of_kind(manifests: list[Manifest], kind: str) -> dict[str, Manifest]:
    return {manifest["metadata"]["name"]: manifest for manifest in manifests if manifest["kind"] == kind}


def create_network() -> None:
    shell(f"ip link add pods type bridge; ip address add {HOST_IP}/24 dev pods; ip link set pods up")


class Pod:
    """One pod of a StatefulSet."""

    last_number = 1

    def __init__(self, manifests: list[Manifest], owner: Manifest, index: int) -> None:
        Pod.last_number += 1
        self.name = f"{owner['metadata']['name']}-{index}"
        self.address = f"198.18.0.{Pod.last_number}"
        self.network = f"pod{Pod.last_number}"
        self.template = owner["spec"]["template"]
        self.container = self.template["spec"]["containers"][0]
        self.files = Path(tempfile.mkdtemp())
        shell(f"""ip netns add {self.network}
            ip link add {self.network} up master pods type veth peer name eth0 netns {self.network}
            ip -n {self.network} address add {self.address}/24 dev eth0
            ip -n {self.network} link set eth0 up
            ip -n {self.network} link set lo up""")
        self._publish(manifests, owner["spec"]["serviceName"])
        self._create_volumes(manifests)

    def _publish(self, manifests: list[Manifest], subdomain: str) -> None:
        for name, service in of_kind(manifests, "Service").items():
            if service["spec"]["selector"].items() <= self.template["metadata"]["labels"].items():
                host = f"{self.name}.{name}" if name == subdomain else name
                shell(f"echo {self.address} {host}.{DOMAIN} >>/etc/hosts")

    def _create_volumes(self, manifests: list[Manifest]) -> None:
        group = self.template["spec"]["securityContext"]["fsGroup"]
        for mount in self.container["volumeMounts"]:
            shell(f"install -d -m 775 -g {group} {self.files / mount['name']}; mkdir -p {mount['mountPath']}")
        for volume in self.template["spec"]["volumes"]:
            if "configMap" in volume:
                for name, text in of_kind(manifests, "ConfigMap")[volume["configMap"]["name"]]["data"].items():
                    (self.files / volume["name"] / name).write_text(text)

    def start(self) -> None:
        fields = {"metadata.name": self.name, "status.hostIP": HOST_IP}
        environment = {entry["name"]: fields[entry["valueFrom"]["fieldRef"]["fieldPath"]] for entry in self.container["env"]}
        environment |= {"PATH": "/usr/local/bin:/usr/bin:/usr/sbin:/bin:/sbin", "RUST_LOG": "error,openraft=off"}
        steps = [f"mount --bind {self.files / mount['name']} {mount['mountPath']}" for mount in self.container["volumeMounts"]]
        user = self.container["securityContext"]
        steps.append(f'exec setpriv --reuid {user["runAsUser"]} --regid {user["runAsGroup"]} --clear-groups "$@"')
        command = ["ip", "netns", "exec", self.network, "bash", "-ec", ";".join(steps), "pod", *self.container["command"]]
        self.process = subprocess.Popen(command, env=environment, cwd="/")

    def wait_for(self, probe: str) -> None:
        request = self.container[probe]["httpGet"]
        port = next(port["containerPort"] for port in self.container["ports"] if port["name"] == request["port"])
        command = ["klamm", "healthcheck", "--url", f"http://{self.address}:{port}{request['path']}"]
        deadline = time.monotonic() + 60
        while (answer := subprocess.run(command, capture_output=True, check=False)).returncode:
            assert self.process.poll() is None and time.monotonic() < deadline, f"{self.name}: {answer}"
            time.sleep(0.1)

    def stop(self) -> None:
        self.process.terminate()
        assert self.process.wait(self.template["spec"]["terminationGracePeriodSeconds"]) == 0, self.name
