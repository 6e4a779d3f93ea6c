//! Records as bytes and as JSON.

use proptest::prelude::*;
use schema::framing::Payload;

use crate::support::{array, assert_refused, avro, decimal, decode, json, logical, record};

#[test]
fn each_type_goes_both_ways_and_is_checked_without_allocation() {
    let id = ("id", "'int'");
    let twins = format!("[{},{}]", record("a.Made", &[id]), record("a.Gone", &[id]));
    let wide_and_narrow = format!(
        "[{},{}]",
        record("A", &[id, ("n", "'int','default':0")]),
        record("B", &[id])
    );
    let cases: &[(&str, &str, &[u8])] = &[
        ("'null'", "null", b""),
        ("'boolean'", "true", b"\x01"),
        ("'int'", "-2147483648", b"\xff\xff\xff\xff\x0f"),
        (
            "'long'",
            "9223372036854775807",
            b"\xfe\xff\xff\xff\xff\xff\xff\xff\xff\x01",
        ),
        ("'float'", "0.1", &0.1_f32.to_le_bytes()),
        ("'double'", "'-Infinity'", &f64::NEG_INFINITY.to_le_bytes()),
        ("'string'", "'é\\n'", b"\x06\xc3\xa9\n"),
        ("'bytes'", "'/wA='", b"\x04\xff\0"),
        ("{'type':'enum','name':'E','symbols':['A','B']}", "'B'", b"\x02"),
        (&array(&array("'int'")), "[[],[1,2]]", b"\x04\0\x04\x02\x04\0\0"),
        (
            "{'type':'map','values':['null','int']}",
            "{'b':null,'a':1}",
            b"\x04\x02b\0\x02a\x02\x02\0",
        ),
        ("['double','long']", "1", b"\x02\x02"),
        ("['float','double']", "16777217.0", b"\x02\0\0\0\x10\0\0\x70\x41"),
        ("['bytes','string']", "'abcd'", b"\x02\x08abcd"),
        (&wide_and_narrow, "{'id':1}", b"\x02\x02"),
        (&twins, "{'a.Gone':{'id':1}}", b"\x02\x02"),
        (&logical("int", "date"), "'1969-12-31'", b"\x01"),
        (&logical("int", "time-millis"), "'00:00:00.001'", b"\x02"),
        (&logical("bytes", "big-decimal"), "'AgEE'", b"\x06\x02\x01\x04"),
        (
            &logical("long", "timestamp-micros"),
            "'1969-12-31T23:59:59.999999Z'",
            b"\x01",
        ),
        (
            &logical("long", "local-timestamp-nanos"),
            "'1970-01-01T00:00:00.000000001'",
            b"\x02",
        ),
        (&logical("long", "date"), "1", b"\x02"),
        (&decimal(4, 2), "'1.28'", b"\x04\0\x80"),
        (&decimal(4, 2), "'-1.28'", b"\x02\x80"),
        (&decimal(4, 2), "'0.00'", b"\x02\0"),
        (
            "{'type':'fixed','name':'F','size':2,'logicalType':'decimal','precision':4}",
            "'-1'",
            b"\xff\xff",
        ),
        (
            "{'type':'fixed','name':'F','size':16,'logicalType':'uuid'}",
            "'0a0a0a0a-0a0a-0a0a-0a0a-0a0a0a0a0a0a'",
            &[10; 16],
        ),
    ];
    for (of, value, bytes) in cases {
        let (schema, text) = (avro(&record("R", &[("f", of)])), json(&format!("{{'f':{value}}}")));
        assert_eq!(schema.encode(&text, None).unwrap(), *bytes, "{of}");
        assert_eq!(decode(&*schema, bytes), Ok(text));
        let allocations = allocation_counter::measure(|| schema.check(Payload::after_prefix(bytes)).unwrap());
        assert_eq!(allocations.count_total, 0, "{of}");
        for end in 0..bytes.len() {
            assert_refused(decode(&*schema, &bytes[..end]), "ends too early");
        }
    }
}

#[test]
fn the_schema_bytes_has_no_length() {
    assert_eq!(avro("'bytes'").encode("\"YWJj\"", None).unwrap(), b"abc");
    assert_eq!(decode(&*avro("'bytes'"), b"abc").unwrap(), "\"YWJj\"");
}

#[test]
fn items_can_come_in_blocks_with_sizes() {
    let schema = avro(&array("'int'"));
    assert_eq!(decode(&*schema, &[3, 4, 2, 4, 2, 6, 0]).unwrap(), "[1,2,3]");
    assert_refused(decode(&*schema, &[3, 6, 2, 4, 0]), "another size");
}

