"""Times Metadata and both kinds of group heartbeats on each broker. A call lasts until it succeeds, with all its retries.

The probe is a process of its own, so that the threads of a load don't delay it. It prints lines of the form EVENT KIND BROKER TIME.
"""

import itertools
import os
import sys
import threading
from collections.abc import Callable, Iterator
from functools import partial
from time import monotonic, sleep

from cluster import Cluster
from messages import metadata
from wire import Address, Connection
from witnesses.members import ClassicMember, ConsumerMember, find_coordinator

KINDS = ("Metadata", "Heartbeat", "ConsumerGroupHeartbeat")
PAUSE = 0.5
RETRY_BACKOFF = 0.1


class Probe:
    def __init__(self, cluster: Cluster, topic: str) -> None:
        self._lab = cluster.lab
        self._brokers = cluster.brokers
        self._process = self._lab.spawn("probe", sys.executable, "-m", __name__, cluster.bootstrap, topic)

    def _times(self, event: str, kind: str, broker: int) -> list[float]:
        prefix = f"{event} {kind} {self._brokers[broker]} "
        return [float(line.removeprefix(prefix)) for line in self._lab.output_of("probe") if line.startswith(prefix)]

    def is_served_since(self, moment: float) -> bool:
        # A new member's first heartbeats write its assignment.
        return all(sum(at > moment for at in self._times("ended", kind, broker)) > 3 for kind in KINDS for broker in self._brokers)

    def _durations(self, kind: str, broker: int, since: float) -> Iterator[float]:
        starts = self._times("began", kind, broker)
        ends = itertools.chain(self._times("ended", kind, broker), [monotonic()])
        return (end - max(start, since) for start, end in zip(starts, ends, strict=False) if end > since)

    def slowest(self, since: float) -> float:
        return max(it for kind in KINDS for broker in self._brokers for it in self._durations(kind, broker, since))

    def judge(self, since: float, without: int | None = None) -> None:
        """`without` is a broker that the scenario has taken out of service."""
        assert self._process.poll() is None, "the probe has ended"
        for kind in KINDS:
            durations = [it for broker in self._brokers.keys() - {without} for it in self._durations(kind, broker, since)]
            self._lab.at_most(f"goal 6, the slowest {kind} of {len(durations)}", max(durations), 1, "s")


def _report(*words: object) -> None:
    # A single write keeps the lines of the threads apart.
    os.write(sys.stdout.fileno(), f"{' '.join(map(str, words))} {monotonic()}\n".encode())


def _repeat(name: str, locate: Callable[[], Address], call: Callable[[Connection], object]) -> None:
    _report("began", name)
    while True:
        try:
            with Connection(locate(), "probe") as connection:
                while True:
                    call(connection)
                    _report("ended", name)
                    sleep(PAUSE)
                    _report("began", name)
        except OSError as error:
            _report("retried", name, error)
            sleep(RETRY_BACKOFF)


def _groups_of(broker: Address) -> Iterator[str]:
    for number in itertools.count():
        try:
            if find_coordinator(broker, f"probe-{number}") == broker:
                yield f"probe-{number}"
        except OSError:
            sleep(RETRY_BACKOFF)


def _start(broker: Address, topic: str) -> None:
    classic, consumer = itertools.islice(_groups_of(broker), 2)
    for work in (
        partial(_repeat, f"Metadata {broker}", lambda: broker, partial(metadata, topic=topic)),
        partial(_repeat, f"Heartbeat {broker}", partial(find_coordinator, broker, classic), ClassicMember(classic, topic).heartbeat),
        partial(
            _repeat,
            f"ConsumerGroupHeartbeat {broker}",
            partial(find_coordinator, broker, consumer),
            ConsumerMember(consumer, topic).heartbeat,
        ),
    ):
        threading.Thread(target=work, daemon=True).start()


if __name__ == "__main__":
    for server in sys.argv[1].split(","):
        host, port = server.split(":")
        _start(Address(host, int(port)), sys.argv[2])
    sys.stdin.read()
