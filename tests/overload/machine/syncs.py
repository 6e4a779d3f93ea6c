"""Delays the syncs of a running process. It takes strace, because a static binary loads no library."""

from lab import Lab


class SlowSyncs:
    def __init__(self, lab: Lab, pid: int, seconds: float) -> None:
        self._lab = lab
        self._name = f"strace-{pid}-{seconds}"
        delay = f"--inject=fsync,fdatasync:delay_enter={seconds * 1000:.0f}ms"
        self._strace = lab.spawn(self._name, "strace", "-f", "-tt", "-y", "--trace=fsync,fdatasync", delay, "-p", pid)
        lab.wait_for("strace to attach", lambda: any("attached" in line for line in lab.output_of(self._name)))

    def delayed(self) -> int:
        return sum("(DELAYED)" in line for line in self._lab.output_of(self._name))

    def end(self) -> None:
        self._strace.kill()
        self._strace.wait()
