"""A temporary `klamm dev` cluster for the measurements in this folder. KLAMM_BIN names the binary."""

import json
import os
import subprocess
import tempfile
import time
import urllib.request
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
KLAMM = os.environ.get("KLAMM_BIN", str(ROOT / "target/release/klamm"))
PATIENCE_SECONDS = 300


def get(url: str) -> bytes:
    with urllib.request.urlopen(url, timeout=60) as response:
        return response.read()


def wait_until(what: str, condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + PATIENCE_SECONDS
    last = "not yet"
    while time.monotonic() < deadline:
        try:
            if condition():
                return
        except OSError as error:
            last = str(error)
        time.sleep(1)
    raise SystemExit(f"waited {PATIENCE_SECONDS} s for {what}: {last}")


class DevCluster:
    """Its processes and files end with `stack`."""

    def __init__(self, stack: ExitStack, nodes: int) -> None:
        self.stack = stack
        self.directory = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="klamm-monitoring-")))
        data = self.directory / "data"
        dev = self.start([KLAMM, "dev", "--quiet", "--free-ports", f"--nodes={nodes}", f"--data={data}"], subprocess.PIPE)
        if not (dev.stdout and dev.stdout.readline()):
            raise SystemExit("klamm dev didn't start")
        places = json.loads((data / "ports.json").read_text())["nodes"]
        self.bootstrap = f"127.0.0.1:{places[0]['client']}"
        self.http = [f"127.0.0.1:{place['http']}" for place in places]

    def start(self, command: list[str], stdout: int = subprocess.DEVNULL) -> subprocess.Popen[bytes]:
        process = self.stack.enter_context(subprocess.Popen(command, stdout=stdout))
        self.stack.callback(process.terminate)
        return process

    def command(self, arguments: str) -> list[str]:
        return [KLAMM, *arguments.split(), "-b", self.bootstrap, "--timeout", "120s"]

    def run(self, arguments: str) -> None:
        subprocess.run(self.command(arguments), check=True, stdout=subprocess.DEVNULL)
