//! SCH-4. Without their limits, these inputs would overflow the stack or never end.

use schema::limits::DEPTH_MAX;
use schema::{Format, Import, Origin};

use crate::support::{array, assert_refused, avro, decode, json, parse, record};

/// A record with 2^30 empty records inside.
fn doubling(default: &str) -> String {
    (1..=30).fold(record("T0", &[]), |inner, n| {
        record(
            &format!("T{n}"),
            &[("a", &(inner + default)), ("b", &format!("'T{}'{default}", n - 1))],
        )
    })
}

#[test]
fn values_without_bytes_are_limited() {
    let nulls = avro(&array("'null'"));
    assert_eq!(decode(&*nulls, &[4, 0]).unwrap(), "[null,null]");
    assert_refused(
        decode(&*nulls, b"\xfe\xff\xff\xff\xff\xff\x01\0"),
        "more values than the limit",
    );
    let doubling = avro(&doubling(""));
    assert_refused(decode(&*doubling, b""), "more values than the limit");
    assert_eq!(doubling.can_read(&*doubling).breaks, []);
}

#[test]
fn defaults_that_multiply_or_contain_themselves_are_limited() {
    for (text, words) in [
        (doubling(",'default':{}"), "limit"),
        (record("R", &[("f", "['R'],'default':{}")]), "default"),
    ] {
        assert_refused(parse(&text, Origin::New), "limit");
        assert_refused(parse(&text, Origin::Stored).unwrap().encode("{}", None), words);
    }
}

#[test]
fn the_search_for_branches_is_limited() {
    let schema = avro(&record(
        "A",
        &[("f", &format!("['A',{}]", record("B", &[("f", "['A','B']")])))],
    ));
    assert_refused(
        schema.encode(&format!("{}1{}", "{\"f\":".repeat(60), "}".repeat(60)), None),
        "limit",
    );
}

#[test]
fn a_record_nests_up_to_the_limit() {
    let schema = avro(&record("R", &[("f", "['null','R']")]));
    let bytes = |depth: usize| [vec![2; depth - 1], vec![0]].concat();
    let deepest = decode(&*schema, &bytes(DEPTH_MAX)).unwrap();
    assert_eq!(schema.encode(&deepest, None).unwrap(), bytes(DEPTH_MAX));
    assert_refused(decode(&*schema, &bytes(DEPTH_MAX + 1)), "100 levels");
    assert_refused(schema.encode(&format!("{{\"f\":{deepest}}}"), None), "100 levels");
    assert_refused(decode(&*avro(&record("R", &[("f", "'R'")])), b""), "100 levels");
}

#[test]
fn a_schema_nests_up_to_the_limit() {
    let deepest = (0..127).fold("'int'".to_owned(), |inner, _| array(&inner));
    assert_eq!(avro(&deepest).text(), json(&deepest));
    assert_refused(parse(&array(&deepest), Origin::New), "127 levels");
    assert_refused(parse(&record(&"n".repeat(1025), &[]), Origin::New), "the limit is 1024");
}

#[test]
fn a_long_chain_of_names_is_limited() {
    let link = |n: usize| {
        json(&record(
            &format!("T{n}"),
            &[("f", &format!("'T{}'", n.saturating_sub(1)))],
        ))
    };
    let used_before_defined = format!("[{}]", Vec::from_iter((0..1000).rev().map(link)).join(","));
    assert_refused(parse(&used_before_defined, Origin::New), "127 levels");

    let links = Vec::from_iter((0..1000).map(link));
    let imports = Vec::from_iter(links.iter().map(|text| Import { name: "T", text }));
    let schema = schema::parse(Format::Avro, &link(1000), &imports, Origin::New).unwrap();
    assert_eq!(schema.can_read(&*schema).breaks[0].kind, "LIMIT_EXCEEDED");
    assert_refused(decode(&*schema, b""), "100 levels");
}

#[test]
fn a_text_that_grows_when_it_is_printed_is_limited() {
    let union = format!("[{}'null']", "'map',".repeat(9000));
    let text = record(&format!("{}.map", "n".repeat(1000)), &[("f", &union)]);
    assert_refused(parse(&text, Origin::Stored), "the printed schema exceeds the limit");
}
