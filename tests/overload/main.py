"""Overloads real nodes, and prints each figure beside its goal."""

import argparse
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import traceback
from collections.abc import Callable
from pathlib import Path
from time import monotonic

from kafka import KafkaNodes
from lab import STOP_SIGNALS, Aborted, Lab
from nodes import Nodes
from scenarios import comparisons, compose, cpu, disk, election, memory, network, page_cache, synced_writes

ORDINARY: dict[str, Callable[[Lab], None]] = {
    "slow-disks": disk.slow_disks,
    "all-disks-stall": disk.all_disks_stall,
    "short-freezes": disk.short_freezes,
    "one-disk-stalls": disk.one_disk_stalls,
    "slow-reads": disk.slow_reads,
    "refill": disk.refill,
    "cold-logs": page_cache.cold_logs,
    "stalled-reads": page_cache.stalled_reads,
    "slow-syncs": election.slow_syncs,
    "consumers": memory.consumers,
    "producer-ids": memory.producer_ids,
    "cpu": cpu.combined_nodes,
    "separate-controllers": cpu.separate_controllers,
    "logins": cpu.logins,
    "link": network.full_link,
    "slow-follower": network.slow_follower,
}
ON_REQUEST: dict[str, Callable[[Lab], None]] = {
    "full-size": disk.full_size,
    "compose": compose.replay_and_kill,
    "cloud-volume": synced_writes.cloud_volume,
    "slow-commits": synced_writes.slow_commits,
}
COMPARISONS: dict[str, Callable[[Lab, type[Nodes]], None]] = {"outrun": comparisons.outrun, "power-cut": comparisons.power_cut}
SCENARIOS = ORDINARY | ON_REQUEST | COMPARISONS


def run_here(name: str, short: bool, keep_logs: bool, system: type[Nodes]) -> bool:
    lab = Lab(name, short, Path(tempfile.mkdtemp(prefix=f"klamm-{name}-")))
    with lab.cleanup:
        try:
            if name in COMPARISONS:
                COMPARISONS[name](lab, system)
            else:
                (ORDINARY | ON_REQUEST)[name](lab)
        except Aborted as reason:
            lab.fail(str(reason))
        except Exception:
            lab.fail(traceback.format_exc())
    if keep_logs or (lab.has_failed and not lab.is_interrupted):
        lab.note(f"the logs are in {lab.logs}")
    else:
        shutil.rmtree(lab.logs)
    return not lab.has_failed


def run_each(names: list[str], options: list[str]) -> bool:
    """Each scenario gets a process and an empty network namespace. So its ports are free, and its load can't leave the machine."""
    children: list[subprocess.Popen[bytes]] = []
    is_interrupted = False

    def interrupt(*_: object) -> None:
        nonlocal is_interrupted
        is_interrupted = True
        for child in children:
            child.terminate()

    for number in STOP_SIGNALS:
        signal.signal(number, interrupt)
    for name in names:
        if is_interrupted:
            break
        print(f"{name}: {SCENARIOS[name].__doc__}")
        began = monotonic()
        # Docker publishes its ports in the machine's namespace.
        namespace = [] if name == "compose" else ["unshare", "--net"]
        children.append(subprocess.Popen([*namespace, sys.executable, __file__, "--here", *options, name]))
        verdict = "FAIL" if children[-1].wait() else "ok"
        print(f"{verdict} overload: {name} ({monotonic() - began:.0f} s)")
    passed = sum(child.returncode == 0 for child in children)
    print(f"{passed} passed, {len(children) - passed} failed")
    return passed == len(names)


def main() -> None:
    listing = [f"  {name:22}{'' if name in ORDINARY else 'On request. '}{it.__doc__}" for name, it in SCENARIOS.items()]
    parser = argparse.ArgumentParser(
        "run.sh", description=__doc__, epilog="\n".join(["scenarios:", *listing]), formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--short", action="store_true", help="about a minute for each scenario, with sizes that suit a debug binary")
    parser.add_argument("--kafka", action="store_true", help=f"run Apache Kafka instead of Klamm, in {' or '.join(COMPARISONS)}")
    parser.add_argument("--keep-logs", action="store_true", help="also keep the logs of a scenario that passes")
    parser.add_argument("--here", action="store_true", help=argparse.SUPPRESS)
    parser.add_argument("names", nargs="*", metavar="SCENARIO")
    given = parser.parse_args()
    if unknown := set(given.names) - SCENARIOS.keys():
        parser.error(f"there is no scenario {', '.join(unknown)}")
    if given.kafka and not (given.names and set(given.names) <= COMPARISONS.keys()):
        parser.error(f"--kafka needs the scenario {' or '.join(COMPARISONS)}")
    if os.geteuid():
        parser.error("cgroups, loop devices and network namespaces need root")
    if given.here:
        # An ordinary exit would wait for the clients of an aborted scenario, whose nodes are gone.
        os._exit(0 if run_here(given.names[0], given.short, given.keep_logs, KafkaNodes if given.kafka else Nodes) else 1)
    options = [it for it in sys.argv[1:] if it not in given.names]
    sys.exit(0 if run_each(given.names or list(ORDINARY), options) else 1)


if __name__ == "__main__":
    main()
