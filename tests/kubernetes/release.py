"""One Helm release in a namespace of its own. The folders ./new and ./old have the charts for the images' tags."""

import base64
import json
import subprocess
import time
from collections.abc import Callable
from typing import Any


class CommandError(Exception):
    """A command failed. The message has its output."""


def run(*command: str, text: str = "") -> str:
    done = subprocess.run(command, input=text, capture_output=True, text=True, timeout=400, check=False)
    if done.returncode:
        raise CommandError(f"{' '.join(command)}\n{done.stdout}{done.stderr}")
    return done.stdout


def until(what: str, condition: Callable[[], object]) -> None:
    """Waits until the condition is true, and none of its commands fails."""
    deadline = time.monotonic() + 240
    while True:
        reason = ""
        try:
            if condition():
                return
        except CommandError as error:
            reason = str(error)
        assert time.monotonic() < deadline, f"timed out: {what}\n{reason}"
        time.sleep(2)


def without_login() -> dict[str, Any]:
    return {"listeners": {kind: {"protocol": "PLAINTEXT"} for kind in ("client", "controller", "interbroker")}}


def pod(index: int) -> str:
    return f"events-klamm-controller-{index}"


class Release:
    def __init__(self, namespace: str) -> None:
        self.namespace = namespace
        self.values: dict[str, Any] = without_login()
        run("kubectl", "create", "namespace", namespace)
        run("kubectl", "label", "namespace", namespace, "pod-security.kubernetes.io/enforce=restricted")

    def kubectl(self, *words: str, text: str = "") -> str:
        return run("kubectl", "-n", self.namespace, *words, text=text)

    def get(self, *words: str) -> Any:
        return json.loads(self.kubectl("get", *words, "-o", "json"))

    def helm(self, *words: str) -> str:
        return run("helm", "-n", self.namespace, *words, text=json.dumps(self.values))

    def options(self, *settings: str, version: str = "new") -> list[str]:
        options = [f"--set={it}" for it in ("image.registry=registry.example.org", f"image.tag={version}", *settings)]
        return ["events", f"./{version}/deploy/helm", "--values=-", *options]

    def apply(self, *settings: str, version: str = "new", has_hooks: bool = True) -> None:
        """Installs or upgrades, with `values` and these arguments of --set."""
        self.helm("upgrade", "--install", *self.options(*settings, version=version), f"--no-hooks={not has_hooks}")

    def roll_back(self, revision: int) -> None:
        try:
            self.helm("rollback", "events", str(revision))
        finally:
            # Helm leaves a refused rollback pending.
            self.kubectl("delete", "secret", "-l", "name=events,status=pending-rollback")

    def uninstall(self) -> None:
        self.helm("uninstall", "events")

    def install(self, *settings: str, version: str = "new") -> None:
        self.apply(*settings, version=version)
        self.wait_until_healthy()
        self.klamm("topic create --if-not-exists orders --partitions 12")

    def refusal(self, *settings: str) -> str:
        return self.refusal_of(lambda: self.apply(*settings))

    def refusal_of(self, command: Callable[[], object]) -> str:
        """The output of a command of Helm that must fail, and change nothing."""

        def state() -> object:
            return [it.get("spec") or it["data"] for it in self.get("statefulsets,configmaps")["items"]], self.pods()

        before = state()
        try:
            command()
        except CommandError as error:
            assert state() == before, f"the refused upgrade changed something: {error}"
            output = str(error).partition("\n")[2]
            print(output)
            return output
        raise AssertionError("Helm accepted the change")

    def klamm(self, command: str, text: str = "") -> str:
        login = ["--command-config=/shared/client.properties"] if "sasl" in self.values else []
        return self.kubectl("exec", f"--stdin={bool(text)}", pod(0), "--", "klamm", *command.split(), *login, text=text)

    def secret(self, suffix: str, key: str) -> str:
        return base64.b64decode(self.get("secret", f"events-klamm-{suffix}")["data"][key]).decode()

    def pods(self) -> set[str]:
        """The UIDs of the nodes' pods."""
        return {it["metadata"]["uid"] for it in self.get("pods", "-l", "klamm/broker")["items"]}

    def voters(self) -> list[int]:
        replicas = json.loads(self.klamm("quorum describe -o json"))["replicas"]
        return sorted(it["node"] for it in replicas if it["role"].lower() != "observer")

    def wait_for_pods(self) -> None:
        def is_settled(item: dict[str, Any]) -> bool:
            status, metadata = item["status"], item["metadata"]
            if item["kind"] == "Pod":
                return "deletionTimestamp" not in metadata
            counts = {status.get(key) for key in ("replicas", "updatedReplicas", "readyReplicas")}
            return status.get("observedGeneration") == metadata["generation"] and counts == {item["spec"]["replicas"]}

        until("all pods are updated and ready", lambda: all(map(is_settled, self.get("statefulsets,pods")["items"])))

    def wait_until_healthy(self) -> None:
        self.wait_for_pods()
        until("the cluster is healthy", lambda: self.klamm("cluster describe"))

    def evict(self, name: str) -> bool:
        """Returns false if the disruption budget forbids it."""
        body = json.dumps({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}})
        try:
            self.kubectl("create", f"--raw=/api/v1/namespaces/{self.namespace}/pods/{name}/eviction", "-f-", text=body)
        except CommandError as error:
            if "disruption budget" not in str(error):
                raise
            return False
        return True

    def lose_volumes(self, *indexes: int) -> None:
        self.kubectl("delete", "pvc", "--wait=false", *(f"data-{pod(it)}" for it in indexes))
        self.delete_pods(*map(pod, indexes))

    def delete_pods(self, *selection: str) -> None:
        """kubectl's own wait can miss the end of a pod that is replaced under the same name, and then never returns."""
        uids = set(self.kubectl("get", "pods", *selection, "-o=jsonpath={..metadata.uid}").split())
        self.kubectl("delete", "pods", "--wait=false", *selection)
        until("the pods have ended", lambda: not uids & self.pods())
