"""Runs three nodes under production limits, with changing load and a fault every few minutes, and writes a report."""

import argparse
import os
import random
import re
import shutil
import subprocess
import sys
import tempfile
import traceback
from pathlib import Path

from course import Course
from lab import MB, Aborted, Lab
from plan import ROOT, Plan
from report import page
from story import Story, show

PROGRAMS = ["ip", "java", "kadmin.local", "losetup", "mkfs.btrfs", "mkfs.ext4", "nsenter", "openssl", "prometheus", "unshare", "xfs_io"]
UNITS = {"s": 1, "m": 60, "h": 3600, "d": 86400}


def seconds(text: str) -> int:
    found = re.fullmatch(r"(\d+)([smhd])", text)
    if not found:
        raise argparse.ArgumentTypeError("expected a number with a unit, such as 90m, 12h or 3d")
    return int(found[1]) * UNITS[found[2]]


def positive(text: str) -> float:
    if not 0 < float(text) < 1e6:
        raise argparse.ArgumentTypeError("expected a number above 0")
    return float(text)


def arguments() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser("cargo xtask soak", description=__doc__)
    add = parser.add_argument
    add("--duration", type=seconds, default="90m", help="time until the last power cut and the restore (default: %(default)s)")
    add("--seed", type=int, help="repeats the order of the faults and of the load's phases (default: random)")
    add("--rate", type=positive, default=12, metavar="MB", help="MB a second of steady load, half of what the disks take (default: 12)")
    add("--cores", type=positive, default=0.6, help="CPU quota of each node (default: %(default)s)")
    add("--first-binary", type=Path, metavar="PATH", help="the release that the nodes begin with (default: builds 0.5)")
    add("--report", type=Path, default="klamm-soak.html", metavar="FILE", help="where the report goes (default: %(default)s)")
    add("--keep-logs", action="store_true", help="also keep the logs of a run that passes")
    add("--inside", action="store_true", help=argparse.SUPPRESS)
    return parser


def obstacle(plan: Plan, report: Path) -> str | None:
    """Why the run can't begin. A user should hear that now, and not after an hour."""
    if os.geteuid():
        return "cgroups, loop devices and network namespaces need root"
    if missing := [name for name in PROGRAMS if not shutil.which(name)]:
        return f"these programs are missing: {', '.join(missing)}. On Debian, `.ci/run release soak` installs them."
    if not report.parent.is_dir() or report.is_dir():
        return f"can't write the report to {report}"
    folder = tempfile.gettempdir()
    if (free := shutil.disk_usage(folder).free) < plan.needed_bytes():
        sizes = f"{plan.needed_bytes() / 1e9:.0f} GB, and {folder} has {free / 1e9:.0f} GB free"
        return f"the disks and the backup need up to {sizes}. Set TMPDIR, or lower --duration or --rate."
    return None


def earlier_release() -> Path:
    built = subprocess.run(["bash", ROOT / "tests/upgrade/build-release.sh", "0.5"], stdout=subprocess.PIPE, text=True)
    if built.returncode:
        sys.exit("failed to build release 0.5. Give its binary with --first-binary.")
    return Path(built.stdout.strip())


def run(plan: Plan, first_binary: Path, report: Path, keep_logs: bool) -> bool:
    lab = Lab("soak", False, Path(tempfile.mkdtemp(prefix="klamm-soak-")))
    story = Story(plan)
    with lab.cleanup:
        try:
            Course(lab, story, first_binary).run()
        except Aborted as reason:
            story.fail(str(reason))
        except Exception:
            story.fail(traceback.format_exc())
        story.end()
        report.write_text(page(story))
        show(f"the report is in {report}. Removing the nodes and their disks.")
    if keep_logs or any(failure.text != "interrupted" for failure in story.failures):
        show(f"the logs are in {lab.logs}")
    else:
        shutil.rmtree(lab.logs)
    show("0 passed, 1 failed" if story.failures else "1 passed, 0 failed")
    return not story.failures


def main() -> None:
    parser = arguments()
    given = parser.parse_args()
    seed = random.randrange(1_000_000) if given.seed is None else given.seed
    plan = Plan(given.duration, seed, round(given.rate * MB), given.cores)
    if reason := obstacle(plan, given.report):
        parser.error(reason)
    if given.first_binary and not shutil.which(given.first_binary.absolute()):
        parser.error(f"{given.first_binary} is no program")
    if not given.inside:
        # In an empty network namespace, all ports are free, and no load can leave the machine.
        first_binary = f"--first-binary={given.first_binary or earlier_release()}"
        os.execvp("unshare", ["unshare", "--net", sys.executable, *sys.argv, first_binary, "--inside"])
    sys.exit(0 if run(plan, given.first_binary.absolute(), given.report, given.keep_logs) else 1)


if __name__ == "__main__":
    main()
