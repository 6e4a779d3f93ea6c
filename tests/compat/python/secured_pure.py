"""The cases of security/cases.py with kafka-python and aiokafka."""
import asyncio
import logging
import ssl
from contextlib import closing
from dataclasses import dataclass

import aiokafka
import kafka
from kafka.net.sasl.oauth import AbstractTokenProvider

from secured import PATIENCE, Case, run


@dataclass
class Token(AbstractTokenProvider):
    text: str

    def token(self) -> str:
        return self.text


@dataclass
class AsyncToken(aiokafka.abc.AbstractTokenProvider):
    text: str

    async def token(self) -> str:
        return self.text


def report_logged_refusal(case: Case, logger: str) -> None:
    """Both clients raise only 'Unable to bootstrap'. The cause is in their first warning."""
    if case.kind == "refused":
        logging.getLogger(logger).addFilter(lambda record: case.end(record.getMessage()))


def settings(case: Case, token: Token | AsyncToken) -> dict[str, object]:
    context = ssl.create_default_context(cafile="ca.pem")
    common = {"bootstrap_servers": case.servers.split(","), "ssl_context": context}
    if case.mechanism == "MTLS":
        context.load_cert_chain(f"{case.user}.pem", f"{case.user}.key")
        return common | {"security_protocol": "SSL"}
    return common | {
        "security_protocol": "SASL_SSL",
        "sasl_mechanism": case.mechanism,
        "sasl_plain_username": case.user,
        "sasl_plain_password": case.password,
        "sasl_oauth_token_provider": token,
    }


def kafka_python(case: Case, api_version: tuple[int, int] | None = None) -> list[bytes]:
    report_logged_refusal(case, "kafka.net.manager")
    common = settings(case, Token(case.password)) | {"api_version": api_version}
    with closing(kafka.KafkaProducer(**common, enable_idempotence=True)) as producer:
        for value in case.values():
            producer.send(case.topic, value).get(PATIENCE)
    if case.kind == "write":
        return []
    with closing(kafka.KafkaConsumer(**common, auto_offset_reset="earliest")) as consumer:
        partition = kafka.TopicPartition(case.topic, 0)
        consumer.assign([partition])
        read: list[bytes] = []
        while len(read) < len(case.sent):
            read += [record.value for record in consumer.poll(500).get(partition, [])]
        return read


async def aio(case: Case) -> list[bytes]:
    report_logged_refusal(case, "aiokafka")
    common = settings(case, AsyncToken(case.password))
    async with aiokafka.AIOKafkaProducer(**common, enable_idempotence=True) as producer:
        for value in case.values():
            await producer.send_and_wait(case.topic, value)
    if case.kind == "write":
        return []
    async with aiokafka.AIOKafkaConsumer(case.topic, **common, group_id=case.topic, auto_offset_reset="earliest") as consumer:
        return [(await consumer.getone()).value for _ in case.sent]


run({
    "kafka-python": kafka_python,
    # Kafka 0.11 had only version 0 of SaslHandshake.
    "kafka-python-handshake-v0": lambda case: kafka_python(case, (0, 11)),
    "aiokafka": lambda case: asyncio.run(asyncio.wait_for(aio(case), PATIENCE)),
})
