"""What the brokers pay for the check of records, and for a registry that is off.

The machine's speed drifts by more than these costs. So the variants take short turns, and are compared within each round.
"""

import time
from contextlib import ExitStack
from random import Random
from statistics import median

import orders
from clusters import CLUSTER_PORTS, Figures, running
from producer import Producer, batch_of

BATCH_BYTES = 256 * 1024
BATCHES_IN_A_TURN = 4
INVALID_RECORD = 87
IDLE_S = 5


def _values(schema_id: int, items: int) -> list[bytes]:
    random = Random(1)
    count = BATCH_BYTES // len(orders.value(schema_id, items, random))
    return [orders.value(schema_id, items, random) for _ in range(count)]


def _take_turns(producers: dict[str, Producer], values: list[bytes], rounds: int) -> dict[str, list[float]]:
    """The CPU seconds of all brokers for 1 GB of values, in each round but a first one."""
    batch, gigabytes, random = batch_of(values), BATCHES_IN_A_TURN * sum(map(len, values)) / 1e9, Random(1)
    costs: dict[str, list[float]] = {name: [] for name in producers}
    for _ in range(1 + rounds):
        for name in random.sample(list(producers), len(producers)):
            costs[name].append(producers[name].cpu_seconds_for(batch, BATCHES_IN_A_TURN) / gigabytes)
    return {name: samples[1:] for name, samples in costs.items()}


def _extra(costs: list[float], bases: list[float]) -> float:
    return median(cost - base for cost, base in zip(costs, bases, strict=True))


def checks(ports: list[int], items: int, rounds: int) -> Figures:
    with running(ports) as cluster:
        levels = {"off": "off", "control": "off", "id": "id", "content": "content"}
        producers = {name: Producer(cluster, name, f"-c klamm.schema.value={level}") for name, level in levels.items()}
        (schema_id,) = {cluster.registries[cluster.nodes[0]].register(f"{name}-value", orders.schema("Order")) for name in levels}
        values = _values(schema_id, items)
        costs = _take_turns(producers, values, rounds)
        # The figures count only if the checks were on.
        producers["id"].send(batch_of([*values, b"no id"]), expected_error=INVALID_RECORD)
        producers["content"].send(batch_of([*values, values[0][:-1]]), expected_error=INVALID_RECORD)
    size, base = f"records of {sum(map(len, values)) // len(values)} B", median(costs["off"])
    yield f"{size}: broker CPU without a check, s/GB", [base]
    for name, label in [("control", "a second topic without a check (noise)"), ("id", "`id`"), ("content", "`content`")]:
        yield f"{size}: {label} adds, %", [100 * _extra(costs[name], costs["off"]) / base]
    yield f"{size}: `content` checks, MB for each added CPU second", [1000 / _extra(costs["content"], costs["off"])]


def unused(ports: list[int], baseline: str | None, rounds: int) -> Figures:
    with ExitStack() as stack:
        starts = {"registry on": running(ports), "registry off": running(ports[CLUSTER_PORTS:], has_registry=False)}
        if baseline:
            starts["baseline"] = running(ports[2 * CLUSTER_PORTS :], has_registry=False, binary=baseline)
        clusters = {name: stack.enter_context(start) for name, start in starts.items()}
        time.sleep(IDLE_S)
        before = {name: cluster.cpu_seconds() for name, cluster in clusters.items()}
        time.sleep(IDLE_S)
        for name, cluster in clusters.items():
            yield f"{name}: CPU of three idle nodes, % of a core", [100 * (cluster.cpu_seconds() - before[name]) / IDLE_S]
            yield f"{name}: private memory of an idle node, MB", [node.private_mb() for node in cluster.nodes]
            yield f"{name}: threads of an idle node", [node.threads() for node in cluster.nodes]
        producers = {name: Producer(cluster, "plain") for name, cluster in clusters.items()}
        for name, costs in _take_turns(producers, _values(1, items=1), rounds).items():
            yield f"{name}: broker CPU for small records, s/GB", [median(costs)]
