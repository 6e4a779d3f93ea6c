"""Measures the schema registry and the check of records on three nodes, and prints a table. No figure makes it fail."""

import argparse
import signal
import sys
from itertools import chain
from statistics import median

import costs
import serving

PARTS = ["checks", "unused", "lookups", "recovery"]


def rounded(number: float) -> str:
    return f"{number:,.0f}" if number >= 100 else f"{number:.3g}"


def main() -> None:
    parser = argparse.ArgumentParser(prog="run.sh", description=__doc__)
    parser.add_argument("--ports", required=True, help=argparse.SUPPRESS)
    parser.add_argument("--only", nargs="+", choices=PARTS, default=PARTS)
    parser.add_argument("--karapace", metavar="TREE", help="compare look-ups with Karapace, from this source tree")
    parser.add_argument("--karapace-python", metavar="PATH", default=sys.executable, help="a Python with Karapace's dependencies")
    parser.add_argument("--baseline", metavar="BINARY", help="compare an unused registry with a release that has none")
    parser.add_argument("--quick", action="store_true", help="only try the benchmark, without valid figures")
    options = parser.parse_args()
    ports = [int(port) for port in options.ports.split()]
    schemas, runs, rounds = (200, 1, 3) if options.quick else (10_000, 5, 200)
    parts = {
        "checks": chain(costs.checks(ports, items=1, rounds=rounds), costs.checks(ports, items=24, rounds=rounds)),
        "unused": costs.unused(ports, options.baseline, rounds),
        "lookups": serving.lookups(ports, options.karapace, options.karapace_python, runs),
        "recovery": serving.recovery(ports, schemas, runs),
    }
    # An exit through an exception stops the nodes.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    print("| figure | median (range) |\n| --- | --- |", flush=True)
    for part in options.only:
        for name, samples in parts[part]:
            spread = f" ({rounded(min(samples))} to {rounded(max(samples))})" if len(set(samples)) > 1 else ""
            print(f"| {name} | {rounded(median(samples))}{spread} |", flush=True)


if __name__ == "__main__":
    main()
