"""The cases of security/cases.py with confluent-kafka."""
import time
from contextlib import closing

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer

from secured import PATIENCE, Case, run


def settings(case: Case) -> dict[str, object]:
    common = {"bootstrap.servers": case.servers, "ssl.ca.location": "ca.pem", "log_level": 0}
    if case.mechanism == "MTLS":
        return common | {"security.protocol": "SSL", "ssl.keystore.location": f"{case.user}.p12", "ssl.keystore.password": "store-s3cr3t"}
    common |= {"security.protocol": "SASL_SSL", "sasl.mechanism": case.mechanism}
    if case.mechanism == "OAUTHBEARER":
        return common | {"oauth_cb": lambda _: (case.password, time.time() + 3600)}
    return common | {"sasl.username": case.user, "sasl.password": case.password}


def exchange(case: Case) -> list[bytes]:
    results: list[KafkaError | None] = []
    options = {"enable.idempotence": True, "message.timeout.ms": PATIENCE * 1000}
    producer = Producer(settings(case) | options | ({"error_cb": results.append} if case.kind == "refused" else {}))
    for value in case.values():
        producer.produce(case.topic, value, on_delivery=lambda error, _: results.append(error))
        while not results:
            producer.poll(0.1)
        if error := results.pop(0):
            raise KafkaException(error)
    if case.kind == "write":
        return []
    with closing(Consumer(settings(case) | {"group.id": case.topic, "auto.offset.reset": "earliest"})) as consumer:
        consumer.subscribe([case.topic])
        return [message.value() for message in consumer.consume(len(case.sent), PATIENCE)]


run({"confluent-kafka": exchange})
