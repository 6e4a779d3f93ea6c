"""Runs the lines of calls.txt with one binary, in an empty folder."""

import os
import subprocess
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

from shape import Shape, shape_of

TIMEOUT_SECONDS = 120
POLL_SECONDS = 0.05


@dataclass
class Step:
    release: str
    verb: str
    command: str


@dataclass
class Result:
    step: Step
    shape: Shape
    errors: str


def read_steps() -> Iterator[Step]:
    release = ""
    for line in Path(__file__).with_name("calls.txt").read_text().replace("\\\n", "").splitlines():
        if line and not line.startswith("#"):
            verb, command = line.split(maxsplit=1)
            if verb == "release":
                release = command
            elif verb == "both":
                yield Step(release, "call", command)
                yield Step(release, "call", f"{command} -o json")
            else:
                yield Step(release, verb, command)


class Session(ExitStack):
    def __init__(self, binary: Path, ports: list[str]) -> None:
        super().__init__()
        self.folder = Path(self.enter_context(tempfile.TemporaryDirectory())).resolve()
        self.results: dict[str, Result] = {}
        (self.folder / "klamm").symlink_to(binary.resolve())
        # No variable or profile of the caller may lead a command to another cluster.
        self.environment = {
            "PATH": f"{self.folder}:{os.environ['PATH']}",
            "HOME": str(self.folder),
            "TMPDIR": str(self.folder),
            "KLAMM_BOOTSTRAP": f"127.0.0.1:{ports[0]}",
            **{f"A{number}": f"127.0.0.1:{port}" for number, port in enumerate(ports)},
        }

    def take(self, step: Step) -> None:
        match step.verb:
            case "call" | "grows":
                if step.command in self.results:
                    raise SystemExit(f"add a comment to tell this call from the earlier one: {step.command}")
                self.results[step.command] = self.run(step)
            case "setup":
                self.repeat(step, 0)
            case "until":
                self.repeat(step, TIMEOUT_SECONDS)
            case "start":
                process = subprocess.Popen(["bash", "-c", f"exec {step.command}"], cwd=self.folder, env=self.environment)
                self.callback(process.wait)
                self.callback(process.kill)
            case _:
                raise SystemExit(f"unknown verb: {step.verb}")

    def repeat(self, step: Step, seconds: int) -> None:
        deadline = time.monotonic() + seconds
        while (result := self.run(step)).shape.code != 0:
            if time.monotonic() >= deadline:
                logs = "".join(log.read_text()[-2000:] for log in self.folder.glob("*.log"))
                raise SystemExit(f"{logs}\nFAILED {step.command}\n{result.shape}\n{result.errors}")
            time.sleep(POLL_SECONDS)

    def run(self, step: Step) -> Result:
        shell = ["timeout", str(TIMEOUT_SECONDS), "bash", "-o", "pipefail", "-c", step.command]
        done = subprocess.run(shell, cwd=self.folder, env=self.environment, input="", capture_output=True, text=True, check=False)
        return Result(step, shape_of(done.returncode, done.stdout.replace(str(self.folder), "DIR")), done.stderr)


def run_calls(binary: Path, ports: list[str], steps: list[Step]) -> dict[str, Result]:
    session = Session(binary, ports)
    with session:
        for step in steps:
            session.take(step)
    return session.results
