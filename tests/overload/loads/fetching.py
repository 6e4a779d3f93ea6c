"""Consumers for a crowd."""

import socket

from loads.crowd import Client
from messages import fetch, next_offsets
from wire import Address, Reader


def catch_up(broker: Address, topic: str, partitions: int, client: Client) -> None:
    """Reads each response a second late, and works on it for four more. Counts the responses with records."""
    offsets = dict.fromkeys(range(partitions), 0)
    with client.connect(broker) as connection:
        while True:
            connection.send(fetch(topic, offsets))
            client.stopped.wait(1)
            advanced = next_offsets(connection.receive())
            offsets |= advanced
            client.done += bool(advanced)
            client.stopped.wait(4)


def never_read(broker: Address, topic: str, partitions: int, client: Client) -> None:
    with client.connect(broker) as connection:
        connection.send(fetch(topic, dict.fromkeys(range(partitions), 0)))
        client.stopped.wait()


def download(broker: Address, topic: str, partition: int, client: Client) -> None:
    """Fetches a partition's beginning again and again. Counts the bytes as they arrive, because a response can take half a minute."""
    with client.connect(broker) as connection:
        while True:
            connection.send(fetch(topic, {partition: 0}))
            size = int.from_bytes(connection.socket.recv(4, socket.MSG_WAITALL), "big")
            response = bytearray()
            while len(response) < size and (piece := connection.socket.recv(min(size - len(response), 16_384), socket.MSG_WAITALL)):
                response += piece
                client.done += len(piece)
            if not size or len(response) < size or not next_offsets(Reader(response[4:])):
                client.done -= len(response)
                raise ConnectionError("the response was cut off, or had no records")
