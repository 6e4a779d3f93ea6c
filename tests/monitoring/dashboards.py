#!/usr/bin/env python3
"""Counts the queries and panels of Grafana dashboards that find data. `prometheus` must be on the PATH.

Prometheus scrapes three nodes under light load, with deploy/monitoring/prometheus.yml and the labels of Strimzi's pods.
With --prometheus, the script starts nothing and queries that server instead. docs/reference/dashboards.md has the steps for Kubernetes.
A panel counts if all of its queries return a number. The exit code is 1 if an alert rule can't be evaluated.
"""

import argparse
import json
import re
import shutil
import socket
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any
from urllib.parse import urlencode

from dev_cluster import ROOT, DevCluster, get, wait_until

POD_LABELS = {"namespace": "test", "strimzi_io_cluster": "klamm", "strimzi_io_name": "klamm-kafka", "container": "kafka"}
# All other variables are set to "All".
VARIABLES = {"kubernetes_namespace": "test", "strimzi_cluster_name": "klamm", "job": "kafka", "instance": "cluster", "__rate_interval": "1m"}


def start_prometheus(cluster: DevCluster) -> str:
    targets = [
        {"targets": [address], "labels": {**POD_LABELS, "kubernetes_pod_name": f"klamm-kafka-{at}"}}
        for at, address in enumerate(cluster.http)
    ]
    config = shutil.copytree(ROOT / "deploy/monitoring", cluster.directory / "monitoring") / "prometheus.yml"
    listed = "\n      ".join(f"- {json.dumps(target)}" for target in targets)
    config.write_text(re.sub(r"- targets: .*", listed, config.read_text()).replace("15s", "3s"))
    with socket.create_server(("127.0.0.1", 0)) as free:
        address = f"127.0.0.1:{free.getsockname()[1]}"
    options = [f"--config.file={config}", f"--storage.tsdb.path={cluster.directory}/tsdb", f"--web.listen-address={address}"]
    cluster.start(["prometheus", "--log.level=warn", *options])
    return f"http://{address}"


def start_loaded_cluster(stack: ExitStack) -> DevCluster:
    cluster = DevCluster(stack, nodes=3)
    cluster.run("topic create orders -p 6 -r 3")
    cluster.start(cluster.command("bench latency --topic orders --rate 20 --duration 10m"))
    cluster.start(cluster.command("consume orders --group readers --from-beginning"))
    return cluster


def has_data(api: str, query: str) -> bool:
    query = re.sub(r"\$\{?(\w+)\}?", lambda variable: VARIABLES.get(variable[1], ".*"), query)
    result = json.loads(get(f"{api}/query?{urlencode({'query': query})}"))["data"]["result"]
    return any(series["value"][1] != "NaN" for series in result)


def panels(parent: dict[str, Any]) -> Iterator[tuple[str, list[str]]]:
    for child in parent.get("rows", []) + parent.get("panels", []):
        if queries := [target["expr"] for target in child.get("targets", []) if target.get("expr")]:
            yield child["title"], queries
        yield from panels(child)


def report(api: str, path: Path) -> None:
    found = [(title, [has_data(api, query) for query in queries]) for title, queries in panels(json.loads(path.read_text()))]
    answers = [answer for _, of_panel in found for answer in of_panel]
    empty = [title for title, of_panel in found if not all(of_panel)]
    print(f"{path.name}: {sum(answers)} of {len(answers)} queries, {len(found) - len(empty)} of {len(found)} panels")
    for title in empty:
        print(f"  no data: {title}")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("dashboards", nargs="*", type=Path, help="JSON files, measured after Klamm's own dashboard")
    parser.add_argument("--prometheus", metavar="URL", help="a server that scrapes the Helm release `klamm` in the namespace `test`")
    arguments = parser.parse_args()
    dashboards = [ROOT / "deploy/monitoring/dashboard.json", *arguments.dashboards]
    with ExitStack() as stack:
        server = arguments.prometheus or start_prometheus(start_loaded_cluster(stack))
        api = f"{server.rstrip('/')}/api/v1"
        wait_until("five scrapes with a lag", lambda: has_data(api, "count_over_time(kafka_consumergroup_lag[5m]) >= 5"))
        for path in dashboards:
            report(api, path)
        rules = [rule for group in json.loads(get(f"{api}/rules"))["data"]["groups"] for rule in group["rules"]]
    broken = [rule["name"] for rule in rules if rule["health"] != "ok"]
    print(f"{len(rules)} alert rules; broken: {broken}; active: {[rule['name'] for rule in rules if rule['alerts']]}")
    return int(bool(broken))


if __name__ == "__main__":
    raise SystemExit(main())
