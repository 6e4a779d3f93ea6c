"""Workers in Java, librdkafka and franz-go share one ordered group. run.sh starts this in the cluster's folder.

A worker prints one line for each poll, with OFFSET/KEY/VALUE for each record. It then reads `accept` or `release` for
each record. So this process does the work of all clients, and sees their starts and ends in one order.
They are logged to QUEUE.log. SEED changes the random choices.
"""

import json
import os
import signal
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import ExitStack, suppress
from functools import partial
from itertools import pairwise
from random import Random
from threading import Lock

from confluent_kafka import Producer

from judge import Judge, check_the_judge

BOOTSTRAP, KLAMM, QUICK = os.environ["BOOTSTRAP"], os.environ["KLAMM_BIN"], os.environ.get("QUICK")
SEED = os.environ.get("SEED", "1")
CLIENTS = {
    "Java": ["java", "-Xmx128m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "Worker"],
    "librdkafka": [sys.executable, os.path.join(os.path.dirname(__file__), "worker.py")],
    "franz-go": [os.path.join(os.environ["COMPAT_HOME"], "go/order")],
}
KEYS, BACKLOG, BATCH = 40, 600, 100
PATIENCE_SECONDS = 120
# The default handover. A planned change of leader must not need it.
HANDOVER_SECONDS = 30


def klamm(line: str) -> bytes:
    return subprocess.check_output([KLAMM, *line.split(), "-b", BOOTSTRAP, "-o", "json"], timeout=PATIENCE_SECONDS)


class Queue(ExitStack):
    """A topic and a group of one name, with a worker of each client. Leaving the context kills the workers."""

    def __init__(self, name: str, settings: str = "") -> None:
        super().__init__()
        klamm(f"config alter group {name} -c klamm.share.order=key -c share.auto.offset.reset=earliest {settings}")
        # The brokers apply the metadata in order, so the topic's leader knows the group's settings.
        klamm(f"topic create {name} -p 1")
        self.name, self.judge, self.lock, self.random = name, Judge(), Lock(), Random(SEED)
        self.log = self.enter_context(open(f"{name}.log", "w"))  # noqa: SIM115
        self.threads = self.enter_context(ThreadPoolExecutor(4 * len(CLIENTS)))
        self.producer = Producer(
            {"bootstrap.servers": BOOTSTRAP, "enable.idempotence": True, "compression.type": "lz4", "log_level": 2}
        )
        self.starts: dict[str, list[float]] = {client: [] for client in CLIENTS}
        self.ends: Counter[tuple[str, str]] = Counter()
        self.tasks: list[Future[None]] = []
        self.add_workers(death_rate=0)

    def add_workers(self, death_rate: float) -> list[Future[None]]:
        for client, command in CLIENTS.items():
            pipe = subprocess.PIPE
            worker = subprocess.Popen([*command, BOOTSTRAP, self.name], stdin=pipe, stdout=pipe, text=True)
            self.callback(worker.kill)
            random = Random(f"{SEED}/{len(self.tasks)}")
            self.tasks.append(self.threads.submit(self.work, client, worker, random, death_rate))
        return self.tasks[-len(CLIENTS) :]

    def work(self, client: str, worker: subprocess.Popen[str], random: Random, death_rate: float) -> None:
        """Answers the worker's polls. Returns after it has killed the worker."""
        assert worker.stdin and worker.stdout
        for line in worker.stdout:
            records = [record.split("/") for record in line.split()]
            with self.lock:
                for offset, key, value in records:
                    print(time.time(), client, worker.pid, "start", offset, key, file=self.log)
                    self.starts[client].append(time.monotonic())
                    self.judge.start(int(offset), key, value)
            outcome = ""
            for offset, key, _ in records:
                if outcome != "die":
                    time.sleep(random.uniform(0, 0.004))
                    [outcome] = random.choices(["accept", "release", "die"], [0.9, 0.1, death_rate])
                with self.lock:
                    print(time.time(), client, worker.pid, outcome, offset, key, file=self.log)
                    self.ends[client, outcome] += 1
                    self.judge.end(int(offset), outcome)
                if outcome != "die":
                    print(outcome, file=worker.stdin, flush=True)
            if outcome == "die":
                return worker.kill()
        raise RuntimeError(f"a worker of {client} has ended with {worker.wait()}")

    def run_until(self, goal: str, is_reached: Callable[[], bool], backlog: int = BACKLOG) -> None:
        """Keeps up the backlog, and raises the errors of the tasks."""
        deadline = time.monotonic() + PATIENCE_SECONDS
        while True:
            was_reached = is_reached()
            for task in filter(Future.done, self.tasks):
                task.result()
            if was_reached:
                return
            assert time.monotonic() < deadline, f"timed out: {goal}; {self.judge.backlog()} records wait; {self.ends}"
            with self.lock:
                for _ in range(BATCH if self.judge.backlog() < backlog else 0):
                    key = f"key{self.random.randrange(KEYS)}"
                    self.producer.produce(self.name, key=key, value=str(self.judge.write(key)))
            self.producer.poll(0.02)

    def await_all_clients(self) -> None:
        """Each client ends more records than there are keys, so it has fetched since this call."""
        more = {"accept": 2 * KEYS, "release": 5}
        goals = {(client, end): self.ends[client, end] + more[end] for client in CLIENTS for end in more}
        self.run_until("each client works", lambda: all(self.ends[end] >= goal for end, goal in goals.items()))

    def drain(self) -> None:
        self.run_until("each record is accepted", lambda: self.judge.backlog() == 0, backlog=0)

    def pauses(self, change: Callable[[], None]) -> dict[str, float]:
        """Each client's longest time without a new record, during and after the change."""
        self.await_all_clients()
        firsts = {client: len(times) - 1 for client, times in self.starts.items()}
        self.tasks.append(self.threads.submit(change))
        self.run_until("the leader changes", self.tasks[-1].done)
        self.await_all_clients()
        return {client: max(b - a for a, b in pairwise(self.starts[client][at:])) for client, at in firsts.items()}


class Nodes(ExitStack):
    """Changes the leader of a topic. Leaving the context kills the nodes that it has started."""

    def __init__(self, topic: str) -> None:
        super().__init__()
        self.topic = topic
        self.pids = dict(enumerate(map(int, os.environ["NODE_PIDS"].split()), start=1))

    def leader(self) -> int:
        """Waits until all replicas of all topics are in sync."""
        while json.loads(klamm("topic describe --under-replicated")):
            time.sleep(0.1)
        return int(json.loads(klamm(f"topic describe {self.topic}"))[0]["partitions"][0]["leader"])

    def elect(self) -> None:
        old = self.leader()
        klamm(f"cluster reassign {self.topic}/0={old % 3 + 1},{(old + 1) % 3 + 1},{old}")
        klamm(f"cluster elect {self.topic}/0")
        while self.leader() == old:
            time.sleep(0.1)

    def restart(self, stop: signal.Signals) -> None:
        node = self.leader()
        os.kill(self.pids[node], stop)
        with suppress(ChildProcessError):
            os.waitpid(self.pids[node], 0)
        # The first nodes are children of run.sh.
        while os.path.exists(f"/proc/{self.pids[node]}"):
            time.sleep(0.1)
        with open(f"{node}/node.log", "a") as log:
            started = subprocess.Popen([KLAMM, "server", f"{node}/server.properties"], stdout=log, stderr=log)
        self.callback(started.kill)
        self.pids[node] = started.pid
        self.leader()


def workers_die() -> None:
    # The leader stays, so the short handover only returns the records of dead workers sooner.
    with Queue("deaths", "-c klamm.share.order.handover.ms=300") as queue:
        for _ in range(1 if QUICK else 5):
            for worker in queue.add_workers(death_rate=0.01):
                queue.run_until("a worker dies", worker.done)
        queue.await_all_clients()
        queue.drain()
    print("ok three clients keep each key's order, while they release records and die")


def leaders_change() -> None:
    with Nodes("leaders") as nodes, Queue("leaders") as queue:
        changes: list[tuple[str, Callable[[], None], float]] = [
            ("an election", nodes.elect, HANDOVER_SECONDS),
            ("a restart of the leader", partial(nodes.restart, signal.SIGTERM), HANDOVER_SECONDS),
            ("kill -9 of the leader", partial(nodes.restart, signal.SIGKILL), PATIENCE_SECONDS),
        ]
        for name, change, limit in changes:
            pauses = queue.pauses(change)
            each = ", ".join(f"{client} {seconds:.1f} s" for client, seconds in pauses.items())
            print("ok" if max(pauses.values()) < limit else "FAIL", f"the pause at {name}: {each}")
        queue.drain()
    print("ok three clients keep each key's order, while the leader changes")


if __name__ == "__main__":
    check_the_judge()
    print("ok the judge finds wrong orders")
    workers_die()
    if not QUICK:
        leaders_change()
