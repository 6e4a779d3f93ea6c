"""The run of one scenario: its processes, threads, files and verdicts.

A signal only sets a flag, and the next `pause` ends the scenario. So nothing can come between the creation of a cgroup or a mount and
its entry in `cleanup`, and a second Ctrl-C can't disturb the cleanup. Programs run in sessions of their own for the same reason.
"""

import os
import shutil
import signal
import subprocess
import threading
import traceback
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path
from time import monotonic, sleep

MB = 1 << 20
STOP_SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)


class Aborted(Exception):
    """The scenario can't go on."""


def run(*command: object) -> str:
    words = [str(word) for word in command]
    done = subprocess.run(words, stdin=subprocess.DEVNULL, capture_output=True, text=True, start_new_session=True)
    if done.returncode:
        raise Aborted(f"`{' '.join(words)}` has failed: {done.stderr.strip()}")
    return done.stdout.strip()


class Lab:
    def __init__(self, name: str, short: bool, logs: Path) -> None:
        self.name = name
        self.short = short
        self.logs = logs
        self.binary = os.environ["KLAMM_BIN"]
        self.has_failed = False
        self.is_interrupted = False
        self._thread_error = ""
        for number in STOP_SIGNALS:
            signal.signal(number, self._interrupt)
        self.cleanup = ExitStack()
        self.data = logs / "data"
        self.data.mkdir()
        self.cleanup.callback(shutil.rmtree, self.data)

    def _interrupt(self, *_: object) -> None:
        self.is_interrupted = True

    def spawn(self, name: str, *command: object) -> subprocess.Popen[bytes]:
        """Starts a program whose output goes to NAME.log. The cleanup kills it."""
        with (self.logs / f"{name}.log").open("ab") as log:
            child = subprocess.Popen([str(word) for word in command], stdin=subprocess.PIPE, stdout=log, stderr=log, start_new_session=True)
        self.cleanup.callback(child.wait)
        self.cleanup.callback(child.kill)
        return child

    def output_of(self, name: str) -> list[str]:
        """The complete lines that a spawned program has printed so far."""
        return (self.logs / f"{name}.log").read_text().split("\n")[:-1]

    def thread(self, work: Callable[[], None]) -> threading.Thread:
        """An exception in the thread ends the scenario."""

        def guarded() -> None:
            try:
                work()
            except Exception as error:
                # The first error is the cause. The other threads end because of it.
                self._thread_error = self._thread_error or (str(error) if isinstance(error, Aborted) else traceback.format_exc())

        thread = threading.Thread(target=guarded, daemon=True)
        thread.start()
        return thread

    def pause(self, seconds: float) -> None:
        end = monotonic() + seconds
        while not self.is_interrupted and not self._thread_error:
            left = end - monotonic()
            if left <= 0:
                return
            sleep(min(left, 0.2))
        raise Aborted("interrupted" if self.is_interrupted else self._thread_error)

    def time_until(self, condition: Callable[[], object], limit: float, every: float = 0.25) -> float | None:
        """The seconds until the condition holds, or None if it doesn't within the limit."""
        began = monotonic()
        while not condition():
            if monotonic() - began > limit:
                return None
            self.pause(every)
        self.pause(0)
        return monotonic() - began

    def wait_for(self, what: str, condition: Callable[[], object], limit: float = 120, every: float = 0.5) -> None:
        if self.time_until(condition, limit, every) is None:
            raise Aborted(f"waited {limit:.0f} s for {what}")

    def note(self, text: str) -> None:
        print(f"     {text}")

    def fail(self, text: str) -> None:
        self.has_failed = True
        print(f"FAIL {self.name}: {text}")

    def at_most(self, what: str, figure: float | None, goal: float, unit: str = "") -> None:
        self._judge(figure is not None and figure <= goal, what, figure, f"at most {goal:g}", unit)

    def at_least(self, what: str, figure: float, goal: float, unit: str = "") -> None:
        self._judge(figure >= goal, what, figure, f"at least {goal:.0f}", unit)

    def _judge(self, is_met: bool, what: str, figure: float | None, goal: str, unit: str) -> None:
        unit = unit and f" {unit}"
        shown = "not seen" if figure is None else f"{round(figure, 2)}{unit}"
        (self.note if is_met else self.fail)(f"{what}: {shown} (goal: {goal}{unit})")
