"""The cgroup of one node, in v1 or v2."""

import os
from pathlib import Path
from time import sleep

from lab import Aborted, Lab

ROOT = Path("/sys/fs/cgroup")
IS_V2 = (ROOT / "cgroup.controllers").exists()
PERIOD_US = 100_000
SMALLEST_IO_LIMIT = 2


def _own(controller: str) -> Path:
    for line in Path("/proc/self/cgroup").read_text().splitlines():
        _, controllers, path = line.split(":", 2)
        if controller in controllers.split(","):
            return ROOT / controller / path.lstrip("/")
    raise Aborted(f"this machine lacks the cgroup controller {controller}")


def _parent(controller: str) -> Path:
    if not IS_V2:
        return _own(controller)
    # In v2, only the root can have both processes and children with limits.
    for folder in [_own(""), *_own("").parents]:
        enabled = folder / "cgroup.subtree_control"
        if enabled.exists() and {"cpu", "io", "memory"} <= set(enabled.read_text().split()):
            return folder
    raise Aborted(f"controllers are missing: echo +cpu +io +memory >{ROOT}/cgroup.subtree_control")


class Cgroup:
    def __init__(self, lab: Lab, node: int, memory_bytes: int) -> None:
        name = f"klamm-overload-{os.getpid()}-{node}"
        self._cpu = _parent("cpu") / name
        self._memory = _parent("memory") / name
        for folder in {self._cpu, self._memory}:
            folder.mkdir()
            lab.cleanup.callback(folder.rmdir)
        (self._memory / ("memory.max" if IS_V2 else "memory.limit_in_bytes")).write_text(str(memory_bytes))
        swap = self._memory / ("memory.swap.max" if IS_V2 else "memory.swappiness")
        if swap.exists():
            swap.write_text("0")
        # `nice` only counts within a cgroup. Each of its steps is a factor of 1.25.
        weight = (100 if IS_V2 else 1024) / 1.25 ** os.nice(0)
        (self._cpu / ("cpu.weight" if IS_V2 else "cpu.shares")).write_text(str(round(weight)))

    def enter(self) -> list[object]:
        """The prefix of a command that runs in the cgroup from its start."""
        script = 'echo $$ >"$1/cgroup.procs" && echo $$ >"$2/cgroup.procs" && shift 2 && exec "$@"'
        return ["sh", "-c", script, "sh", self._cpu, self._memory]

    def wait_until_empty(self) -> None:
        while (self._memory / "cgroup.procs").read_text():
            sleep(0.05)

    def limit_cpu(self, cores: float | None) -> None:
        quota = None if cores is None else round(cores * PERIOD_US)
        if IS_V2:
            (self._cpu / "cpu.max").write_text(f"{quota or 'max'} {PERIOD_US}")
        else:
            (self._cpu / "cpu.cfs_quota_us").write_text(str(quota or -1))

    def limit_io(self, device: str, reads: int | None, writes: int | None, operations: int | None = None) -> None:
        """Sets the bytes and the write operations a second of one block device."""
        if IS_V2:
            (self._memory / "io.max").write_text(f"{device} rbps={reads or 'max'} wbps={writes or 'max'} wiops={operations or 'max'}")
            return
        # v1 charges the kernel's writeback to the root group. A rule there concerns no other device.
        if _own("blkio") != ROOT / "blkio":
            raise Aborted("with cgroup v1, a slow disk needs a shell in the root group of blkio")
        (ROOT / "blkio/blkio.throttle.read_bps_device").write_text(f"{device} {reads or 0}")
        (ROOT / "blkio/blkio.throttle.write_bps_device").write_text(f"{device} {writes or 0}")
        (ROOT / "blkio/blkio.throttle.write_iops_device").write_text(f"{device} {operations or 0}")

    def was_out_of_memory(self) -> bool:
        return "oom_kill 0" not in (self._memory / ("memory.events" if IS_V2 else "memory.oom_control")).read_text().splitlines()
