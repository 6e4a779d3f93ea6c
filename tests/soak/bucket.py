"""The folder of the backup.

The bucket keeps each record twice for up to two hours, which is far more than the nodes' disks hold. So it lies on a file system
that compresses it. The nodes don't notice: they write and read every byte.
"""

from pathlib import Path

from lab import Lab, run


def mount_bucket(lab: Lab, size_bytes: int) -> Path:
    folder, image = lab.data / "bucket", lab.data / "bucket.img"
    folder.mkdir()
    run("truncate", f"--size={size_bytes}", image)
    run("mkfs.btrfs", "--quiet", "--metadata=single", image)
    run("mount", "-o", "loop,compress-force=zstd:1", image, folder)
    lab.cleanup.callback(run, "umount", folder)
    return folder
