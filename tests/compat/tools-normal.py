"""Replaces everything in a tool's output that may differ between two runs: ids, times, the order of Java's hash maps.

Reads standard input. The arguments are names to replace, for example the tool's own topic, and these options:
--sorted    the lines can have any order
--json      lines with JSON, whose lists can have any order
--no-trace  removes the stack trace at the end, which only Java prints
--quorum    replaces offsets and times of the metadata quorum, which change all the time
--measured  replaces times and rates, but keeps their number of decimal places
--tokens    replaces ids, HMACs and dates of delegation tokens
--only=RE   keeps only the lines that match
"""
import json
import re
import sys

NAMES = [name for name in sys.argv[1:] if not name.startswith("--")]


def sorted_configs(match):
    """Configurations are sorted by key; a comma within a value isn't followed by a key."""
    return "Configs: " + ",".join(sorted(re.split(r",(?=[a-z.]+=)", match.group(1))))


def normal(line):
    for name in NAMES:
        line = line.replace(name, "NAME")
    line = re.sub(r"Configs: (.*)$", sorted_configs, line)
    line = re.sub(r"(?<=partitions )\S+(, \S+)+$", lambda names: ", ".join(sorted(names.group().split(", "))), line)
    # Topic, directory and cluster ids; members are named by their client and a UUID.
    line = re.sub(r"(TopicId: |Cluster ID: |ClusterId: +|\"directoryId\": \")[\w-]{22}", r"\1ID", line)
    line = re.sub(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}", "UUID", line)
    return line


def moving(line):
    """Replaces the high watermark, offsets, lags and times. The width of their columns changes with them."""
    line = re.sub(r"(HighWatermark|MaxFollowerLag|MaxFollowerLagTimeMs):( +)-?\d+", r"\1:\2N", line)
    line = re.sub(r"\b-?\d+( ms ago)? *\t", "N\t", line)
    return re.sub(r" +\t", "\t", line)


def measured(line: str) -> str:
    if line.startswith("{"):
        return re.sub(r'("timestamp"|"avg_throughput"):[^,}]+', r"\1:0", line)
    line = re.sub(r"\t[\d.]+$", "\tN", line)
    return re.sub(r"\d+(?:\.(\d+))?", lambda number: "N" + "d" * len(number.group(1) or ""), line)


def canonical(value):
    if isinstance(value, dict):
        return {key: canonical(one) for key, one in value.items()}
    if isinstance(value, list):
        return sorted((canonical(one) for one in value), key=lambda one: json.dumps(one, sort_keys=True))
    return value


lines = [normal(line) for line in sys.stdin.read().split("\n")]
for option in sys.argv:
    if option.startswith("--only="):
        lines = [line for line in lines if re.search(option.removeprefix("--only="), line)]
if "--no-trace" in sys.argv:
    trace = [at for at, line in enumerate(lines) if re.match(r"(java|org)\.[\w.$]+(Exception|Error)", line)]
    lines = [line for line in lines[: trace[0] if trace else None] if line]
if "--quorum" in sys.argv:
    lines = [moving(line) for line in lines]
if "--measured" in sys.argv:
    lines = [measured(line) for line in lines]
if "--tokens" in sys.argv:
    lines = [re.sub(r"[\w+/]{86}==|(?<!\S)[\w-]{22}(?!\S)|\d{4}-\d\d-\d\dT\d\d:\d\d", "X", line) for line in lines]
if "--json" in sys.argv:
    lines = [
        json.dumps(canonical(json.loads(line)), sort_keys=True) if line.startswith("{") else line for line in lines
    ]
if "--sorted" in sys.argv:
    # kafka-acls writes a blank before the first entry of a resource.
    lines = sorted(line.replace(" \t(principal", "\t(principal") for line in lines)
print("\n".join(lines), end="")
