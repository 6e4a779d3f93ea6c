"""Judges a ledger: a real client that writes a few numbered records a second with acks=all, and reads them at the end.

The client is a program with the arguments BOOTSTRAP TOPIC PARTITIONS PAUSE_MS. It writes until it gets a line of input, and prints:

    sent NUMBER TIME
    acknowledged NUMBER PARTITION OFFSET TIME
    failed NUMBER ERROR
    read NUMBER PARTITION OFFSET
"""

import sys
from contextlib import suppress
from time import monotonic

from cluster import Cluster
from lab import Aborted
from records import Record, lost_or_doubled

PARTITIONS = 3
PAUSE_MS = 400
PROGRAMS = {
    "librdkafka": [sys.executable, "-m", "witnesses.ledger_librdkafka"],
    "java": ["java", "-Xmx128m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData", "Ledger"],
}


class Ledger:
    def __init__(self, cluster: Cluster, client: str) -> None:
        self._lab = cluster.lab
        self.name = f"ledger-{client}"
        cluster.create_topic(self.name, PARTITIONS)
        self._process = self._lab.spawn(self.name, *PROGRAMS[client], cluster.bootstrap, self.name, PARTITIONS, PAUSE_MS)

    def _events(self, kind: str) -> list[list[str]]:
        return [line.split()[1:] for line in self._lab.output_of(self.name) if line.startswith(f"{kind} ")]

    def _times(self, kind: str) -> dict[int, float]:
        return {int(fields[0]): float(fields[-1]) for fields in self._events(kind)}

    def _records(self, kind: str) -> list[Record]:
        return [Record(*map(int, fields[:3])) for fields in self._events(kind)]

    def has_written_since(self, moment: float) -> bool:
        """Whether each partition has acknowledged a record that was sent after the moment."""
        acknowledged = self._records("acknowledged")
        sent = self._times("sent")
        return len({record.partition for record in acknowledged if sent[record.number] >= moment}) == PARTITIONS

    def longest_wait(self, since: float) -> float:
        """Of the records that were sent after that moment. One without an acknowledgement is still waiting."""
        sent, acknowledged = self._times("sent"), self._times("acknowledged")
        return max(acknowledged.get(number, monotonic()) - at for number, at in sent.items() if at >= since)

    def stop_writing(self) -> None:
        assert self._process.stdin
        # `judge` reports a ledger that has ended too early.
        with suppress(BrokenPipeError), self._process.stdin as stdin:
            stdin.write(b"\n")

    def judge(self, since: float) -> None:
        self._lab.wait_for(f"{self.name} to read its records", lambda: self._process.poll() is not None)
        if self._process.returncode:
            raise Aborted(f"{self.name} has ended with the exit code {self._process.returncode}")
        acknowledged = self._records("acknowledged")
        wrong = len(self._events("sent")) - len(acknowledged) + lost_or_doubled(acknowledged, self._records("read"))
        summary = f"{self.name}, {len(acknowledged)} records, longest wait {self.longest_wait(since):.1f} s"
        self._lab.at_most(f"{summary}; refused, lost or doubled", wrong, 0)
