"""Three nodes on this machine, and Klamm's commands against them."""

import json
import os
import re
import shutil
import subprocess
import time
import urllib.request
from collections.abc import Callable
from pathlib import Path
from typing import Any

KLAMM = os.environ["KLAMM_BIN"]
IDS = (1, 2, 3)
PATIENCE_S = 120


def klamm(*words: object) -> str:
    done = subprocess.run([KLAMM, *map(str, words)], capture_output=True, text=True, timeout=PATIENCE_S)
    if done.returncode:
        raise OSError(f"klamm {words[0]}: {done.stderr.strip()}")
    return done.stdout


def wait_until(what: str, condition: Callable[[], object], patience_s: float = PATIENCE_S) -> float:
    """Returns the seconds that it took."""
    began, last_error = time.monotonic(), None
    while time.monotonic() - began < patience_s:
        try:
            if condition():
                return time.monotonic() - began
        except OSError as error:
            last_error = error
        time.sleep(0.1)
    raise TimeoutError(f"waited in vain until {what}") from last_error


class Nodes:
    """A context manager. `ports` has three for clients, three for controllers and three for HTTP."""

    def __init__(self, folder: Path, ports: list[str], settings: list[str], binary: str = KLAMM) -> None:
        self.folder, self._ports, self._binary = folder, ports, binary
        self._processes: list[subprocess.Popen[bytes]] = []
        voters = ",".join(f"{node}@127.0.0.1:{ports[node + 2]}" for node in IDS)
        for node in IDS:
            lines = [
                "process.roles=broker,controller",
                f"node.id={node}",
                f"controller.quorum.voters={voters}",
                f"listeners=PLAINTEXT://127.0.0.1:{ports[node - 1]},CONTROLLER://127.0.0.1:{ports[node + 2]}",
                "controller.listener.names=CONTROLLER",
                f"klamm.http.listener=127.0.0.1:{ports[node + 5]}",
                f"log.dirs={folder}/data/{node}",
            ]
            (folder / f"{node}.properties").write_text("\n".join(lines + settings) + "\n")

    def __enter__(self) -> Nodes:
        try:
            self.start()
        except BaseException:
            self.wipe()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self.wipe()

    def start(self) -> None:
        for node in IDS:
            with open(self.folder / f"{node}.log", "a") as log:
                command = [self._binary, "server", f"{self.folder}/{node}.properties"]
                self._processes.append(subprocess.Popen(command, stdout=log, stderr=log))
        wait_until("all nodes are ready", lambda: [self._page(node, "readyz") for node in IDS])

    def wipe(self) -> None:
        for process in self._processes:
            process.kill()
        while self._processes:
            self._processes.pop().wait()
        shutil.rmtree(self.folder / "data", ignore_errors=True)

    def run(self, command: str, *more: object) -> str:
        servers = ",".join(f"127.0.0.1:{port}" for port in self._ports[:3])
        return klamm(*command.split(), *more, "--bootstrap-server", servers)

    def bench(self, command: str) -> Any:
        result = json.loads(self.run(f"bench {command} --output json"))
        if result.get("failed"):
            raise OSError(f"{result['failed']} records have failed")
        return result

    def offsets(self, topic: str, which: int) -> list[int]:
        return [int(line.split(":")[2]) for line in self.run(f"kafka-get-offsets --topic {topic} --time {which}").split()]

    def metric(self, name: str) -> float:
        """Of the node that makes the points."""
        found = re.search(rf"^{name}(?:{{.*}})? (\S+)$", self._page(1, "metrics"), re.MULTILINE)
        if not found:
            raise OSError(f"node 1 has no metric {name}")
        return float(found[1])

    def point_age(self) -> float:
        return time.time() - self.metric("klamm_bucket_last_point_timestamp_seconds")

    def wait_for_point(self) -> float:
        """Until a point has all that was written before this call."""
        since = time.monotonic()
        return wait_until("there is a new point", lambda: time.monotonic() - self.point_age() > since)

    def cpu_seconds(self) -> float:
        times = (text.rpartition(")")[2].split()[11:13] for text in self._proc("stat"))
        return sum(int(user) + int(system) for user, system in times) / os.sysconf("SC_CLK_TCK")

    def private_mb(self) -> list[float]:
        return [int(re.findall(r"RssAnon:\s*(\d+)", text)[0]) * 1024 / 1e6 for text in self._proc("status")]

    def _proc(self, name: str) -> list[str]:
        return [Path(f"/proc/{process.pid}/{name}").read_text() for process in self._processes]

    def _page(self, node: int, path: str) -> str:
        with urllib.request.urlopen(f"http://127.0.0.1:{self._ports[node + 5]}/{path}", timeout=10) as page:
            return str(page.read(), "utf-8")
