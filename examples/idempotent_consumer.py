"""An idempotent consumer: each payment changes a balance once, despite duplicates, a crash and a replay.

A Kafka transaction can't include a database. So one database transaction does three things:
a unique key rejects duplicates, an upsert adds the amount, and the offset is stored with the result.
"""

import argparse
import json
import sqlite3
import tempfile
import uuid
from collections import Counter
from collections.abc import Iterator
from contextlib import closing, contextmanager
from functools import partial
from typing import Any, TypedDict

import psycopg
from confluent_kafka import Producer
from psycopg.conninfo import make_conninfo

from common import CLUSTER, check, crash, position_after, read, run_until_crash, temporary_topic

TABLES = [
    "CREATE TABLE payments (id INTEGER PRIMARY KEY)",
    "CREATE TABLE balances (account TEXT PRIMARY KEY, cents BIGINT NOT NULL)",
    "CREATE TABLE offsets (partition_id INTEGER PRIMARY KEY, next_offset BIGINT NOT NULL)",
]


class Payment(TypedDict):
    id: int
    account: str
    cents: int


class Database:
    """SQLite or PostgreSQL. The statements differ only in their placeholders."""

    def __init__(self, address: str) -> None:
        self.connection: sqlite3.Connection | psycopg.Connection = (
            sqlite3.connect(address) if address.endswith(".sqlite") else psycopg.connect(address)
        )
        self.commit, self.close = self.connection.commit, self.connection.close

    def run(self, statement: str, *values: object) -> list[Any]:
        if isinstance(self.connection, psycopg.Connection):
            statement = statement.replace("?", "%s")
        cursor = self.connection.execute(statement, values)
        return cursor.fetchall() if cursor.description else []


def consume(topic: str, address: str, crash_after: int | None = None) -> int:
    """Books the payments from the stored offsets to the end of the topic. Returns the number of records."""
    records = 0
    with closing(Database(address)) as db:
        for record in read(topic, start=dict(db.run("SELECT partition_id, next_offset FROM offsets"))):
            payment: Payment = json.loads(record.value() or b"")
            is_new = db.run("INSERT INTO payments VALUES (?) ON CONFLICT DO NOTHING RETURNING id", payment["id"])
            if is_new:
                db.run(
                    """INSERT INTO balances VALUES (?, ?)
                       ON CONFLICT (account) DO UPDATE SET cents = balances.cents + excluded.cents""",
                    payment["account"],
                    payment["cents"],
                )
            db.run(
                """INSERT INTO offsets VALUES (?, ?)
                   ON CONFLICT (partition_id) DO UPDATE SET next_offset = excluded.next_offset""",
                *position_after(record),
            )
            if records == crash_after:
                crash()
            db.commit()
            records += 1
    return records


def demonstrate(topic: str, address: str) -> None:
    payments = [Payment(id=n, account=("ada", "bob", "eve")[n % 3], cents=100 + n) for n in range(100)]
    expected: Counter[str] = Counter()
    for payment in payments:
        expected[payment["account"]] += payment["cents"]

    print("A shop sends 100 payments, and 20 of them a second time.")
    producer = Producer({**CLUSTER, "enable.idempotence": True})
    for payment in payments + payments[::5]:
        producer.produce(topic, key=payment["account"], value=json.dumps(payment))
    producer.flush()

    with closing(Database(address)) as db:
        for table in TABLES:
            db.run(table)
        db.commit()

        print("The consumer commits 50 records, and is killed before its next commit.")
        run_until_crash(partial(consume, topic, address, crash_after=50))

        print("A new consumer continues at the offsets in the database.")
        check("records read", consume(topic, address), 70)
        check("balances", dict(db.run("SELECT * FROM balances ORDER BY account")), expected)

        print("An operator deletes the offsets. The replay changes no balance.")
        db.run("DELETE FROM offsets")
        db.commit()
        check("records read", consume(topic, address), 120)
        check("balances", dict(db.run("SELECT * FROM balances ORDER BY account")), expected)


@contextmanager
def temporary_database(postgres: str | None) -> Iterator[str]:
    """The address of a new SQLite file, or of a new schema in PostgreSQL. It is deleted at the end."""
    if postgres is None:
        with tempfile.TemporaryDirectory() as folder:
            yield f"{folder}/payments.sqlite"
        return
    schema = f"payments_{uuid.uuid4().hex[:8]}"
    with psycopg.connect(postgres, autocommit=True) as connection:
        connection.execute(f"CREATE SCHEMA {schema}")
        try:
            yield make_conninfo(postgres, options=f"-c search_path={schema}")
        finally:
            connection.execute(f"DROP SCHEMA {schema} CASCADE")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--postgres", metavar="URL", help="use this PostgreSQL database instead of SQLite")
    with temporary_database(parser.parse_args().postgres) as address, temporary_topic("payments") as topic:
        demonstrate(topic, address)
