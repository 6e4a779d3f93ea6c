//! Finds a key's last record in one Fetch response.

use std::ops::Range;

use anyhow::Result;
use bytes::Bytes;
use client::RangeReader;
use records::{EncodedHeaders, Record};
use schema::framing::{KEY_HEADER, Payload, split};
use wire::messages::fetch_response::PartitionData;

use crate::printable::starts_binary;

#[derive(Debug, Default)]
pub(super) struct Scanned {
    pub(super) last: Option<Record>,
    pub(super) has_binary_keys: bool,
}

/// Looks at the records in `offsets`, without those of aborted transactions.
pub(super) fn last_in(fetched: PartitionData, offsets: Range<i64>, wanted: &[u8]) -> Result<Scanned> {
    let (mut reader, mut scanned) = (RangeReader::new(offsets.clone()), Scanned::default());
    reader.on_fetched(fetched);
    while let Some(batch) = reader.next_batch()? {
        if !reader.is_visible(&batch)? || batch.header.record_count == 0 {
            continue;
        }
        for (at, record) in batch.records()?.enumerate() {
            let record = record?;
            let Some(key) = &record.key else { continue };
            scanned.has_binary_keys |= at == 0 && starts_binary(key);
            if is_key(wanted, key, &record.headers) && offsets.contains(&record.offset.0) {
                scanned.last = Some(record);
            }
        }
    }
    Ok(scanned)
}

/// A wanted key with a schema's id as its prefix also matches the same key with the id in a header.
fn is_key(wanted: &[u8], key: &Bytes, headers: &EncodedHeaders) -> bool {
    let whole = |payload: Payload<'_>| [payload.header_rest.unwrap_or_default(), payload.bytes].concat();
    let has_id_in_header = || {
        let header = headers.iter().filter(|it| it.key == KEY_HEADER).last()?.value?;
        Some(whole(split(key, Some(&header[..]))?.1) == whole(split(wanted, None)?.1))
    };
    wanted.ends_with(key) && (wanted.len() == key.len() || has_id_in_header() == Some(true))
}

#[cfg(test)]
mod tests {
    use records::{BatchBuilder, NewRecord, RecordHeader};
    use types::{Offset, TimestampMs};

    use super::*;

    fn last(records: Vec<NewRecord>, offsets: Range<i64>, wanted: &[u8]) -> Option<i64> {
        let batch = BatchBuilder::new().base_offset(Offset(10));
        let batch = records.into_iter().fold(batch, BatchBuilder::with).finish().unwrap();
        let scanned = last_in(PartitionData::default().with_records(Some(batch)), offsets, wanted).unwrap();
        scanned.last.map(|record| record.offset.0)
    }

    fn record(key: &'static str) -> NewRecord {
        NewRecord::new(TimestampMs(1), key, "v")
    }

    #[test]
    fn only_the_whole_key_within_the_offsets_counts() {
        let records = || ["ab", "ab", "b", "abc", "", "ab"].map(record).to_vec();
        assert_eq!(last(records(), 10..16, b"ab"), Some(15));
        assert_eq!(last(records(), 10..15, b"ab"), Some(11));
        assert_eq!(last(records(), 12..15, b"ab"), None);
        assert_eq!(last(records(), 10..16, b""), Some(14));
    }

    #[test]
    fn the_id_of_a_keys_schema_may_be_in_a_header() {
        let mut with_header = record("ab");
        with_header.headers.push(RecordHeader {
            key: KEY_HEADER.into(),
            value: Some(Bytes::from_static(&[1; 17])),
        });
        let records = || vec![with_header.clone(), record("ab")];
        assert_eq!(last(records(), 10..12, b"\0\0\0\0\x07ab"), Some(10));
        assert_eq!(last(records(), 10..12, b"\0\0\0\0\x07xab"), None);
    }
}
