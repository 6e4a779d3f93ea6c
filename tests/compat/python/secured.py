"""Runs the cases of security/cases.py with the clients of secured_confluent.py and secured_pure.py."""
import multiprocessing
import os
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from multiprocessing.connection import wait
from multiprocessing.process import BaseProcess
from pathlib import Path
from typing import NoReturn

PATIENCE = 90
# A case logs in up to eight times. With all cases at once, it would spend its patience on waiting for a core.
CASES_AT_ONCE = 4


@dataclass
class Case:
    client: str
    topic: str
    kind: str
    servers: str
    mechanism: str
    user: str
    password: str
    sent: list[bytes] = field(default_factory=list)

    def values(self) -> Iterator[bytes]:
        while not self.sent or (self.kind == "stay" and not Path(f"{self.topic}.stop").exists()):
            self.sent.append(str(len(self.sent)).encode() * 20_000)
            yield self.sent[-1]
            time.sleep(0.05)

    def end(self, outcome: str) -> NoReturn:
        """Ends the process of this case, also if the client still retries."""
        os.write(1, f"{self.topic}\t{outcome}\n".encode())
        os._exit(0)


def run(clients: dict[str, Callable[[Case], list[bytes]]]) -> None:
    """Each function writes the values of a case, and returns those that it has read. Each case has its own process and log."""

    def exchange(case: Case) -> None:
        try:
            read = clients[case.client](case)
        except Exception as error:
            case.end(f"{type(error).__name__}: {error}")
        case.end("done" if case.kind == "write" or read == case.sent else "read other records")

    running: list[BaseProcess] = []
    for line in Path("cases.tsv").read_text().splitlines():
        case = Case(*line.split("\t"))
        if case.client in clients:
            if len(running) == CASES_AT_ONCE:
                ended = wait([process.sentinel for process in running])
                running = [process for process in running if process.sentinel not in ended]
            running.append(multiprocessing.get_context("fork").Process(target=exchange, args=(case,)))
            running[-1].start()
