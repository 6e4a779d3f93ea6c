"""The clients of librdkafka: one run of `klamm verify` around each fault. Its history grows with time, so no run lasts long."""

import shutil
import signal
from collections.abc import Iterator
from contextlib import contextmanager

from secured import SecuredNodes
from story import Story

WORKLOAD = ["--partitions=12", "--producers=3", "--groups=1", "--churn=20s", "--share-members=2", "--rate=100", "--duration=3h"]


@contextmanager
def verified(nodes: SecuredNodes, story: Story, number: int) -> Iterator[None]:
    """The clients create their topics before the block, and their history is checked after it."""
    lab, name = nodes.lab, f"verify-{number}"
    out = lab.logs / name
    process = lab.spawn(name, lab.binary, "verify", *WORKLOAD, f"--out={out}", *nodes.options)
    assert process.stdin
    process.stdin.close()

    def has_ended() -> bool:
        return process.poll() is not None

    lab.wait_for(f"{name} to begin", lambda: has_ended() or any(file.stat().st_size for file in out.glob("history*")), limit=300)
    yield
    ended_early = has_ended()
    process.send_signal(signal.SIGINT)
    lab.wait_for(f"{name} to check its history", has_ended, limit=600)
    lines = lab.output_of(name)
    if ended_early or not any(line.startswith("PASSED") for line in lines):
        story.fail(f"{name} has failed with the exit code {process.returncode}: {' '.join(lines[-3:])}")
    else:
        shutil.rmtree(out)
        (lab.logs / f"{name}.log").unlink()
