"""Tests the chart in ./klamm: what it renders, what it refuses, and that its pods form a cluster."""

import os
import subprocess
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import yaml
from pods import HOST_IP, Manifest, Pod, create_network, of_kind, shell


def render(release: str, *values: str) -> list[Manifest]:
    options = [f"--values={Path(__file__).with_name('values.yaml')}", *(f"--set={value}" for value in values)]
    helm = subprocess.run(["helm", "template", "-n", "default", release, "./klamm", *options], capture_output=True, text=True, check=False)
    if helm.returncode:
        raise ValueError(helm.stderr)
    return [manifest for manifest in yaml.safe_load_all(helm.stdout) if manifest]


class ChartTest(unittest.TestCase):
    def test_values_reach_the_manifests(self) -> None:
        manifests = render("shop")
        nodes = of_kind(manifests, "StatefulSet")["shop-kafka-controller"]["spec"]
        claim = nodes["volumeClaimTemplates"][0]["spec"]
        self.assertEqual((claim["storageClassName"], claim["resources"]["requests"]["storage"]), ("fast", "20Gi"))
        self.assertEqual(nodes["template"]["spec"]["containers"][0]["image"], "registry.example.org/klamm:local")
        services = of_kind(manifests, "Service")
        self.assertEqual(services["shop-kafka-controller-2-external"]["spec"]["ports"][0]["nodePort"], 31092)
        monitored = of_kind(manifests, "ServiceMonitor")["shop-kafka"]["spec"]["selector"]["matchLabels"]
        self.assertEqual(monitored, services["shop-kafka-metrics"]["metadata"]["labels"])

    def test_the_monitor_relabels_like_prometheus_yml_and_then_by_the_values(self) -> None:
        [job] = yaml.safe_load((Path(__file__).parents[2] / "deploy/monitoring/prometheus.yml").read_text())["scrape_configs"]
        rules = [{key.replace("_label", "Label"): value for key, value in rule.items()} for rule in job["metric_relabel_configs"]]
        manifests = render("shop", "metrics.serviceMonitor.metricRelabelings[0].action=keep")
        [endpoint] = of_kind(manifests, "ServiceMonitor")["shop-kafka"]["spec"]["endpoints"]
        self.assertEqual(endpoint["metricRelabelings"], [*rules, {"action": "keep"}])

    def test_values_that_cant_be_honoured_are_refused(self) -> None:
        for value, message in {
            "listeners.client.protocol=SASL_PLAINTEXT": "Only PLAINTEXT works",
            "listeners.external.protocol=SSL": "Only PLAINTEXT works",
            "sasl.client.users={app}": "doesn't set up TLS, SASL or ACLs",
            "extraConfig=authorizer.class.name=StandardAuthorizer": "doesn't set up TLS, SASL or ACLs",
            "networkPolicy.allowExternal=false": "put a NetworkPolicy",
            "externalAccess.autoDiscovery.enabled=true": "autoDiscovery.enabled isn't supported",
            "controller.replicaCount=5": "needs 5 nodePorts",
            "controller.controllerOnly=true": "needs a broker.replicaCount",
        }.items():
            with self.subTest(value), self.assertRaisesRegex(ValueError, message):
                render("shop", value)

    def test_combined_nodes(self) -> None:
        self.run_cluster(render("combined"), broker=2, external=f"{HOST_IP}:31092")

    def test_separate_brokers(self) -> None:
        manifests = render("separate", "controller.controllerOnly=true", "controller.replicaCount=1", "broker.replicaCount=2")
        self.run_cluster(manifests, broker=101, external="b.test:9094")

    def run_cluster(self, manifests: list[Manifest], broker: int, external: str) -> None:
        sets = of_kind(manifests, "StatefulSet").values()
        pods = [Pod(manifests, owner, index) for owner in sets for index in range(owner["spec"]["replicas"])]
        for pod in pods:
            pod.start()
            pod.wait_for("livenessProbe")
        for pod in pods:
            pod.wait_for("readinessProbe")
        [job] = of_kind(manifests, "Job").values()
        [container] = job["spec"]["template"]["spec"]["containers"]
        os.environ.update({entry["name"]: entry["value"] for entry in container["env"]})
        subprocess.run(container["command"], check=True, timeout=60)
        shell("echo hello | klamm produce orders --timeout 50s")
        # A rolling update.
        for pod in reversed(pods):
            pod.stop()
            pod.start()
            pod.wait_for("readinessProbe")
        self.assertEqual(shell("klamm consume orders --timeout 50s --from-beginning -n 1"), "hello\n")
        topic = shell("klamm kafka-topics --bootstrap-server $KLAMM_BOOTSTRAP --describe --topic orders")
        self.assertRegex(topic, "PartitionCount: 2.*retention.ms=86400000")
        settings = shell(f"klamm kafka-configs --bootstrap-server $KLAMM_BOOTSTRAP --describe --all --broker {broker}")
        self.assertIn(f"EXTERNAL://{external}", settings)
        with ThreadPoolExecutor() as threads:
            list(threads.map(Pod.stop, pods))


create_network()
unittest.main()
