"""Goals 6 and 9: the records have left the page cache, and the disks are busy."""

from time import monotonic

from lab import MB, Aborted, Lab
from loads.backfill import Replay, filled_topic
from messages import appended, batch, fetch, next_offsets, produce
from nodes import Nodes
from wire import Connection
from witnesses.bystanders import Bystanders


def cold_logs(lab: Lab) -> None:
    """During a replay from disks of 4 MB/s, a request appends to 200 logs on each broker. None of them is in the page cache."""
    rate = 4 * MB
    nodes = Nodes(lab)
    disks = nodes.add_disks().values()
    nodes.start()
    nodes.create_topic("wide", 600)
    history = filled_topic(nodes, "history", 12, len(disks) * rate * 30)
    nodes.wait_until_healthy()
    requests = {
        lab.cleanup.enter_context(Connection(address, "wide", timeout=60)): produce("wide", nodes.led_by(id, "wide"), batch(1_000))
        for id, address in nodes.brokers.items()
    }

    def write_to_all() -> float:
        began = monotonic()
        for connection, request in requests.items():
            connection.send(request)
        if errors := {it.error for connection in requests for it in appended(connection.receive()).values() if it.error}:
            raise Aborted(f"batches were refused with the error codes {errors}")
        return monotonic() - began

    write_to_all()
    for disk in disks:
        disk.evict("wide")
        disk.evict("history")
        disk.limit(rate)
    before = [disk.bytes_read() for disk in disks]
    replay = Replay(history, 3)
    lab.wait_for("the replay", lambda: all(disk.bytes_read() > it + 2 * rate for disk, it in zip(disks, before, strict=True)))
    lab.at_most("goal 9, the requests are acknowledged after", write_to_all(), 8, "s")
    lab.at_most("the replay wasn't over: it had read", 100 * replay.progress(), 90, "%")
    for disk in disks:
        disk.release()
    replay.judge()


def stalled_reads(lab: Lab) -> None:
    """All disks stall for 8 s, and 60 consumers ask for records that aren't in the page cache."""
    partitions = 60
    nodes = Nodes(lab)
    disks = nodes.add_disks().values()
    nodes.start()
    filled_topic(nodes, "history", partitions, partitions * 3 * MB)
    bystanders = Bystanders(nodes)
    requests = {}
    for index, partition in nodes.partitions("history").items():
        connection = lab.cleanup.enter_context(Connection(nodes.brokers[partition.leader], "reader", timeout=60))
        # After the first fetch, the broker has the file open, and knows where the next one begins.
        requests[connection] = fetch("history", next_offsets(connection.ask(fetch("history", {index: 0}))))
    for disk in disks:
        disk.evict("history")
    for disk in disks:
        disk.stall()
    for connection, request in requests.items():
        connection.send(request)
    nodes.run_for(8)
    for disk in disks:
        disk.release()
    lab.at_least("fetches that were answered with records", sum(bool(next_offsets(it.receive())) for it in requests), partitions)
    bystanders.judge()
