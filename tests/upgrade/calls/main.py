"""Records what the commands of a release do, or checks a binary against all recordings."""

import argparse
import json
import subprocess
import tomllib
from collections import Counter
from dataclasses import asdict
from pathlib import Path

from session import read_steps, run_calls
from shape import Shape, breaks

HERE = Path(__file__).resolve().parent


def version_of(release: str) -> list[int]:
    return [int(part) for part in release.split(".")]


def record(binary: Path, ports: list[str]) -> None:
    """Runs the calls twice, because a result that varies would fail later checks at random."""
    release = subprocess.check_output([binary, "--version"], text=True).split()[1].rpartition(".")[0]
    steps = [step for step in read_steps() if version_of(step.release) <= version_of(release)]
    first, second = (run_calls(binary, ports, steps) for _ in range(2))
    recording, varying = {}, []
    for command, result in first.items():
        recording[command] = {name: value for name, value in asdict(result.shape).items() if value != []}
        other = second[command].shape
        varying += [f"{command}: {line}" for line in breaks(result.shape, other) + breaks(other, result.shape)]
        if result.shape.code != 0:
            print(f"exit code {result.shape.code}: {command}\n  {result.errors.strip()}")
    if varying:
        raise SystemExit("\n".join(["Nothing was recorded, because two runs differ:", *varying]))
    file = HERE.parent / release / "calls.json"
    file.write_text(json.dumps(recording, indent=1, ensure_ascii=False) + "\n")
    print(f"recorded {len(recording)} calls in {file}")


def check(binary: Path, ports: list[str]) -> None:
    results = run_calls(binary, ports, list(read_steps()))
    changes = tomllib.loads((HERE / "changes.toml").read_text())["change"]
    passed, failed = set(), set()
    for file in sorted(HERE.parent.glob("*/calls.json")):
        release, recording = file.parent.name, json.loads(file.read_text())
        expected = {command for command, result in results.items() if version_of(result.step.release) <= version_of(release)}
        if unmatched := expected ^ set(recording):
            raise SystemExit(f"record {release} again, because these calls were added or removed: {sorted(unmatched)}")
        for command, old in recording.items():
            new = results[command]
            found = breaks(Shape(old["code"], old.get("lines", []), old.get("fields", [])), new.shape, new.step.verb == "grows")
            known = [line for it in changes if release in it["releases"] and command in it["calls"] for line in it["differences"]]
            problems = list(Counter(found) - Counter(known))
            problems += [f"changes.toml expects: {line}" for line in Counter(known) - Counter(found)]
            if problems:
                print(f"FAILED against {release}: {command}", *problems, *new.errors.splitlines(), sep="\n  ")
                failed.add(command)
            else:
                passed.add(command)
    print(f"{len(passed - failed)} passed, {len(failed)} failed")
    raise SystemExit(1 if failed or not passed else 0)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("action", choices=["check", "record"])
    parser.add_argument("binary", type=Path)
    parser.add_argument("--ports", type=str.split, required=True)
    arguments = parser.parse_args()
    (record if arguments.action == "record" else check)(arguments.binary, arguments.ports)
