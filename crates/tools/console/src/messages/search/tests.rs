//! Tests of whole searches: what they find, what they say, and what they count as unread.

use bytes::Bytes;
use records::{Batch, BatchBuilder, NewRecord, RecordHeader, Records};
use schema::framing::{KEY_HEADER, VALUE_HEADER};
use types::TimestampMs;

use super::needle::BLOCK_BYTES;
use super::{Filter, Part, Unread};

/// A batch of one record. Its header has the key as its value.
fn batch(key: &[u8], value: Option<&[u8]>, header: &'static str) -> Records {
    let key = Some(Bytes::copy_from_slice(key));
    let record = NewRecord {
        timestamp: TimestampMs(0),
        key: key.clone(),
        value: value.map(Bytes::copy_from_slice),
        headers: vec![RecordHeader {
            key: Bytes::from(header),
            value: key,
        }],
    };
    let bytes = BatchBuilder::new().with(record).finish().unwrap();
    Batch::parse(&bytes).unwrap().records().unwrap()
}

/// Whether the record matches, and what is unread. The quick tests of the batch must agree.
fn judge(search: &str, key: &[u8], value: Option<&[u8]>) -> (bool, Unread) {
    let (filter, mut records) = (Filter::parse(search).unwrap(), batch(key, value, "id"));
    let payload = records.remaining();
    let (survey, record) = (filter.survey(&payload), records.next().unwrap().unwrap());
    assert!(
        filter.may_match(&payload, survey.has_binary) || !filter.matches(&record),
        "{search}"
    );
    assert_eq!(survey.unread, filter.unread_in(&record), "{search}");
    (filter.matches(&record), survey.unread)
}

#[test]
fn terms_are_combined_and_compared() {
    let value = br#"{"id":9007199254740993,"total":"99.5","day":"2026-01-31","to":{"city":"Oslo"},"f":"g(x) -5"}"#;
    for (search, expected) in [
        ("bergen OR oslo", true),
        ("bergen oslo OR total", true),
        ("bergen (oslo OR total)", false),
        (r#"(bergen OR g(x)) AND (value.to.city="Oslo")"#, true),
        ("-oslo", false),
        ("(key=9 value.total=99.5)", true),
        ("NOT bergen -5", true),
        ("-(bergen OR oslo)", false),
        ("value.to.city!=Bergen value.absent!=1", true),
        ("value.to:oslo", true),
        ("value.id>9007199254740992", true),
        ("value.id<=9007199254740992", false),
        ("value.total<100 value.total>=99.5 key>-1 header.id<10", true),
        ("value.to.city>5", false),
        ("value.day>=2026-01-05 value.day<2026-02", true),
        ("is:tombstone", false),
    ] {
        assert_eq!(
            judge(search, b"9", Some(value)),
            (expected, Unread::default()),
            "{search}"
        );
    }
    assert!(judge("is:tombstone", b"9", None).0);
    assert!(judge("-is:tombstone", b"9", Some(b"")).0);
    assert!(!judge("value=null", b"9", None).0);
}

#[test]
fn what_a_search_cannot_read_is_counted() {
    let (long, avro) = (42_i64.to_be_bytes(), b"\0\0\0\0\x07\x54\x10captured");
    for (search, is_hit, unread) in [
        ("key=42", true, [0, 0, 0]),
        ("key>41 header.id=42", true, [0, 0, 0]),
        ("key!=42", false, [0, 0, 0]),
        ("42", true, [1, 1, 0]),
        ("status", false, [0, 1, 0]),
        ("value.status=captured", false, [0, 1, 0]),
        ("key.id=42", false, [1, 0, 0]),
    ] {
        assert_eq!(judge(search, &long, Some(avro)), (is_hit, Unread(unread)), "{search}");
    }
    let (filter, record) = (
        Filter::parse("42").unwrap(),
        batch(&long, None, "id").next().unwrap().unwrap(),
    );
    assert_eq!(filter.marks(Part::Key, &long).pop(), Some(0..8));
    assert!(record.headers.iter().all(|header| filter.matches_header(&header)));
    assert_eq!(judge("header.id=7", avro, None).1, Unread([0, 0, 1]));
    for value in ["<id>7</id>", "[INFO] id=7 [x]", r#"{"cut":"#, ""] {
        assert_eq!(
            judge("value.id=7", b"", Some(value.as_bytes())).1,
            Unread([0, 1, 0]),
            "{value}"
        );
    }
    assert!(judge("x", b"", Some("aИванов Иван".as_bytes())).1.is_empty());
}

#[test]
fn only_a_batch_with_an_id_loses_the_quick_search() {
    let has_schemas = |key: &[u8], header: &'static str| {
        let payload = batch(key, None, header).remaining();
        Filter::parse("x").unwrap().survey(&payload).has_schemas
    };
    assert!(!has_schemas(b"\0\0\0\0\0\0\0\x07", "trace"));
    assert!(has_schemas(b"\0\0\0\0\x07\x02", "trace"));
    assert!(has_schemas(b"\x02", KEY_HEADER) && has_schemas(b"\x02", VALUE_HEADER));
}

#[test]
fn any_case_is_found_across_the_edge_of_a_block() {
    for (search, written) in [
        ("paid", "PAID"),
        ("иванов", "Иванов"),
        ("ИВ", r"\u0418\u0432"),
        ("ΟΔΟΣ", "οδος"),
        ("Größe", "GRÖßE"),
    ] {
        let filter = Filter::parse(search).unwrap();
        for start in BLOCK_BYTES - written.len()..=BLOCK_BYTES + 1 {
            let value = format!("{}{written}{}", " ".repeat(start), " ".repeat(50));
            assert!(filter.may_match(value.as_bytes(), false), "{search} at {start}");
            assert_eq!(
                filter.marks(Part::Value, value.as_bytes()).pop(),
                Some(start..start + written.len())
            );
        }
    }
}

#[test]
fn a_search_says_how_it_was_understood() {
    assert_eq!(
        Filter::parse("key=1 -paid OR value.total>5").unwrap().meaning(),
        "(the key equals “1” and not (the record contains the text “paid”)) or the value's field total is a number above 5"
    );
    for (search, advice) in [
        ("id=4711", "`value.id=4711`"),
        ("headers.source:web", "`header.source:web`"),
        ("a or b", "capitals"),
        ("value=null", "is:tombstone"),
    ] {
        assert!(
            Filter::parse(search).unwrap().hint().unwrap().contains(advice),
            "{search}"
        );
    }
    assert_eq!(Filter::parse("https://example.org 12:30").unwrap().hint(), None);
}

proptest::proptest! {
    #[test]
    fn the_quick_test_never_hides_a_hit(search in r#"(OR |NOT |[-() "ÄaZ7]|key[:=<]|value\.a[:=>]| ){0,12}"#) {
        if Filter::parse(&search).is_ok() {
            judge(&search, &7_i64.to_be_bytes(), Some(br#"{"a":"\u00e47"}"#));
        }
    }
}