#[test]
fn other_spellings_and_defaults_are_accepted() {
    let price = format!("{},'default':'\\u00ff'", decimal(4, 2));
    for (of, given, decoded) in [
        ("['null','string']", "{'string':'a'}", "'a'"),
        ("['null','double']", "1", "1.0"),
        (&decimal(4, 2), "19.9", "'19.90'"),
        (&logical("long", "timestamp-millis"), "1000", "'1970-01-01T00:00:01Z'"),
        (
            &logical("long", "timestamp-millis"),
            "'2026-01-01T01:00:00+01:00'",
            "'2026-01-01T00:00:00Z'",
        ),
        (&record("R", &[("price", &price)]), "{}", "{'price':'-0.01'}"),
    ] {
        let schema = avro(of);
        assert_eq!(
            decode(&*schema, &schema.encode(&json(given), None).unwrap()),
            Ok(json(decoded))
        );
    }
}

#[test]
fn wrong_json_is_refused_with_its_path() {
    let order = record(
        "Order",
        &[(
            "items",
            &format!("['null',{}]", array(&record("Item", &[("n", "'int'")]))),
        )],
    );
    for (of, given, words) in [
        (
            &*order,
            "{'items':[{'n':1},{'n':2147483648}]}",
            "items[1].n: expected an int",
        ),
        (&order, "{'items':[{}]}", "items[0].n: the field is missing"),
        (&order, "{'itmes':null}", "Order has no field \"itmes\""),
        ("['int','string']", "true", "expected one of int, string"),
        ("'float'", "1e39", "expected a float"),
        (&decimal(4, 2), "'1.001'", "expected decimal(4, 2), such as \"0.01\""),
        (&decimal(4, 2), "100", "expected decimal"),
        (&decimal(30, 2), "123456789012345678.12", "expected decimal"),
        (
            &logical("int", "time-millis"),
            "'00:00:00.0001'",
            "expected time-millis",
        ),
    ] {
        assert_refused(avro(of).encode(&json(given), None), words);
    }
}

#[test]
fn a_value_that_consumers_cannot_convert_is_refused() {
    for (kind, name, given) in [
        ("string", "uuid", "'nope'"),
        ("string", "uuid", "'0a0a0a0a0a0a0a0a0a0a0a0a0a0a0a0a'"),
        ("int", "time-millis", "-1"),
        ("int", "time-millis", "86400000"),
        ("long", "time-micros", "'23:59:60'"),
        ("int", "date", "1767225600"),
        ("int", "date", "'0000-12-31'"),
        ("long", "timestamp-millis", "1767225600000000"),
        ("long", "local-timestamp-micros", "1767225600000000000"),
        ("bytes", "big-decimal", "'MTIuNQ=='"),
    ] {
        let schema = avro(&record("R", &[("f", &logical(kind, name))]));
        assert_refused(schema.encode(&json(&format!("{{'f':{given}}}")), None), name);
        schema.encode(&schema.example(None).unwrap(), None).unwrap();
    }
    let price = format!("{},'default':''", decimal(4, 2));
    assert_refused(
        avro(&record("R", &[("price", &price)])).encode("{}", None),
        "its default",
    );
    // Such a value is still shown, if another producer has written it.
    assert_eq!(decode(&*avro(&logical("int", "time-millis")), b"\x01").unwrap(), "-1");
}

#[test]
fn wrong_bytes_are_refused_with_their_path() {
    for (of, bytes, words) in [
        ("'int'", &b"\x02\x02"[..], "the value ends after 1 of 2 bytes"),
        ("'int'", b"\xff\xff\xff\xff\x1f", "f: a number has too many bits"),
        ("'long'", &[0x80; 11], "f: a number has too many bits"),
        ("'string'", b"\x01", "f: the length is negative"),
        ("'string'", b"\x02\xff", "f: the string isn't UTF-8"),
        ("['null']", b"\x01", "f: the union has no branch"),
        (
            "{'type':'enum','name':'E','symbols':['A']}",
            b"\x02",
            "f: the enum has no symbol",
        ),
        (
            "{'type':'map','values':'boolean'}",
            b"\x02\x0csecret\x02\0",
            "f[0]: the boolean",
        ),
    ] {
        assert_refused(decode(&*avro(&record("R", &[("f", of)])), bytes), words);
    }
}

proptest! {
    #[test]
    fn a_decimal_has_the_digits_of_its_integer(bits: i128, shift in 0..128) {
        let schema = avro("{'type':'fixed','name':'F','size':16,'logicalType':'decimal','precision':39}");
        let value: i128 = bits >> shift;
        let text = format!("\"{value}\"");
        prop_assert_eq!(schema.encode(&text, None).unwrap(), value.to_be_bytes());
        prop_assert_eq!(decode(&*schema, &value.to_be_bytes()), Ok(text));
    }
}

#[test]
fn a_double_keeps_its_last_bit() {
    let schema = avro("'double'");
    let fractions = (1..200).map(|divisor| 100.0 / f64::from(divisor));
    for bytes in fractions
        .chain([f64::MAX, f64::MIN_POSITIVE, 5e-324, -0.0])
        .map(f64::to_le_bytes)
    {
        assert_eq!(schema.encode(&decode(&*schema, &bytes).unwrap(), None).unwrap(), bytes);
    }
}
