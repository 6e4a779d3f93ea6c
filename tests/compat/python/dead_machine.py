"""dead_machine.py BOOTSTRAP: a producer and a group's consumer go on while the process NODE_PID is frozen. dead_machine.sh starts it."""

import os
import signal
import sys
import time

from confluent_kafka import Consumer, KafkaError, Producer

TOPIC = "dead-machine"
PARTITIONS = 3
# This is below the session timeout and the socket timeout, so only the surviving brokers can free the clients.
GIVE_UP_SECONDS = 40


class Clients:
    """Writes numbers to every partition, and checks that each is read once and in order."""

    def __init__(self, bootstrap: str) -> None:
        self.errors: list[KafkaError] = []
        settings = {"bootstrap.servers": bootstrap, "security.protocol": "SSL", "ssl.ca.location": "ca.pem", "error_cb": self.errors.append}
        self.producer = Producer({**settings, "enable.idempotence": True})
        self.producer.list_topics(TOPIC, GIVE_UP_SECONDS)
        self.consumer = Consumer({**settings, "group.id": TOPIC, "auto.offset.reset": "earliest"})
        self.consumer.subscribe([TOPIC])
        self.sent = 0
        self.read = [0] * PARTITIONS

    def pass_records(self, count: int) -> None:
        """Keeps writing until `count` new records of each partition were read."""
        goal, deadline = self.sent + count, time.monotonic() + GIVE_UP_SECONDS
        while min(self.read) < goal:
            assert time.monotonic() < deadline, f"read {self.read} of {goal}"
            for partition in range(PARTITIONS):
                self.producer.produce(TOPIC, str(self.sent), partition=partition)
            self.sent += 1
            self.producer.poll(0)
            for record in self.consumer.consume(1000, 0.02):
                assert not record.error(), record.error()
                assert int(record.value()) == self.read[record.partition()], (record.value(), self.read)
                self.read[record.partition()] += 1


def main() -> None:
    clients, node = Clients(sys.argv[1]), int(os.environ["NODE_PID"])
    clients.pass_records(100)
    os.kill(node, signal.SIGSTOP)
    try:
        clients.pass_records(20)
    finally:
        os.kill(node, signal.SIGCONT)
    assert all(error.code() != KafkaError._SSL for error in clients.errors), clients.errors
    print("ok a producer and a consumer leave a frozen node, with TLS")


if __name__ == "__main__":
    main()
