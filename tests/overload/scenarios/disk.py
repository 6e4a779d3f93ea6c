"""Goals 1, 2 and 8: disks that are slow, or stall."""

import math
from functools import partial
from time import monotonic

from cluster import Cluster
from lab import MB, Lab
from loads.backfill import Backfill, Replay, filled_topic
from loads.crowd import HEAVY_CLIENTS, Client, Crowd
from loads.producing import repeat_request
from messages import batch, metadata, produce
from nodes import Nodes
from wire import Address
from witnesses.bystanders import Bystanders
from witnesses.diagnosis import Diagnosis, judge_recovery
from witnesses.roles import Roles

# A disk counts as stalled after 10 s. The first sync may begin a few seconds after the stall.
FAILOVER_SECONDS = 20


def slow_disks(lab: Lab) -> None:
    """Producers offer four times the 4 MB/s of the disks, for ten minutes."""
    _outrun_disks(lab, 4 * MB, memory_bytes=256 * MB, seconds=30 if lab.short else 600)


def full_size(lab: Lab) -> None:
    """A backfill of 10 GB on disks of 50 MB/s. It needs 32 GB in TMPDIR."""
    _outrun_disks(lab, 50 * MB, memory_bytes=2048 * MB, seconds=1200, total_bytes=(1536 if lab.short else 10_240) * MB)


def _outrun_disks(lab: Lab, rate: int, memory_bytes: int, seconds: int, total_bytes: float = math.inf) -> None:
    nodes = Nodes(lab, memory_bytes=memory_bytes)
    disks = nodes.add_disks().values()
    nodes.start()
    nodes.create_topic("backfill", 6)
    bystanders, roles = Bystanders(nodes), Roles(nodes)
    for disk in disks:
        disk.limit(rate)

    backfill = Backfill(nodes, "backfill", total_bytes, 4 * rate, queue_bytes=rate)
    diagnosis = Diagnosis(nodes, "disk", nodes.brokers, HEAVY_CLIENTS)
    # The page cache absorbs the beginning, which would flatter the goodput.
    nodes.run_for(8)
    began, acknowledged, written = monotonic(), backfill.acknowledged_bytes(), sum(disk.bytes_written() for disk in disks)
    nodes.run_until(backfill.has_ended, seconds)
    possible = rate * (monotonic() - began)
    written = sum(disk.bytes_written() for disk in disks) - written
    lab.at_least(f"goal 1, goodput of {rate // MB} MB/s", 100 * (backfill.acknowledged_bytes() - acknowledged) / possible, 80, "%")
    lab.at_most("the limit has held: the disks wrote", 100 * written / len(disks) / possible, 110, "%")
    diagnosis.judge()

    backfill.stop()
    judge_recovery(nodes)
    roles.judge()
    bystanders.judge()
    for disk in disks:
        disk.release()
    Replay(backfill).judge()


def all_disks_stall(lab: Lab) -> None:
    """All disks stall for 60 s, under producers that fill the page cache."""
    nodes = Nodes(lab, memory_bytes=256 * MB)
    disks = nodes.add_disks().values()
    nodes.start()
    nodes.create_topic("backfill", 3)
    bystanders, roles = Bystanders(nodes), Roles(nodes)
    backfill = Backfill(nodes, "backfill", rate=2 * MB)
    # A producer that gets its id only after the stall writes nothing, and so is no heavy client.
    lab.wait_for("records of each producer", backfill.have_all_written)

    for disk in disks:
        disk.stall()
    diagnosis = Diagnosis(nodes, "disk", nodes.brokers, HEAVY_CLIENTS)
    nodes.run_for(30 if lab.short else 60)
    lab.at_most("nodes that fail their liveness probe", sum(node.page("/healthz") is None for node in nodes.all), 0)
    diagnosis.judge()

    released = monotonic()
    for disk in disks:
        disk.release()
    lab.at_most("goal 2, all partitions take writes after", nodes.run_until(lambda: bystanders.have_written_since(released), 30), 5, "s")
    backfill.stop()
    judge_recovery(nodes)
    roles.judge()
    bystanders.judge()
    Replay(backfill).judge()


def short_freezes(lab: Lab) -> None:
    """All file systems freeze ten times for 2 s, as for a snapshot. Each freeze catches a write that the nodes expect to be quick."""
    nodes = Nodes(lab)
    disks = nodes.add_disks().values()
    nodes.start()
    nodes.create_topic("busy", 6)
    nodes.wait_until_healthy()
    producers, askers = Crowd(lab), Crowd(lab)
    waits: list[float] = []

    def ask_for_metadata(broker: Address, client: Client) -> None:
        with client.connect(broker) as connection:
            while not client.stopped.wait(0.002):
                began = monotonic()
                metadata(connection, "busy")
                waits.append(monotonic() - began)

    for id, address in nodes.brokers.items():
        producers.add(2, partial(repeat_request, address, produce("busy", nodes.led_by(id, "busy"), batch(200)), 0.002))
        askers.add(4, partial(ask_for_metadata, address))
    # In its first second, a client waits longer for leaders that are silent.
    nodes.run_for(2)
    for _ in range(10):
        goal = producers.done() + 1_000
        lab.wait_for("the producers", partial(lambda goal: producers.done() > goal, goal), every=0.1)
        for disk in disks:
            disk.freeze()
        nodes.run_for(2)
        for disk in disks:
            disk.thaw()
    askers.stop()
    producers.stop()
    lab.at_most(f"goal 6, Metadata requests of {len(waits)} that took over 1 s", sum(it > 1 for it in waits), 0)


