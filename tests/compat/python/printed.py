"""Writes a record with the producer that `klamm dev --secure` prints. Reads that expression from standard input."""
import sys

from confluent_kafka import KafkaError, Producer

producer = eval(sys.stdin.read().strip(), {"Producer": Producer})
results: list[KafkaError | None] = []
producer.produce("orders", "python", on_delivery=lambda error, _: results.append(error))
producer.flush(60)
sys.exit(0 if results == [None] else f"delivery reports: {results}")
