"""Reduces a command's output to the parts that a script can rely on, and compares two such shapes."""

import json
import re
from collections.abc import Iterator
from dataclasses import dataclass

# What differs from run to run. A suggested command is advice, and may change.
MASKS = [
    (r"`[^`]*`", "`COMMAND`"),
    (r"\d{4}-\d\d-\d\d[T ][\d:.]+Z?", "TIME"),
    (r"\d{13}-[0-9a-f]{8}", "GENERATION"),
    (r"\b[0-9a-f]{8}(-?[0-9a-f]{4}){3}-?[0-9a-f]{12}\b", "ID"),
    (r"(?<![\w-])[\w-]{22}(?![\w-])", "ID"),
    (r"\d+([.,]\d+)* ?([kKMGT]i?)?B\b", "SIZE"),
    (r"\d+([.,]\d+)* (µs|ms|s|min)\b", "DURATION"),
    (r"\d+(\.\d+)*", "N"),
    (r" +", " "),
]
# A JSON string with more words is a sentence for people.
VALUE_WORDS_MAX = 3


@dataclass
class Shape:
    """The exit code, and either the lines or the JSON fields of standard output."""

    code: int
    lines: list[str]
    fields: list[str]


def masked(text: str) -> str:
    for pattern, mask in MASKS:
        text = re.sub(pattern, mask, text)
    return text.rstrip()


def fields_of(path: str, value: object) -> Iterator[str]:
    if isinstance(value, dict):
        yield f"{path}: object"
        for name, inner in value.items():
            yield from fields_of(f"{path}.{name}", inner)
    elif isinstance(value, list):
        yield f"{path}: array"
        for inner in value:
            yield from fields_of(f"{path}[]", inner)
    elif isinstance(value, str):
        yield f"{path}: string"
        if value.isprintable() and len(value.split()) <= VALUE_WORDS_MAX:
            yield f"{path} = {masked(value)}"
    elif value is None or isinstance(value, bool):
        yield f"{path}: {json.dumps(value)}"
    else:
        yield f"{path}: number"


def shape_of(code: int, output: str) -> Shape:
    if output.startswith(("{", "[")):
        try:
            return Shape(code, [], sorted(set(fields_of("$", json.loads(output)))))
        except json.JSONDecodeError:
            pass
    return Shape(code, [masked(line) for line in output.splitlines()], [])


def breaks(old: Shape, new: Shape, may_grow: bool = False) -> list[str]:
    r"""What a script for `old` would miss in `new`. Fields may be added, and a line may get more at its end.

    >>> def compare(old, new, **options): return breaks(shape_of(0, old), shape_of(0, new), **options)
    >>> compare("TOPIC LAG\nt 1", "TOPIC  LAG  HOST\nt  20  h"), compare('{"a": 1}', '{"a": 2, "b": 3}')
    ([], [])
    >>> compare("TOPIC LAG", "TOPIC LAGS")
    ['lost line: TOPIC LAG', 'new line: TOPIC LAGS']
    >>> compare("t 1", "t 1\nt 2"), compare("t 1", "s 1\nt 2", may_grow=True)
    (['new line: t N'], [])
    >>> compare('[{"a": 1, "b": true, "c": "up"}]', '[{"a": "1", "c": "Up"}]')
    ['lost field: $[].a: number', 'lost field: $[].b: true', 'lost field: $[].c = up']
    >>> breaks(shape_of(0, ""), shape_of(1, ""))
    ['exit code: 1 instead of 0']
    """
    found = [f"exit code: {new.code} instead of {old.code}"] if new.code != old.code else []
    found += [f"lost field: {field}" for field in old.fields if field not in new.fields]
    added, rest = [], new.lines
    for line in old.lines:
        pattern = re.escape(line) + (r"($|[\s,;])" if line else "$")
        at = next((at for at, other in enumerate(rest) if re.match(pattern, other)), None)
        if at is None:
            found.append(f"lost line: {line}".rstrip())
        else:
            added += rest[:at]
            rest = rest[at + 1 :]
    return found + [f"new line: {line}".rstrip() for line in added + rest if not may_grow]
