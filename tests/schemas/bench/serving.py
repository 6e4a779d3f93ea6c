"""The registry's failover, its load of `_schemas`, and look-ups. Clients ask a broker that doesn't lead `_schemas`."""

import json
import re
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import orders
from clusters import Cluster, Figures, Registry, running
from nodes import KLAMM
from rival import karapace

TOPIC = "_schemas"
FEW = 100
CONNECTIONS = 16


def _fill(registry: Registry, count: int) -> None:
    with ThreadPoolExecutor(CONNECTIONS) as pool:
        ids = set(pool.map(lambda number: registry.register(f"s{number}", orders.schema(f"Order{number}")), range(count)))
    if len(ids) != count:
        raise RuntimeError(f"{count} schemas got {len(ids)} ids")


def _store(cluster: Cluster, count: int) -> None:
    """Writes the topic as another registry would have, with one batch for each schema. That saves a flush for each."""
    lines = []
    for number in range(1, count + 1):
        version = {"subject": f"s{number}", "version": 1}
        key = {"keytype": "SCHEMA", **version, "magic": 1}
        value = {**version, "id": number, "schema": orders.schema(f"Order{number}"), "deleted": False}
        lines.append("|".join(json.dumps(part, separators=(",", ":")) for part in (key, value)))
    cluster.nodes[0].run(f"topic create {TOPIC} -p 1 -r 3 -c cleanup.policy=compact -c min.insync.replicas=2")
    produce = f"produce {TOPIC} -k | -X batch.num.messages=1 --timeout 120s -b 127.0.0.1:{cluster.nodes[0].port}"
    subprocess.run([KLAMM, *produce.split()], input="\n".join(lines), text=True, check=True)
    cluster.nodes[0].run(f"topic alter {TOPIC} -c flush.messages=1")
    cluster.registries[cluster.nodes[0]].ask(f"/schemas/ids/{count}")


def _failover_seconds(cluster: Cluster) -> float:
    cluster.wait_until_ready()
    leader, name = cluster.leader(TOPIC), f"Order{time.monotonic_ns()}"
    registry = cluster.registry_beside(leader)
    registry.register(f"{name}Before", orders.schema(f"{name}Before"))
    start = time.monotonic()
    leader.kill()
    registry.register(name, orders.schema(name))
    seconds = time.monotonic() - start
    leader.start()
    return seconds


def _restart_seconds(cluster: Cluster, count: int) -> tuple[float, float]:
    """The time until all subjects are listed: from the start of the processes, and from the election of a leader."""
    cluster.wait_until_ready()
    for node in cluster.nodes:
        node.kill()
    start = time.monotonic()
    for node in cluster.nodes:
        node.start()
    registry = cluster.registry_beside(cluster.leader(TOPIC))
    elected = time.monotonic()
    if len(registry.ask("/subjects")) < count:
        raise RuntimeError("subjects are missing after a restart")
    return time.monotonic() - start, time.monotonic() - elected


def _lookups_per_second(registry: Registry, ids: int) -> float:
    script, url = Path(__file__).with_name("ids.lua"), f"http://127.0.0.1:{registry.port}"
    report = subprocess.check_output(
        ["wrk", "-t1", f"-c{CONNECTIONS}", "-d2s", "--timeout=30s", "-s", script, url, "--", str(ids)], text=True
    )
    if "Non-2xx" in report or "Socket errors" in report:
        raise RuntimeError(report)
    return float(re.findall(r"Requests/sec:\s*(\S+)", report)[0])


def recovery(ports: list[int], many: int, runs: int) -> Figures:
    for count in (FEW, many):
        with running(ports) as cluster:
            _store(cluster, count)
            if count == many:
                registry = cluster.registry_beside(cluster.leader(TOPIC))
                yield f"{count:,} schemas: look-ups/s of all ids in turn", [_lookups_per_second(registry, count) for _ in range(runs)]
            yield f"{count:,} schemas: from `kill -9` of the leader to a registration, s", [_failover_seconds(cluster) for _ in range(runs)]
            restarts = [_restart_seconds(cluster, count) for _ in range(runs)]
            yield f"{count:,} schemas: from the start of all nodes to the list of subjects, s", [whole for whole, _ in restarts]
            yield f"{count:,} schemas: the load's part of that, s", [load for _, load in restarts]


def lookups(ports: list[int], tree: str | None, python: str, runs: int) -> Figures:
    with running(ports) as cluster:
        _fill(cluster.registries[cluster.nodes[0]], 1)
        start = time.monotonic()
        _fill(cluster.registries[cluster.nodes[0]], FEW)
        yield f"registrations/s of {CONNECTIONS} clients", [(FEW - 1) / (time.monotonic() - start)]
        ours = [_lookups_per_second(cluster.registry_beside(cluster.leader(TOPIC)), FEW) for _ in range(runs)]
        yield f"look-ups/s of {FEW} ids: Klamm", ours
        if tree:
            with karapace(tree, python, cluster, ports[-1]) as registry:
                # One client waits for its start.
                _fill(registry, 1)
                _fill(registry, FEW)
                theirs = [_lookups_per_second(registry, FEW) for _ in range(runs)]
            yield f"look-ups/s of {FEW} ids: Karapace", theirs
            yield "ratio", [one / other for one, other in zip(ours, theirs, strict=True)]
