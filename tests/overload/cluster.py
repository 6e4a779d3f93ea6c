"""A cluster as an operator sees it, whether its nodes are processes or containers."""

import os
import subprocess
import time
from contextlib import suppress
from typing import NamedTuple

from lab import Aborted, Lab
from messages import Partition, metadata
from wire import Address, Connection


class Outcome(NamedTuple):
    is_ok: bool
    text: str


class Cluster:
    def __init__(self, lab: Lab, brokers: dict[int, Address]) -> None:
        self.lab = lab
        self.brokers = brokers
        self.bootstrap = ",".join(map(str, brokers.values()))
        self.topics: dict[str, int] = {}
        self.options = ["-b", self.bootstrap]
        self.patience = 30

    def klamm(self, *arguments: str, stdin: str = "") -> Outcome:
        command = [self.lab.binary, *arguments, *self.options]
        # The caller's profiles must not apply.
        environment = os.environ | {"XDG_CONFIG_HOME": str(self.lab.data)}
        try:
            done = subprocess.run(command, input=stdin, env=environment, capture_output=True, text=True, timeout=self.patience)
        except subprocess.TimeoutExpired:
            return Outcome(False, f"no answer within {self.patience} s")
        return Outcome(done.returncode == 0, done.stdout + done.stderr)

    def change(self, *arguments: str, stdin: str = "") -> None:
        outcome = self.klamm(*arguments, stdin=stdin)
        if not outcome.is_ok:
            raise Aborted(f"`klamm {' '.join(arguments)}` has failed: {outcome.text}")

    def describe(self) -> Outcome:
        outcome = self.klamm("cluster", "describe")
        with (self.lab.logs / "describe.log").open("a") as log:
            print(f"== {time.strftime('%T', time.gmtime())}\n{outcome.text}", file=log)
        return outcome

    def wait_until_healthy(self) -> None:
        self.lab.wait_for("a healthy cluster", lambda: self.describe().is_ok, every=2)

    def create_topic(self, name: str, partitions: int, *settings: str) -> None:
        self.change("topic", "create", name, f"--partitions={partitions}", *(f"--config={it}" for it in settings))
        self.topics[name] = partitions
        self.lab.wait_for(f"the topic {name}", lambda: self.partitions(name))

    def partitions(self, topic: str) -> dict[int, Partition]:
        """What the first broker that answers says, or nothing."""
        for address in self.brokers.values():
            with suppress(OSError), Connection(address, "operator", timeout=10) as connection:
                return metadata(connection, topic)
        return {}

    def led_by(self, broker: int, topic: str) -> list[int]:
        return [index for index, it in self.partitions(topic).items() if it.leader == broker]
