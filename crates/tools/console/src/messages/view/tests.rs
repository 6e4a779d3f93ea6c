//! Tests of whole lists and panels.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use records::{Batch, BatchBuilder, NewRecord, RecordHeader};
use types::TimestampMs;

use super::{List, Phase, record_panel};
use crate::messages::read::{Listing, Progress, Stored};
use crate::messages::readable::Readable;
use crate::messages::row::{Content, Row, Standing};
use crate::messages::search::Unread;
use crate::messages::wish::Wish;
use crate::visit::Visit;

fn stored(value: Option<&[u8]>) -> Stored {
    let odd = Bytes::from_static(b"<script>\xff\x1b");
    let record = NewRecord {
        timestamp: TimestampMs(i64::MAX),
        key: Some(odd.clone()),
        value: value.map(Bytes::copy_from_slice),
        headers: vec![RecordHeader {
            key: odd.clone(),
            value: Some(odd),
        }],
    };
    let batch = Batch::parse(&BatchBuilder::new().with(record).finish().unwrap()).unwrap();
    Stored {
        partition: 3,
        record: batch.records().unwrap().next().unwrap().unwrap(),
        batch: batch.header,
        standing: Standing::Aborted,
        is_held_back: false,
        room: http_server::HttpMemory::fixed(0).room(http_server::Purpose::Work),
    }
}

fn card(query: &str, value: Option<&[u8]>, mut listing: Listing, phase: Phase) -> String {
    let visit = Visit::of(&format!("/topic?name=orders&{query}"));
    let wish = Wish::of(&visit.url).unwrap();
    listing.rows.push(Row {
        partition: 3,
        offset: 0,
        timestamp: -1,
        cells: Vec::new(),
        line: None,
        standing: Standing::Aborted,
        content: Ok(Content::of(
            &Readable::of(stored(value).record, None),
            &wish.rules.filter,
        )),
    });
    let list = List {
        visit: &visit,
        wish: &wish,
        listing: &listing,
        phase,
        elapsed: Duration::ZERO,
    };
    list.card().into_string()
}

fn panel(query: &str, value: Option<&[u8]>) -> String {
    record_panel(
        &Visit::of(&format!("/topic?name=orders&record=3-0&{query}")),
        &stored(value),
        &Readable::of(stored(value).record, None),
    )
    .into_string()
}

proptest::proptest! {
    #![proptest_config(proptest::test_runner::Config::with_cases(64))]
    #[test]
    fn any_value_stays_text(pieces in proptest::collection::vec(0..12_usize, 0..400), is_search: bool) {
        let parts: [&[u8]; 12] = [
            b"{\"", b"[", b"\"", b"\\", b"\":", b"]", b"<script>", b"\xe6\xb3", b"\0\0\0\0\x01", b"\x07", b"a", b",",
        ];
        let value: Vec<u8> = pieces.into_iter().flat_map(|index| parts[index].to_vec()).collect();
        let query = if is_search { "q=script+value:a" } else { "" };
        for shown in [card(query, Some(&value), Listing::default(), Phase::Finished), panel(query, Some(&value))] {
            assert!(!shown.contains("<script") && !shown.contains(['\0', '\x07', '\x1b']), "{shown}");
        }
    }
}

#[test]
fn a_paused_search_offers_to_continue_and_names_what_it_lacks() {
    let lane = |partition, position, left| Progress {
        partition,
        position,
        done: 750,
        left,
        counted: 0,
    };
    let listing = Listing {
        progress: vec![lane(0, 500, 500), lane(1, 0, 0)],
        troubles: BTreeMap::from([(2, "offline".to_owned()), (4, "offline".to_owned())]),
        held_back: BTreeMap::from([(1, 1200)]),
        unread: Unread([2000, 0, 0]),
        ..Listing::default()
    };
    let shown = card("q=key:script", None, listing, Phase::Stopped);
    for expected in [
        "Paused with 1 hit",
        "75 %",
        "at 500",
        "at=1f4.-1f4",
        "Continue",
        "the key contains “script”",
        "2,000 keys are binary",
        "lacks records of partitions 2, 4: offline.",
        "holds back the last 1,200 offsets of partition 1.",
        "&lt;<mark>script</mark>&gt;",
        "tombstone",
        "aborted",
        "record=3-0",
    ] {
        assert!(shown.contains(expected), "{expected}: {shown}");
    }
}

#[test]
fn every_page_has_the_total_or_says_that_it_is_unknown() {
    let listing = |left, counted, page_end: Option<&str>| Listing {
        progress: vec![Progress {
            partition: 0,
            position: 9,
            done: 9,
            left,
            counted,
        }],
        page_end: page_end.map(|text| text.parse().unwrap()),
        ..Listing::default()
    };
    let unchecked = Listing {
        unchecked: BTreeMap::from([(0, 200_000)]),
        ..listing(0, 0, None)
    };
    #[rustfmt::skip]
    let cases = [
        ("", listing(0, 2535, Some("5")), Phase::Finished, ["2,536 hits, 1 to 1 on this page", "at=5_1_2536\""]),
        ("", listing(7, 2000, Some("5")), Phase::Stopped, ["2,001 hits or more, 1 to 1", "at=5_1_\""]),
        ("", listing(7, 2000, Some("5")), Phase::Reading, ["Searching: 2,001 hits", "Older"]),
        ("&at=5_50_2536", listing(7, 0, None), Phase::Finished, ["2,536 hits, 51 to 51", "at=9_51_2536\""]),
        ("&at=5_2535_2536", listing(0, 0, None), Phase::Finished, ["2,536 hits, 2,536 to 2,536", "Newest"]),
        ("&until=1h", unchecked, Phase::Finished, ["1 hit in what was read", "200,000 later offsets of partition 0"]),
    ];
    for (query, listing, phase, expected) in cases {
        let shown = card(&format!("q=key:script{query}"), None, listing, phase);
        assert!(
            expected.iter().all(|text| shown.contains(text)),
            "{expected:?}: {shown}"
        );
    }
}

#[test]
fn the_panel_has_the_schema_id_a_download_and_the_command() {
    let shown = panel("", Some(b"\0\0\0\0\x2a\x02hello"));
    for expected in [
        "schema 42",
        "02 68 65 6c 6c 6f",
        "/download?name=orders&amp;record=3-0&amp;part=value",
        "klamm consume orders --partition 3 --offset 0 --max-messages 1 --isolation-level read_uncommitted",
    ] {
        assert!(shown.contains(expected), "{expected}: {shown}");
    }
    let large = panel("", Some(&vec![b'a'; 5 << 20]));
    assert!(large.len() < 150_000 && large.contains("The download has all"));
}
