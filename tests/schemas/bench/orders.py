"""Orders in Avro. Their values are short, because a check takes its time for each value, not for each byte."""

import json
import struct
from random import Random


def _record(name: str, **fields: object) -> dict[str, object]:
    return {"type": "record", "name": name, "fields": [{"name": field, "type": of} for field, of in fields.items()]}


def schema(name: str) -> str:
    item = _record("Item", sku="string", title="string", count="int", price="double")
    order = _record(
        name,
        id="long",
        at={"type": "long", "logicalType": "timestamp-millis"},
        customer="string",
        state={"type": "enum", "name": "State", "symbols": ["NEW", "PAID", "SENT"]},
        coupon=["null", "string"],
        gift="boolean",
        items={"type": "array", "items": item},
    )
    return json.dumps(order)


def varint(number: int) -> bytes:
    """Avro and Kafka's records have the same zigzag encoding."""
    bits, out = number << 1 ^ number >> 63, bytearray()
    while bits > 0x7F:
        out.append(bits & 0x7F | 0x80)
        bits >>= 7
    return bytes([*out, bits])


def value(schema_id: int, items: int, random: Random) -> bytes:
    def text(shortest: int, longest: int) -> bytes:
        length = random.randint(shortest, longest)
        return varint(length) + bytes(random.choices(b"abcdefghijklmnopqrstuvwxyz ", k=length))

    parts = [struct.pack(">bi", 0, schema_id), varint(random.getrandbits(30)), varint(random.getrandbits(41)), text(36, 36)]
    parts += [varint(random.randrange(3)), random.choice([varint(0), varint(1) + text(6, 10)]), b"\0", varint(items)]
    for _ in range(items):
        parts += [text(8, 12), text(8, 28), varint(random.randrange(100)), struct.pack("<d", random.random())]
    return b"".join([*parts, varint(0)])
