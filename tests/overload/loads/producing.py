"""Producers for a crowd."""

import select
import struct
from time import monotonic

from loads.crowd import Client
from messages import appended, batch, produce
from wire import Address, Connection, Request

INIT_PRODUCER_ID = 22
MAX_IN_FLIGHT = 5
IDS_AT_ONCE = 20


def repeat_request(broker: Address, request: Request, interval: float, client: Client) -> None:
    """Sends at this interval unless five requests are in flight, and counts the acknowledged batches."""
    with client.connect(broker) as connection:
        responses = select.poll()
        responses.register(connection.socket, select.POLLIN)
        due, in_flight = monotonic(), 0
        while True:
            if in_flight == MAX_IN_FLIGHT or responses.poll(max(0, due - monotonic()) * 1000):
                client.done += sum(not it.error for it in appended(connection.receive()).values())
                in_flight -= 1
            else:
                connection.send(request)
                in_flight += 1
                due += interval


def new_producer_ids(connection: Connection, count: int) -> list[int]:
    connection.send(*[Request(INIT_PRODUCER_ID, 1, struct.pack(">hi", -1, 60_000))] * count)
    ids = []
    for _ in range(count):
        response = connection.receive()
        response.take(4)  # throttle time
        response.check_error_code()
        ids.append(response.integer(8))
    return ids


def short_lived_producers(broker: Address, topic: str, partitions: int, client: Client) -> None:
    """Each new idempotent producer writes one record to each partition. Counts them all, and the refused ones as failures."""
    with client.connect(broker) as connection:
        while True:
            ids = new_producer_ids(connection, IDS_AT_ONCE)
            connection.send(*(produce(topic, range(partitions), batch(1, id)) for id in ids))
            for _ in ids:
                if any(it.error for it in appended(connection.receive()).values()):
                    client.failures += 1
                client.done += 1
