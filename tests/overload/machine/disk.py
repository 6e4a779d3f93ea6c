"""An ext4 disk with a finite speed, for a node's syncs and for the kernel's writeback alike.

The kernel's throttle has a queue without a bound, in which a small sync would wait for all earlier writeback. A real disk has a
short queue. So the disk is two loop devices: the lower one is throttled, and the upper one lets only a few requests through at a time.
"""

import os
from pathlib import Path

from lab import Lab, run
from machine.cgroup import SMALLEST_IO_LIMIT, Cgroup

QUEUED_REQUESTS = 8
QUEUED_SECONDS = 0.06
SECTOR = 512


class Disk:
    def __init__(self, lab: Lab, folder: Path, cgroup: Cgroup, size_bytes: int = 24 << 30, inodes: int = 20_000) -> None:
        self._lab = lab
        self._folder = folder
        self._cgroup = cgroup
        self._is_frozen = False
        image = folder.with_suffix(".img")
        run("truncate", f"--size={size_bytes}", image)
        run("mkfs.ext4", "-q", "-N", inodes, "-E", "lazy_journal_init=1", image)
        lower = self._attach(image)
        upper = self._attach(lower)
        self._throttled = Path("/sys/block", lower.name)
        self._queue = Path("/sys/block", upper.name, "queue")
        self._tune("nr_requests", QUEUED_REQUESTS)
        self._tune("read_ahead_kb", 128)
        self._device = upper
        self.mount()
        lab.cleanup.callback(self._unmount)

    def mount(self) -> None:
        run("mount", "-o", "noinit_itable", self._device, self._folder)

    def _unmount(self) -> None:
        if self._folder.is_mount():
            run("umount", self._folder)

    def write_back(self) -> None:
        run("sync", "--file-system", self._folder)

    def cut_power(self) -> None:
        """Drops all that is only in the page cache. The node must have ended. `mount` brings the disk back."""
        run("xfs_io", "-x", "-c", "shutdown", self._folder)
        self._unmount()

    def _attach(self, backing: Path) -> Path:
        device = Path(run("losetup", "--find", "--show", "--direct-io=on", backing))
        self._lab.cleanup.callback(run, "losetup", "--detach", device)
        return device

    def _tune(self, key: str, value: int) -> None:
        # A loop device keeps these settings for its next user.
        setting = self._queue / key
        self._lab.cleanup.callback(setting.write_text, setting.read_text())
        setting.write_text(str(value))

    def _throttle(self, reads: int | None, writes: int | None, operations: int | None = None) -> None:
        self._cgroup.limit_io((self._throttled / "dev").read_text().strip(), reads, writes, operations)

    def limit(self, rate: int, operations: int | None = None) -> None:
        """Reads and writes each get so many bytes a second, and writes so many operations."""
        self._tune("max_sectors_kb", max(16, int(rate * QUEUED_SECONDS / QUEUED_REQUESTS) // 4096 * 4))
        self._lab.cleanup.callback(self.release)
        self._throttle(rate, rate, operations)

    def stall(self) -> None:
        # The cleanup releases the disk before it kills the node, because a process in a sync can't exit.
        self._lab.cleanup.callback(self.release)
        self._throttle(SMALLEST_IO_LIMIT, SMALLEST_IO_LIMIT)

    def release(self) -> None:
        self._throttle(None, None)

    def freeze(self) -> None:
        """Blocks even writes to the page cache."""
        self._lab.cleanup.callback(self.thaw)
        self._is_frozen = True
        run("fsfreeze", "--freeze", self._folder)

    def thaw(self) -> None:
        if self._is_frozen:
            self._is_frozen = False
            run("fsfreeze", "--unfreeze", self._folder)

    def bytes_read(self) -> int:
        return int((self._throttled / "stat").read_text().split()[2]) * SECTOR

    def bytes_written(self) -> int:
        return int((self._throttled / "stat").read_text().split()[6]) * SECTOR

    def evict(self, topic: str) -> None:
        """Removes a topic's segments from the page cache."""
        for path in self._folder.glob(f"*/{topic}-*/*.log"):
            with path.open("rb") as segment:
                os.fdatasync(segment)
                os.posix_fadvise(segment.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
