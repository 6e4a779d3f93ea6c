"""The librdkafka worker of main.py, which describes the lines that it prints and reads. Arguments: BOOTSTRAP QUEUE."""

import sys

from confluent_kafka import AcknowledgeType, ShareConsumer

ACKS = {"accept": AcknowledgeType.ACCEPT, "release": AcknowledgeType.RELEASE}

bootstrap, queue = sys.argv[1:]
config = {"bootstrap.servers": bootstrap, "group.id": queue, "share.acknowledgement.mode": "explicit"}
with ShareConsumer({**config}) as member:
    member.subscribe([queue])
    while True:
        records = list(member.poll(1))
        print(*(f"{r.offset()}/{(r.key() or b'').decode()}/{(r.value() or b'').decode()}" for r in records), flush=True)
        for record in records:
            member.acknowledge(record, ACKS[input()])
