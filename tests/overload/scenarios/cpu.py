"""Goal 5 for CPU and logins. Each scenario first measures the capacity, so it suits any binary and any machine."""

from functools import partial

from lab import Aborted, Lab
from loads.crowd import HEAVY_CLIENTS, Crowd
from loads.logins import Logins
from loads.producing import repeat_request
from messages import batch, produce
from nodes import SECURE_PORT, Node, Nodes
from wire import Address
from witnesses.bystanders import Bystanders
from witnesses.diagnosis import RECOVERY_PAUSE, Diagnosis, is_healthy, judge_recovery
from witnesses.roles import Roles


def combined_nodes(lab: Lab) -> None:
    """900 producers offer ten times what nodes with a small CPU quota can take."""
    _outrun_cpu(Nodes(lab))


def separate_controllers(lab: Lab) -> None:
    """The same with three brokers and three controllers, all with that quota."""
    _outrun_cpu(Nodes(lab, separate_controllers=3))


def _limit_cpu(nodes: Nodes, limited: list[Node]) -> None:
    """5 % of a core, or 15 % for a debug binary. It is more if the bystanders alone would use over a third of that."""
    cores = max(0.15 if nodes.lab.short else 0.05, 3 * nodes.rate_of(limited[0].cpu_seconds, 3))
    nodes.lab.note(f"the quota is {cores:.0%} of a core")
    for node in limited:
        node.cgroup.limit_cpu(cores)
        # A throttled process takes long to exit.
        nodes.lab.cleanup.callback(node.cgroup.limit_cpu, None)


def _capacity(nodes: Nodes, few: Crowd) -> float:
    nodes.run_for(2)
    capacity = nodes.rate_of(few.done, 6 if nodes.lab.short else 15)
    few.stop()
    if not capacity:
        raise Aborted("nothing succeeds even with few clients")
    # Goal 7 must not pass with what the nodes report about this measurement.
    nodes.lab.wait_for("the nodes to rest", lambda: is_healthy(nodes), every=RECOVERY_PAUSE)
    return capacity


def _judge_goodput(nodes: Nodes, many: Crowd, capacity: float, unit: str) -> None:
    nodes.run_for(5)
    goodput = nodes.rate_of(many.done, 20 if nodes.lab.short else 45)
    what = f"goal 5, with {many.failures()} connections lost, goodput of {capacity:.0f} {unit} a second"
    nodes.lab.at_least(what, 100 * goodput / capacity, 70, "%")


def _outrun_cpu(nodes: Nodes) -> None:
    lab = nodes.lab
    # Small records for many partitions cost the node much, and the producer little.
    width, connections = 20 if lab.short else 50, 300
    nodes.start()
    nodes.create_topic("wide", width * len(nodes.brokers))
    requests = {address: produce("wide", nodes.led_by(id, "wide"), batch(200)) for id, address in nodes.brokers.items()}

    def producers(count: int, interval: float) -> Crowd:
        crowd = Crowd(lab)
        for address, request in requests.items():
            crowd.add(count, partial(repeat_request, address, request, interval), within=interval)
        return crowd

    bystanders, roles = Bystanders(nodes), Roles(nodes)
    _limit_cpu(nodes, nodes.all)
    capacity = _capacity(nodes, producers(3, 0))
    diagnosis = Diagnosis(nodes, "CPU", nodes.brokers, HEAVY_CLIENTS)
    many = producers(connections, connections * nodes.topics["wide"] / (10 * capacity))
    _judge_goodput(nodes, many, capacity, "records")
    diagnosis.judge()
    many.stop()
    judge_recovery(nodes)
    roles.judge()
    bystanders.judge()


def logins(lab: Lab) -> None:
    """Clients with TLS and SCRAM come ten times as fast as the active controller's node can log them in, until 1,000 wait."""
    nodes = Nodes(lab)
    nodes.start(secure_listener=True)
    target = nodes.active_controller()
    wave = Logins(nodes, Address(target.link.host, SECURE_PORT))
    bystanders, roles = Bystanders(nodes), Roles(nodes)
    _limit_cpu(nodes, [target])
    few, many = Crowd(lab), Crowd(lab)
    few.add(8, wave.log_in)
    capacity = _capacity(nodes, few)
    # A client that hasn't logged in has no name that the node could trust.
    diagnosis = Diagnosis(nodes, "logins", [target.id])
    many.add(1000, wave.log_in, within=1000 / (10 * capacity))
    _judge_goodput(nodes, many, capacity, "logins")
    diagnosis.judge()
    many.stop()
    judge_recovery(nodes)
    roles.judge()
    bystanders.judge()
