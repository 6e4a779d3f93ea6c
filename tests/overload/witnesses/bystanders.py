"""The clients that run beside every load: both ledgers and the probe."""

from time import monotonic

from cluster import Cluster
from witnesses.ledger import PROGRAMS, Ledger
from witnesses.probe import Probe


class Bystanders:
    def __init__(self, cluster: Cluster) -> None:
        self.ledgers = [Ledger(cluster, client) for client in PROGRAMS]
        self.probe = Probe(cluster, self.ledgers[0].name)
        cluster.lab.wait_for("the ledgers and the probe", lambda: self.are_served_since(0))
        cluster.wait_until_healthy()
        self._began = monotonic()

    def have_written_since(self, moment: float) -> bool:
        return all(ledger.has_written_since(moment) for ledger in self.ledgers)

    def are_served_since(self, moment: float) -> bool:
        return self.have_written_since(moment) and self.probe.is_served_since(moment)

    def judge(self, without: int | None = None) -> None:
        self.probe.judge(self._began, without)
        self.judge_ledgers()

    def judge_ledgers(self) -> None:
        for ledger in self.ledgers:
            ledger.stop_writing()
        for ledger in self.ledgers:
            ledger.judge(self._began)
