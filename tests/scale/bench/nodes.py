"""Nodes on this machine, each of them broker and controller, and what Linux knows about their processes."""

import os
import re
import subprocess
import time
import urllib.request
from pathlib import Path

KLAMM = os.environ["KLAMM_BIN"]
IDS = (1, 2, 3)


class Node:
    """`ports` has the ports of all nodes: first those for clients, then for controllers, then for HTTP."""

    def __init__(self, node_id: int, folder: Path, ports: list[int], settings: list[str], binary: str = KLAMM) -> None:
        self.id, self._binary = node_id, binary
        count = len(ports) // 3
        self.port, controller_port, self._http_port = ports[node_id - 1 :: count]
        self.log, self._properties = folder / f"{node_id}.log", folder / f"{node_id}.properties"
        self._data = folder / f"data/{node_id}"
        voters = ",".join(f"{voter}@127.0.0.1:{ports[count + voter - 1]}" for voter in IDS[:count])
        lines = [
            "process.roles=broker,controller",
            f"node.id={node_id}",
            f"controller.quorum.voters={voters}",
            f"listeners=PLAINTEXT://127.0.0.1:{self.port},CONTROLLER://127.0.0.1:{controller_port}",
            "controller.listener.names=CONTROLLER",
            f"klamm.http.listener=127.0.0.1:{self._http_port}",
            f"log.dirs={self._data}",
        ]
        self._properties.write_text("\n".join(lines + settings) + "\n")
        self.start()

    def start(self) -> None:
        with self.log.open("a") as log:
            self._process = subprocess.Popen(self._command(), stdout=log, stderr=log)

    def _command(self) -> list[str]:
        return [self._binary, "server", str(self._properties)]

    def stop(self) -> None:
        self._process.terminate()
        self._process.wait(300)

    def kill(self) -> None:
        self._process.kill()
        self._process.wait()

    def run(self, command: str) -> str:
        words = [KLAMM, *command.split(), "--bootstrap-server", f"127.0.0.1:{self.port}", "--timeout", "120s"]
        done = subprocess.run(words, capture_output=True, text=True, timeout=300)
        if done.returncode:
            raise RuntimeError(f"klamm {command}: {done.stderr.strip()}")
        return done.stdout

    def check_running(self) -> None:
        if self._process.poll() is not None:
            raise RuntimeError(f"node {self.id} has exited")

    def page(self, path: str) -> bytes:
        self.check_running()
        with urllib.request.urlopen(f"http://127.0.0.1:{self._http_port}/{path}", timeout=60) as page:
            return bytes(page.read())

    def is_active_controller(self) -> bool:
        return b"\nklamm_controller_active 1" in self.page("metrics?without=jmx&without=kafka-exporter")

    def checkpointed(self, kind: str) -> str:
        return (self._data / f"{kind}-offset-checkpoint").read_text()

    def cpu_seconds(self) -> float:
        # The id that clock_getcpuclockid gives. /proc counts only in steps of 10 ms.
        return time.clock_gettime(~self._process.pid << 3 | 2)

    def threads(self) -> int:
        return self._number("status", "Threads")

    def private_mb(self) -> float:
        return self._number("status", "RssAnon") * 1024 / 1e6

    def written_bytes(self) -> int:
        return self._number("io", "write_bytes")

    def read_bytes(self) -> int:
        """Includes reads from the page cache, but not from mapped files."""
        return self._number("io", "rchar")

    def reset_peak(self) -> None:
        Path(f"/proc/{self._process.pid}/clear_refs").write_text("5")

    def resident_mb(self) -> float:
        return self._number("status", "VmRSS") * 1024 / 1e6

    def peak_mb(self) -> float:
        return self._number("status", "VmHWM") * 1024 / 1e6

    def _number(self, file: str, name: str) -> int:
        return int(re.findall(rf"^{name}:\s*(\d+)", self._proc(file), re.MULTILINE)[0])

    def _proc(self, file: str) -> str:
        return Path(f"/proc/{self._process.pid}/{file}").read_text()
