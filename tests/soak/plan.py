"""The sizes of a run."""

from dataclasses import dataclass
from pathlib import Path

from lab import MB

ROOT = Path(__file__).resolve().parents[2]
MEMORY_BYTES = 512 * MB
DISK_BYTES = 6 << 30
# The shortest `klamm.bucket.keep.ms` is an hour, and the cleanup is hourly.
BACKUP_SECONDS = 2 * 3600
# Records reach the bucket twice: in the journal of a restore point, and in a piece.
BACKUP_COPIES = 2
# The file system of the bucket shrinks the streams' records to about a twentieth. The other topics shrink less.
BACKUP_COMPRESSION = 10
# The syncs add about so many bytes a second to a disk's load, whatever the clients' rate. Most go to the journal of ext4.
SYNC_RATE = 6 * MB
# Quiet phases and faults lower the mean rate. With the default rate, this share is 50 GB in 90 minutes.
EXPECTED_SHARE = 0.76


@dataclass(frozen=True)
class Plan:
    seconds: int
    seed: int
    steady_rate: int
    cores: float

    def disk_rate(self) -> int:
        return 2 * (self.steady_rate + SYNC_RATE)

    def disk_share(self, multiple: float) -> float:
        """What this multiple of the steady load takes of a disk's rate."""
        return (multiple * self.steady_rate + SYNC_RATE) / self.disk_rate()

    def backup_bytes(self) -> int:
        return min(self.seconds, BACKUP_SECONDS) * self.steady_rate * BACKUP_COPIES

    def bucket_disk_bytes(self) -> int:
        return (1 << 30) + self.backup_bytes() // BACKUP_COMPRESSION

    def needed_bytes(self) -> int:
        return 3 * DISK_BYTES + self.bucket_disk_bytes()
