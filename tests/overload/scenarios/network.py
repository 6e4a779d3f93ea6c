"""Goals 5 and 6 for links."""

from functools import partial

from lab import MB, Lab
from loads.backfill import filled_topic
from loads.crowd import HEAVY_CLIENTS, Crowd
from loads.fetching import download
from loads.producing import repeat_request
from messages import batch, produce
from nodes import Nodes
from witnesses.bystanders import Bystanders
from witnesses.diagnosis import Diagnosis, judge_recovery
from witnesses.roles import Roles


def full_link(lab: Lab) -> None:
    """250 consumers read from one node, though three fill its link. All links have 80 Mbit/s and a queue of 300 ms."""
    nodes = Nodes(lab)
    nodes.start()
    filled_topic(nodes, "history", 3, 6 * MB)
    bystanders, roles = Bystanders(nodes), Roles(nodes)
    for node in nodes.all:
        node.link.limit(80, queue_ms=300)
    leader = nodes.active_controller().id % 3 + 1
    consume = partial(download, nodes.brokers[leader], "history", nodes.led_by(leader, "history")[0])

    crowd = Crowd(lab)
    crowd.add(3, consume)
    nodes.run_for(1)
    capacity = nodes.rate_of(crowd.done, 3)
    diagnosis = Diagnosis(nodes, "network", [leader], HEAVY_CLIENTS)
    crowd.add(247, consume, within=2)
    goodput = nodes.rate_of(crowd.done, 30 if lab.short else 60)
    lab.at_least(
        f"goal 5, with {crowd.failures()} connections lost, goodput of {capacity / MB:.1f} MB/s", 100 * goodput / capacity, 70, "%"
    )
    diagnosis.judge()
    crowd.stop()
    judge_recovery(nodes)
    roles.judge()
    bystanders.judge()


def slow_follower(lab: Lab) -> None:
    """100 producers send batches of 900 kB to one partition, whose follower has a link of 40 Mbit/s."""
    nodes = Nodes(lab)
    nodes.start()
    nodes.create_topic("large", 3)
    bystanders = Bystanders(nodes)
    controller = nodes.active_controller()
    leader, follower = (node for node in nodes.all if node is not controller)
    follower.link.limit(40, queue_ms=10)

    request = produce("large", nodes.led_by(leader.id, "large"), batch(900_000))
    crowd = Crowd(lab)
    # Together they offer ten times the link's rate.
    crowd.add(100, partial(repeat_request, nodes.brokers[leader.id], request, 1.8), within=1.8)
    goodput = nodes.rate_of(crowd.done, 20 if lab.short else 45) * len(request.body)
    lab.at_least("goal 5, goodput of the follower's link", 100 * goodput * 8 / 40e6, 70, "%")
    crowd.stop()
    # Over the slow link, the follower would need minutes for its backlog.
    follower.link.limit(10_000, queue_ms=10)
    nodes.wait_until_healthy()
    bystanders.judge()
