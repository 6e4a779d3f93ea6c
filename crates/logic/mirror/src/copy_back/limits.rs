//! The configs with which a topic of the source refuses records. They are checked before anything is written.

use std::collections::BTreeMap;

use records::{BATCH_HEADER_BYTES, BatchBuilder, BatchError, Committed, NO_TIMESTAMP, Record};

const BEFORE: &str = "message.timestamp.before.max.ms";
const AFTER: &str = "message.timestamp.after.max.ms";
/// Before Kafka 4.0, it applies where one of the two others has no limit.
const DIFFERENCE: &str = "message.timestamp.difference.max.ms";
const MAX_BYTES: &str = "max.message.bytes";
const POLICY: &str = "cleanup.policy";
/// The most bytes that a record needs beside its key, value and headers, and that a header needs.
const OVERHEAD_BYTES: usize = 32;

/// What one topic accepts.
#[derive(Debug)]
pub struct Limits {
    /// The lowest and the highest timestamp, each with its key.
    earliest: Option<(&'static str, i64)>,
    latest: Option<(&'static str, i64)>,
    max_bytes: Option<usize>,
    needs_keys: bool,
}

impl Limits {
    /// Reads the topic's configs.
    pub fn of(configs: &BTreeMap<String, String>, now_ms: i64) -> Self {
        let text = |key: &str| configs.get(key).map_or("", String::as_str);
        let limit = |key: &'static str| {
            let ms = text(key).parse::<i64>().ok()?;
            (ms < i64::MAX && text("message.timestamp.type") != "LogAppendTime").then_some((key, ms))
        };
        Self {
            earliest: limit(BEFORE)
                .or(limit(DIFFERENCE))
                .map(|(key, ms)| (key, now_ms.saturating_sub(ms))),
            latest: limit(AFTER)
                .or(limit(DIFFERENCE))
                .map(|(key, ms)| (key, now_ms.saturating_add(ms))),
            max_bytes: text(MAX_BYTES).parse().ok(),
            needs_keys: text(POLICY).contains("compact"),
        }
    }

    /// The key of the config that refuses the record.
    pub fn refusing(&self, Committed { record, header, .. }: &Committed) -> Result<Option<&'static str>, BatchError> {
        if let Some(max) = self.max_bytes.filter(|max| size(record) + BATCH_HEADER_BYTES > *max) {
            let mut alone = BatchBuilder::new()
                .base_offset(record.offset)
                .compression(header.compression()?);
            alone.retain(record);
            if alone.finish()?.len() > max {
                return Ok(Some(MAX_BYTES));
            }
        }
        let early = self
            .earliest
            .filter(|(_, ms)| record.timestamp.0 < *ms && record.timestamp != NO_TIMESTAMP);
        let late = self.latest.filter(|(_, ms)| record.timestamp.0 > *ms);
        Ok(early
            .or(late)
            .map(|(key, _)| key)
            .or((self.needs_keys && record.key.is_none()).then_some(POLICY)))
    }
}

/// The most bytes that the record takes in a batch, before compression.
pub fn size(record: &Record) -> usize {
    let length = |bytes: Option<&[u8]>| bytes.map_or(0, <[u8]>::len);
    let headers = record
        .headers
        .iter()
        .map(|header| OVERHEAD_BYTES + header.key.len() + length(header.value.as_deref()));
    OVERHEAD_BYTES + length(record.key.as_deref()) + length(record.value.as_deref()) + headers.sum::<usize>()
}

#[cfg(test)]
mod tests {
    use types::TimestampMs;

    use super::super::deletions::deletion;
    use super::*;

    #[test]
    fn the_config_that_would_refuse_a_record_is_named() {
        let mut found = deletion("key".into(), TimestampMs(1_000)).unwrap();
        found.record.key = None;
        for (key, now_ms, refuses, takes) in [
            (BEFORE, 1_100, "99", "100"),
            (AFTER, 900, "99", "100"),
            (DIFFERENCE, 1_100, "99", "100"),
            (MAX_BYTES, 0, "70", "100"),
            (POLICY, 0, "compact,delete", "delete"),
        ] {
            let limits =
                [refuses, takes].map(|value| Limits::of(&BTreeMap::from([(key.to_owned(), value.to_owned())]), now_ms));
            assert_eq!(limits.map(|limits| limits.refusing(&found).unwrap()), [Some(key), None]);
        }
    }
}
