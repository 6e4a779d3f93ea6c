"""Judges the starts and ends of the work on one ordered partition.

A start is noted after the delivery. An end is noted before the worker acknowledges the record or is killed. So the
noted time lies within the record's lock, and a slow machine causes no violation unless the lock of 30 s expires.
"""


class Violation(Exception):
    pass


class Judge:
    def __init__(self) -> None:
        # For each offset, its key and the previous offset of that key.
        self.written: list[tuple[str, int | None]] = []
        self.accepted: set[int] = set()
        # For each key.
        self.last_written: dict[str, int] = {}
        self.last_started: dict[str, int] = {}
        self.held: set[str] = set()

    def write(self, key: str) -> int:
        """Returns the record's offset, which is also its value."""
        self.written.append((key, self.last_written.get(key)))
        self.last_written[key] = len(self.written) - 1
        return self.last_written[key]

    def start(self, offset: int, key: str, value: str) -> None:
        written_key, previous = self.written[offset]
        if (key, value) != (written_key, str(offset)):
            raise Violation(f"ORD-4: offset {offset} has the key {key} and the value {value}")
        if previous is not None and previous not in self.accepted:
            raise Violation(f"ORD-1: offset {offset} of {key} starts before {previous} is accepted")
        # An acknowledgement can be lost, so an accepted record may return. But it must not after its successor.
        if offset < self.last_started.get(key, 0):
            raise Violation(f"ORD-1: offset {offset} of {key} starts after {self.last_started[key]}")
        if key in self.held:
            raise Violation(f"ORD-2: offset {offset} of {key} starts while {self.last_started[key]} is held")
        self.last_started[key] = offset
        self.held.add(key)

    def end(self, offset: int, outcome: str) -> None:
        self.held.remove(self.written[offset][0])
        if outcome == "accept":
            self.accepted.add(offset)
        else:
            self.accepted.discard(offset)

    def backlog(self) -> int:
        return len(self.written) - len(self.accepted)


def check_the_judge() -> None:
    """Each history is about the offsets 0 and 1 of one key."""
    for history, expected in {
        "start 0, release 0, start 0, accept 0, start 0, accept 0, start 1": "",
        "start 1": "ORD-1",
        "start 0, release 0, start 1": "ORD-1",
        "start 0, accept 0, start 0, die 0, start 1": "ORD-1",
        "start 0, accept 0, start 1, accept 1, start 0": "ORD-1",
        "start 0, start 0": "ORD-2",
    }.items():
        judge, found = Judge(), ""
        judge.write("key")
        judge.write("key")
        try:
            for event, offset in map(str.split, history.split(",")):
                if event == "start":
                    judge.start(int(offset), "key", offset)
                else:
                    judge.end(int(offset), event)
        except Violation as violation:
            found = str(violation).partition(":")[0]
        assert found == expected, history
