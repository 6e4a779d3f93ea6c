"""Renders the chart in ./klamm, for a first installation or for an upgrade."""

import json
import subprocess
import tempfile
import threading
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import yaml
from pods import Manifest

PLAIN = ("values.yaml",)
SECURE = ("values.yaml", "secure-values.yaml")
KINDS = {
    "v1": "ConfigMap PersistentVolumeClaim Secret Service ServiceAccount",
    "apps/v1": "StatefulSet",
    "batch/v1": "Job",
    "monitoring.coreos.com/v1": "ServiceMonitor",
    "networking.k8s.io/v1": "NetworkPolicy",
    "policy/v1": "PodDisruptionBudget",
}


def render(
    release: str,
    *values: str,
    files: Sequence[str] = PLAIN,
    kubernetes: str = "1.35.0",
    installed: list[Manifest] | None = None,
    check: bool = False,
    apis: Sequence[str] = (),
) -> list[Manifest]:
    """Each value is an argument of --set, or of --set-json if it is a JSON object. The chart's lookups find `installed`.

    With `check`, it returns only the hooks that run before an upgrade, and else all other manifests.
    """
    options = [f"--values={Path(__file__).with_name(file)}" for file in files] + [f"--api-versions={api}" for api in apis]
    for value in values:
        if value.startswith("{"):
            options += [f"--set-json={key}={json.dumps(entry)}" for key, entry in json.loads(value).items()]
        else:
            options.append(f"--set={value}")
    with api_server(installed) as connection:
        command = ["helm", "template", "-n", "default", release, "./klamm", f"--kube-version={kubernetes}", *options, *connection]
        helm = subprocess.run(command, capture_output=True, text=True, check=False, timeout=60)
    if helm.returncode:
        raise ValueError(helm.stderr)
    manifests = filter(None, yaml.safe_load_all(helm.stdout))
    return [it for it in manifests if ("pre-upgrade" in it["metadata"]["annotations"].get("helm.sh/hook", "")) == check]


@contextmanager
def api_server(installed: list[Manifest] | None) -> Iterator[list[str]]:
    """Serves as much of Kubernetes' API as a dry run with `lookup` needs. Yields Helm's options for it."""
    if installed is None:
        yield []
        return
    answers: dict[str, Manifest] = {"/version": {"gitVersion": "v1.35.0", "major": "1", "minor": "35"}, "/api": {"versions": ["v1"]}}
    groups = []
    for version, kinds in KINDS.items():
        resources = [{"name": f"{kind.lower()}s", "kind": kind, "namespaced": True} for kind in kinds.split()]
        group, _, number = version.rpartition("/")
        answers[f"/apis/{version}" if group else "/api/v1"] = {"kind": "APIResourceList", "groupVersion": version, "resources": resources}
        if group:
            groups.append({"name": group, "versions": [{"groupVersion": version, "version": number}]})
    answers["/apis"] = {"groups": groups}
    for it in installed:
        prefix = "/api/v1" if it["apiVersion"] == "v1" else f"/apis/{it['apiVersion']}"
        answers[f"{prefix}/namespaces/default/{it['kind'].lower()}s/{it['metadata']['name']}"] = it

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            answer = answers.get(self.path.partition("?")[0])
            self.send_response(200 if answer else 404)
            self.send_header("Content-Type", "application/json")
            self.end_headers()
            self.wfile.write(json.dumps(answer or {}).encode())

        def log_message(self, format: str, *args: object) -> None:
            pass

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server, tempfile.NamedTemporaryFile() as empty:
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        try:
            yield [
                "--dry-run=server",
                "--disable-openapi-validation",
                "--take-ownership",
                f"--kubeconfig={empty.name}",
                f"--kube-apiserver=http://127.0.0.1:{server.server_port}",
            ]
        finally:
            server.shutdown()
