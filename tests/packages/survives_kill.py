"""survives_kill.py KLAMM: a cluster of this command keeps its records when all its processes are killed. For Linux and macOS."""

import contextlib
import os
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator

KLAMM = sys.argv[1]
RECORDS = "".join(f"record {number}\n" for number in range(1000))


@contextlib.contextmanager
def cluster(data: str) -> Iterator[tuple[subprocess.Popen[str], str]]:
    command = [KLAMM, "dev", "--data", data, "--free-ports", "--quiet", "--stop-with-stdin"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as dev:
        assert dev.stdout
        yield dev, next(line for line in dev.stdout if line.startswith("bootstrap.servers=")).strip().partition("=")[2]


def klamm(servers: str, command: str, text: str = "") -> str:
    return subprocess.check_output([KLAMM, *command.split(), "--timeout=50s", "-b", servers], input=text, text=True)


def kill(dev: subprocess.Popen[str]) -> None:
    nodes = [int(pid) for pid in subprocess.check_output(["pgrep", "-P", str(dev.pid)]).split()]
    assert len(nodes) == 3, nodes
    # A frozen parent can't start a node again, or stop it cleanly.
    dev.send_signal(signal.SIGSTOP)
    for pid in [*nodes, dev.pid]:
        os.kill(pid, signal.SIGKILL)
    for pid in nodes:
        with contextlib.suppress(ProcessLookupError):
            while True:
                os.kill(pid, 0)
                time.sleep(0.05)


# The deadline of all waits.
signal.alarm(240)
with tempfile.TemporaryDirectory() as data:
    with cluster(data) as (dev, servers):
        klamm(servers, "topic create orders")
        klamm(servers, "produce orders --partition 0", RECORDS)
        kill(dev)
    with cluster(data) as (dev, servers):
        klamm(servers, "produce orders --partition 0", "after the kill\n")
        assert klamm(servers, "consume orders --from-beginning -n 1001") == RECORDS + "after the kill\n"
    assert dev.returncode == 0