def one_disk_stalls(lab: Lab) -> None:
    """The disk of the active controller stalls. Its leaderships move, and it returns without a restart."""
    nodes = Nodes(lab)
    disks = nodes.add_disks()
    nodes.start()
    bystanders = Bystanders(nodes)
    victim = nodes.active_controller()
    others = Cluster(lab, {id: address for id, address in nodes.brokers.items() if id != victim.id})

    def leaders() -> set[int]:
        return {partition.leader for topic in nodes.topics for partition in others.partitions(topic).values()}

    def others_lead() -> bool:
        found = leaders()
        return bool(found) and found <= others.brokers.keys()

    def judge_writes(what: str) -> None:
        moment = monotonic()
        lab.at_most(what, nodes.run_until(lambda: bystanders.have_written_since(moment), 30), 5, "s")

    assert victim.id in leaders()
    disks[victim.id].stall()
    diagnosis = Diagnosis(nodes, "disk", [victim.id])
    lab.at_most("the other nodes lead all partitions after", nodes.run_until(others_lead, 40), FAILOVER_SECONDS, "s")
    judge_writes("then all partitions take writes after")
    nodes.run_for(5 if lab.short else 40)
    lab.at_most("nodes that fail their liveness probe", sum(node.page("/healthz") is None for node in nodes.all), 0)
    diagnosis.judge()

    disks[victim.id].release()
    judge_recovery(nodes)
    nodes.change("cluster", "elect", "--all")
    lab.at_most("the node leads again after", nodes.run_until(lambda: victim.id in leaders(), 30), 10, "s")
    judge_writes("then all partitions take writes after")
    bystanders.judge(without=victim.id)


def slow_reads(lab: Lab) -> None:
    """Consumers replay records that aren't in the page cache, from disks of 1 MB/s."""
    rate, seconds = MB, 20 if lab.short else 45
    nodes = Nodes(lab)
    disks = nodes.add_disks().values()
    nodes.start()
    history = filled_topic(nodes, "history", 12, len(disks) * rate * seconds)
    bystanders, roles = Bystanders(nodes), Roles(nodes)
    for disk in disks:
        disk.evict("history")
        disk.limit(rate)

    before = sum(disk.bytes_read() for disk in disks)
    replay = Replay(history, 6 if lab.short else 30)
    diagnosis = Diagnosis(nodes, "disk", nodes.brokers, HEAVY_CLIENTS)
    lasted = nodes.run_until(lambda: replay.progress() >= 1, 3 * seconds) or math.inf
    lab.at_least(f"goodput of {rate // MB} MB/s", 100 * seconds / lasted, 70, "%")
    from_disks = sum(disk.bytes_read() for disk in disks) - before
    lab.at_least("the cache was cold: the disks delivered", 100 * from_disks / history.acknowledged_bytes(), 70, "%")
    diagnosis.judge()
    replay.judge()
    judge_recovery(nodes)
    roles.judge()
    bystanders.judge()


def refill(lab: Lab) -> None:
    """A node with a disk of 8 MB/s catches up on 600 partitions. A burst goes to partitions that are in sync again."""
    rate, partitions = 8 * MB, 600
    nodes = Nodes(lab, memory_bytes=192 * MB)
    disks = nodes.add_disks()
    nodes.start()
    nodes.create_topic("live", 3)
    nodes.create_topic("history", partitions)
    victim = nodes.all[nodes.active_controller().id % 3]
    disk = disks.pop(victim.id)

    def isr_sizes() -> set[int]:
        return {len(it.isr) for it in nodes.partitions("live").values()}

    lab.wait_for("the node's logs", lambda: len(list(victim.folder.glob("data/history-*"))) == partitions)
    victim.kill()
    lab.wait_for("the node to leave the ISR", lambda: isr_sizes() == {2})
    history = Backfill(nodes, "history", partitions * MB * 3 // 4)
    history.wait()
    disk.limit(rate)
    began = monotonic()
    victim.start()
    lab.wait_for("the node to join the ISR of the empty partitions", lambda: isr_sizes() == {3})
    burst = Backfill(nodes, "live", 3 * rate, queue_bytes=rate)

    def has_burst_ended() -> bool:
        # On a busy leader, the page cache keeps a record only for seconds.
        for other in disks.values():
            other.evict("live")
        return burst.has_ended()

    lab.at_most("goal 8, the burst is acknowledged after", nodes.run_until(has_burst_ended, 120), 25, "s")
    lab.at_least("the refill wasn't over: partitions out of sync", sum(len(it.isr) < 3 for it in nodes.partitions("history").values()), 1)
    burst.wait()
    lab.wait_for("the end of the refill", lambda: victim.page("/readyz?in-sync"), 600)
    lab.at_least(f"refill, of {rate // MB} MB/s", 100 * history.acknowledged_bytes() / rate / (monotonic() - began), 60, "%")
    disk.release()
    Replay(burst).judge()
