"""Counts moved roles by their epochs, which also show a role that has moved away and back."""

from lab import Aborted
from nodes import Nodes


class Roles:
    def __init__(self, nodes: Nodes) -> None:
        self._nodes = nodes
        self._term = nodes.term()
        self._epochs = self._sum_of_leader_epochs()

    def _sum_of_leader_epochs(self) -> int:
        topics = [self._nodes.partitions(topic) for topic in [*self._nodes.topics, "__consumer_offsets"]]
        if not all(topics):
            raise Aborted("no broker answers Metadata")
        return sum(partition.epoch for topic in topics for partition in topic.values())

    def new_leader_epochs(self) -> int:
        return self._sum_of_leader_epochs() - self._epochs

    def judge(self) -> None:
        term = self._nodes.term()
        self._nodes.lab.at_most("new terms of the controllers", term - self._term if term else None, 0)
        self._nodes.lab.at_most("new leader epochs", self.new_leader_epochs(), 0)
