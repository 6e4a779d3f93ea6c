"""One run of `klamm dev --control`. docs/reference/dev-control.md defines its protocol."""

from __future__ import annotations

import contextlib
import queue
import subprocess
import threading
from collections.abc import Sequence
from typing import IO


class ClusterError(RuntimeError):
    """The cluster didn't start, refused a command, didn't stop cleanly, or isn't running."""


class DevProcess:
    """Threads read both outputs, so that no pipe fills and each wait has a limit."""

    def __init__(self, command: Sequence[str], timeout: float) -> None:
        self._timeout = timeout
        self._errors = ""
        self._answers: queue.Queue[dict[str, str] | None] = queue.Queue()
        self._turn = threading.Lock()
        pipe = subprocess.PIPE
        self._process = subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=pipe, encoding="utf-8", errors="replace")
        self._readers = [
            threading.Thread(target=self._read_answers, args=[self._process.stdout], name="klamm-output", daemon=True),
            threading.Thread(target=self._read_errors, args=[self._process.stderr], name="klamm-errors", daemon=True),
        ]
        for reader in self._readers:
            reader.start()
        self.greeting = self._next_answer("the cluster didn't start")

    def ask(self, command: str) -> dict[str, str]:
        if "\n" in command:
            raise ClusterError(f"{command!r} contains a line break")
        with self._turn:
            # If the process has ended, the missing answer reports why.
            with contextlib.suppress(BrokenPipeError, ValueError):
                print(command, file=self._process.stdin, flush=True)
            answer = self._next_answer(f"the cluster didn't answer `{command}`")
        if "error" in answer:
            raise ClusterError(answer["error"])
        return answer

    def stop(self) -> None:
        if self._end() != 0:
            raise ClusterError(f"the cluster didn't stop cleanly\n{self._errors}")

    def _next_answer(self, failure: str) -> dict[str, str]:
        answer = None
        try:
            if self._process.returncode is None:
                answer = self._answers.get(timeout=self._timeout)
        except queue.Empty:
            failure += f" within {self._timeout} s"
        finally:
            # A late answer would be mistaken for that of the next command.
            if answer is None:
                self._end()
        if answer is None:
            raise ClusterError(f"{failure}\n{self._errors}")
        return answer

    def _end(self) -> int:
        assert self._process.stdin
        # Closing the pipe isn't enough: a forked child of this process may keep it open.
        with contextlib.suppress(BrokenPipeError), contextlib.closing(self._process.stdin):
            self._process.terminate()
            # The outputs end with the process. Unlike `wait` with a timeout, `join` doesn't poll.
            for reader in self._readers:
                reader.join(self._timeout)
                if reader.is_alive():
                    self._process.kill()
        return self._process.wait()

    def _read_answers(self, lines: IO[str]) -> None:
        answer: dict[str, str] = {}
        with lines:
            for line in lines:
                key, _, value = line.rstrip("\n").partition("=")
                if key:
                    answer[key] = f"{answer[key]}\n{value}" if key in answer else value
                else:
                    self._answers.put(answer)
                    answer = {}
        self._answers.put(None)

    def _read_errors(self, lines: IO[str]) -> None:
        with lines:
            for line in lines:
                self._errors += line
