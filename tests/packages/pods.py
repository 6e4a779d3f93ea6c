"""Runs the pods of a rendered chart without Kubernetes. Each has its own address and mounts. /etc/hosts stands for DNS."""

import base64
import subprocess
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

Manifest = dict[str, Any]
HOST_IP = "198.18.0.1"
DOMAIN = "default.svc.cluster.local"


def shell(command: str) -> str:
    return subprocess.check_output(["bash", "-ec", command], text=True, timeout=60)


def of_kind(manifests: list[Manifest], kind: str) -> dict[str, Manifest]:
    return {manifest["metadata"]["name"]: manifest for manifest in manifests if manifest["kind"] == kind}


def secret(manifests: list[Manifest], name: str) -> dict[str, bytes]:
    return {key: base64.b64decode(value) for key, value in of_kind(manifests, "Secret")[name]["data"].items()}


def create_network() -> None:
    shell(f"ip link add pods type bridge; ip address add {HOST_IP}/24 dev pods; ip link set pods up")


class Pod:
    """One pod of a StatefulSet or a Job."""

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
        self._publish(manifests, owner["spec"].get("serviceName", ""))
        self.fill_volumes(manifests)

    def _publish(self, manifests: list[Manifest], subdomain: str) -> None:
        labels = self.template["metadata"]["labels"] | {"statefulset.kubernetes.io/pod-name": self.name}
        for name, service in of_kind(manifests, "Service").items():
            if service["spec"]["selector"].items() <= labels.items():
                host = f"{self.name}.{name}" if name == subdomain else name
                shell(f"echo {self.address} {host}.{DOMAIN} >>/etc/hosts")

    def fill_volumes(self, manifests: list[Manifest]) -> None:
        # The claim `data` isn't among the volumes of the template.
        volumes: list[Manifest] = [{"name": "data"}, *self.template["spec"].get("volumes", [])]
        for volume in volumes:
            folder, files = self.files / volume["name"], {}
            shell(f"install -d -m 777 {folder}")
            if "configMap" in volume:
                files = {name: text.encode() for name, text in of_kind(manifests, "ConfigMap")[volume["configMap"]["name"]]["data"].items()}
            elif "secret" in volume:
                files = secret(manifests, volume["secret"]["secretName"])
            for name, content in files.items():
                (folder / name).write_bytes(content)

    def start(self) -> None:
        fields = {
            "metadata.name": self.name,
            "status.hostIP": HOST_IP,
            "metadata.labels['topology.kubernetes.io/zone']": f"zone-{self.name[-1]}",
        }
        environment = {
            entry["name"]: entry.get("value") or fields[entry["valueFrom"]["fieldRef"]["fieldPath"]] for entry in self.container["env"]
        }
        environment |= {"PATH": "/usr/local/bin:/usr/bin:/usr/sbin:/bin:/sbin", "RUST_LOG": "error,openraft=off"}
        # The pod has a root directory of its own, so that its mount points don't appear on this machine.
        root = self.files / "root"
        mounts = {path: path for path in ("/bin", "/dev", "/etc", "/lib", "/lib64", "/proc", "/sys", "/usr") if Path(path).exists()}
        mounts |= {mount["mountPath"]: str(self.files / mount["name"]) for mount in self.container.get("volumeMounts", [])}
        steps = [f"mkdir -p {root}{target}; mount --rbind {source} {root}{target}" for target, source in mounts.items()]
        user = self.container["securityContext"]
        steps.append(f'exec chroot {root} setpriv --reuid {user["runAsUser"]} --regid {user["runAsGroup"]} --clear-groups "$@"')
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


def start_nodes(manifests: list[Manifest]) -> list[Pod]:
    sets = of_kind(manifests, "StatefulSet").values()
    pods = [Pod(manifests, owner, index) for owner in sets for index in range(owner["spec"]["replicas"])]
    for pod in pods:
        pod.start()
        pod.wait_for("livenessProbe")
    for pod in pods:
        pod.wait_for("readinessProbe")
    return pods


def run_job(manifests: list[Manifest]) -> None:
    [job] = of_kind(manifests, "Job").values()
    pod = Pod(manifests, job, 0)
    pod.start()
    assert pod.process.wait(60) == 0, pod.name


def roll(pods: list[Pod]) -> None:
    for pod in reversed(pods):
        pod.stop()
        pod.start()
        pod.wait_for("readinessProbe")


def stop_nodes(pods: list[Pod]) -> None:
    with ThreadPoolExecutor() as threads:
        list(threads.map(Pod.stop, pods))
