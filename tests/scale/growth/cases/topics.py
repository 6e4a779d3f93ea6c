"""Many topics of one partition, and many deleted topics that are kept for an undelete."""

import itertools

from growth.calls import commit, configure, create_topics, delete_topics, find_coordinator, list_offset, offsets, write
from growth.cluster import Cluster, chunks
from growth.meter import ROUNDS, Meter
from messages import metadata

TOPIC = "first"
IN_A_REQUEST = 20
CHANGES = 10
# A broker syncs the logs of deleted topics in rounds with this interval. The usual size is done before the first round.
KEPT_ROUND_S = 1


def _start(cluster: Cluster) -> None:
    """With a group coordinator, because it reacts to each change of topics."""
    cluster.start()
    cluster.create_topic(TOPIC)
    cluster.retry(lambda: cluster.ask(find_coordinator()))
    cluster.retry(lambda: cluster.ask(commit("group", offsets(TOPIC, 1, 0))))


def _create_and_write(cluster: Cluster, names: list[str]) -> None:
    cluster.ask(create_topics(names))
    cluster.retry(lambda: cluster.ask_all(map(write, names)))


def _single_changes(cluster: Cluster, meter: Meter) -> None:
    created, deleted = itertools.tee([f"single.{number}"] for number in range(ROUNDS * CHANGES))
    meter.request("creation with a write", lambda: _create_and_write(cluster, next(created)), CHANGES)
    meter.request("deletion", lambda: cluster.ask(delete_topics(next(deleted))), CHANGES)


def topics(cluster: Cluster, meter: Meter, size: int) -> None:
    _start(cluster)
    with meter.total("create and write"):
        for names in chunks((f"topic.{number}" for number in range(size)), IN_A_REQUEST):
            _create_and_write(cluster, names)
    connection, limits = cluster.connect(), itertools.count(1 << 30)
    meter.request("write", lambda: cluster.ask(write(TOPIC)))
    meter.request("topic's metadata", lambda: metadata(connection, TOPIC))
    meter.request("change of a setting", lambda: cluster.ask(configure(TOPIC, {"retention.bytes": next(limits)})), CHANGES)
    _single_changes(cluster, meter)
    meter.start_after_kill(lambda: cluster.ask(list_offset(f"topic.{size - 1}")))


def kept_topics(cluster: Cluster, meter: Meter, size: int) -> None:
    _start(cluster)
    with meter.total("create, write and delete", KEPT_ROUND_S):
        for names in chunks((f"topic.{number}" for number in range(size)), IN_A_REQUEST):
            _create_and_write(cluster, names)
            cluster.ask(delete_topics(names))
    _single_changes(cluster, meter)
    # The command finds the topic in the list of all deletions, so its cost depends on their number.
    with meter.total("list all and undelete one"):
        cluster.nodes[0].run("topic undelete single.0")
    meter.start_after_kill(lambda: cluster.ask(list_offset("single.0")))
