"""Requests that several cases send. Each comes with the function that reads its response, and raises `Refused` for an error code."""

import struct
from collections.abc import Callable, Iterable
from dataclasses import dataclass

from messages import FETCH, NULL_STRING, appended, batch, next_offsets, produce
from wire import Connection, Reader, Refused, Request, array, int32, string

LIST_OFFSETS, OFFSET_COMMIT, FIND_COORDINATOR, CREATE_TOPICS, DELETE_TOPICS, INIT_PRODUCER_ID, ALTER_CONFIGS = 2, 8, 10, 19, 20, 22, 44
LATEST, EARLIEST = -1, -2
TOPIC_RESOURCE = b"\2"
TIMEOUT = int32(600_000)
RECORD = batch(10)


@dataclass
class Call[T]:
    request: Request
    read: Callable[[Reader], T]


def ask[T](connection: Connection, call: Call[T]) -> T:
    return call.read(connection.ask(call.request))


def code_at(position: int) -> Callable[[Reader], Reader]:
    """Checks the error code at a position, which counts from the end if it is negative. Returns what follows it."""

    def read(response: Reader) -> Reader:
        rest = Reader(response.rest[position:])
        rest.check_error_code()
        return rest

    return read


def each_result(read_one: Callable[[Reader], object]) -> Callable[[Reader], None]:
    """For a response with a throttle time and an array."""

    def read(response: Reader) -> None:
        response.take(4)
        for _ in response.array():
            read_one(response)

    return read


def code_and_message(response: Reader) -> None:
    response.check_error_code()
    response.string()


def name_and_code(response: Reader) -> None:
    response.string()
    response.check_error_code()


def of_topic(topic: str, *partitions: bytes) -> bytes:
    return array([string(topic) + array(partitions)])


def create_topics(names: Iterable[str], partitions: int = 1, replicas: int = 1) -> Call[None]:
    def read_one(response: Reader) -> None:
        response.string()
        code_and_message(response)

    topics = array(string(name) + struct.pack(">ih", partitions, replicas) + array([]) * 2 for name in names)
    return Call(Request(CREATE_TOPICS, 4, topics + TIMEOUT + b"\0"), each_result(read_one))


def delete_topics(names: Iterable[str]) -> Call[None]:
    return Call(Request(DELETE_TOPICS, 3, array(map(string, names)) + TIMEOUT), each_result(name_and_code))


def configure(topic: str, settings: dict[str, object]) -> Call[None]:
    changes = array(string(key) + b"\0" + string(str(value)) for key, value in settings.items())
    return Call(Request(ALTER_CONFIGS, 0, array([TOPIC_RESOURCE + string(topic) + changes]) + b"\0"), each_result(code_and_message))


def write(topic: str, records: bytes = RECORD, transactional_id: str = "") -> Call[int]:
    def read(response: Reader) -> int:
        result = appended(response)[0]
        if result.error:
            raise Refused(result.error)
        return result.offset

    return Call(produce(topic, [0], records, transactional_id), read)


def read_batch(topic: str, offset: int) -> Call[int]:
    """A read_committed fetch, which waits for its batch. The result is the next offset."""
    body = int32(-1) + TIMEOUT + struct.pack(">iib", 1, 1, 1) + of_topic(topic, struct.pack(">iqi", 0, offset, 1))
    return Call(Request(FETCH, 4, body), lambda response: next_offsets(response)[0])


def list_offset(topic: str, timestamp: int = LATEST, partition: int = 0) -> Call[int]:
    """With read_committed."""

    def read(response: Reader) -> int:
        result = code_at(-18)(response)
        result.take(8)  # timestamp
        return result.integer(8)

    return Call(Request(LIST_OFFSETS, 2, int32(-1) + b"\1" + of_topic(topic, struct.pack(">iq", partition, timestamp))), read)


def find_coordinator(of_transactions: bool = False) -> Call[Reader]:
    return Call(Request(FIND_COORDINATOR, 1, string("any") + bytes([of_transactions])), code_at(4))


def init_producer_id(transactional_id: str = "") -> Call[int]:
    body = (string(transactional_id) if transactional_id else NULL_STRING) + TIMEOUT
    return Call(Request(INIT_PRODUCER_ID, 1, body), lambda response: code_at(4)(response).integer(8))


def offsets(topic: str, partitions: int, offset: int) -> bytes:
    return of_topic(topic, *(struct.pack(">iq", index, offset) + string("") for index in range(partitions)))


def commit(group: str, encoded_offsets: bytes) -> Call[Reader]:
    """For a group without members."""
    return Call(Request(OFFSET_COMMIT, 5, string(group) + int32(-1) + string("") + encoded_offsets), code_at(-2))
