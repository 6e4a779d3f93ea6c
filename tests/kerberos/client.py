"""client.py BOOTSTRAP TOPIC: kafka-python logs in with the ticket cache, and writes the record `python`."""

import sys
from importlib import import_module

kafka = import_module("kafka")
bootstrap, topic = sys.argv[1:]
producer = kafka.KafkaProducer(
    bootstrap_servers=bootstrap,
    security_protocol="SASL_PLAINTEXT",
    sasl_mechanism="GSSAPI",
    sasl_kerberos_service_name="kafka",
    acks="all",
    # Version 2.0 probes with requests that Kafka 4 has removed.
    **({"api_version": (2, 5, 0)} if kafka.__version__.startswith("2.0") else {}),
)
producer.send(topic, b"python").get(timeout=100)
producer.close()
