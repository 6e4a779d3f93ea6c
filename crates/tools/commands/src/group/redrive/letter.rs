//! A dead letter (KIP-1191), and the record that goes back for it.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::str::FromStr;

use admin::groups::TopicPartition;
use terminal::clients::RawHeaders;
use wire::dead_letter::{GROUP, OFFSET, PARTITION, RECORD, TOPIC, fingerprint, is_letter_header};

/// What a record's producer has given it.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct Content {
    pub(super) key: Option<Vec<u8>>,
    pub(super) value: Option<Vec<u8>>,
    pub(super) headers: Vec<(Vec<u8>, Option<Vec<u8>>)>,
}

/// A record in its topic.
pub(super) struct Found {
    pub(super) offset: i64,
    /// -1 if it has none.
    pub(super) timestamp_ms: i64,
    pub(super) content: Content,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Letter {
    pub(super) source: TopicPartition,
    pub(super) source_offset: i64,
    /// `None` if the letter has no copy of the record.
    pub(super) copy: Option<Content>,
    /// Letters of Kafka and of earlier releases have none.
    fingerprint: Option<String>,
    timestamp_ms: i64,
}

impl Content {
    pub(super) fn of(record: &impl RawHeaders) -> Self {
        let headers = record.raw_headers();
        let headers = headers.map(|(name, value)| (name.to_vec(), value.map(<[u8]>::to_vec)));
        Self {
            key: record.key().map(<[u8]>::to_vec),
            value: record.payload().map(<[u8]>::to_vec),
            headers: headers.collect(),
        }
    }

    pub(super) fn size_bytes(&self) -> usize {
        let size = |bytes: &Option<Vec<u8>>| bytes.as_ref().map_or(0, Vec::len);
        let headers = self.headers.iter().map(|(name, value)| name.len() + size(value));
        size(&self.key) + size(&self.value) + headers.sum::<usize>()
    }

    /// The content, or the reason why librdkafka's producer can't take it.
    pub(super) fn if_sendable(self) -> Result<Self, String> {
        match self.headers.iter().find(|(name, _)| str::from_utf8(name).is_err()) {
            Some((name, _)) => Err(format!("has a header whose name isn't UTF-8: {}", name.escape_ascii())),
            None => Ok(self),
        }
    }

    /// The value of the first header with this name.
    fn header<T: FromStr>(&self, name: &str) -> Option<T> {
        let (_, value) = self.headers.iter().find(|(key, _)| key == name.as_bytes())?;
        std::str::from_utf8(value.as_deref()?).ok()?.parse().ok()
    }
}

impl Letter {
    /// `None` if the record isn't a letter of this group. Several groups may share a dead-letter topic.
    pub(super) fn parse(found: Found, group: &str) -> Option<Self> {
        let mut content = found.content;
        let fingerprint = content.header(RECORD);
        content.header(GROUP).filter(|name: &String| name == group)?;
        let source = (content.header(TOPIC)?, content.header(PARTITION)?);
        let source_offset = content.header(OFFSET).filter(|offset| *offset >= 0)?;
        content
            .headers
            .retain(|(name, _)| !str::from_utf8(name).is_ok_and(is_letter_header));
        Some(Self {
            source,
            source_offset,
            fingerprint,
            timestamp_ms: found.timestamp_ms,
            copy: (content.key.is_some() || content.value.is_some()).then_some(content),
        })
    }

    /// Whether the record at the letter's offset is the one that has failed. Without a fingerprint, it must be older than the letter.
    pub(super) fn is_about(&self, found: &Found) -> bool {
        let bytes = found.content.key.iter().chain(&found.content.value).map(Vec::len).sum();
        match &self.fingerprint {
            Some(own) => *own == fingerprint(found.timestamp_ms, bytes),
            None => found.timestamp_ms <= self.timestamp_ms,
        }
    }

    /// Equal for two letters of one record, which a failover can cause. The content counts, because a topic that was
    /// created again has other records at the same offsets.
    pub(super) fn identity(&self, content: &Content) -> (i64, u64) {
        let mut hasher = DefaultHasher::new();
        (&self.source, content).hash(&mut hasher);
        (self.source_offset, hasher.finish())
    }
}

#[cfg(test)]
mod tests {
    use wire::dead_letter::DELIVERY_COUNT;

    use super::*;

    const HEADERS: [(&str, &str); 6] = [
        (TOPIC, "jobs"),
        (PARTITION, "3"),
        (OFFSET, "17"),
        (GROUP, "workers"),
        (DELIVERY_COUNT, "5"),
        ("trace", "a"),
    ];

    fn content(key: Option<&str>, value: Option<&str>, headers: &[(&str, &str)]) -> Content {
        let headers = headers.iter().map(|&(name, value)| (name.into(), Some(value.into())));
        Content {
            key: key.map(Into::into),
            value: value.map(Into::into),
            headers: headers.collect(),
        }
    }

    fn found(content: Content, timestamp_ms: i64) -> Found {
        Found {
            offset: 17,
            timestamp_ms,
            content,
        }
    }

    fn parse(content: Content, group: &str) -> Option<Letter> {
        Letter::parse(found(content, 100), group)
    }

    #[test]
    fn a_record_that_has_taken_the_offset_is_not_the_letters() {
        let record = |value, timestamp_ms| found(content(Some("k"), Some(value), &[]), timestamp_ms);
        let old = parse(content(None, None, &HEADERS), "workers").unwrap();
        assert!(old.is_about(&record("a", 90)) && !old.is_about(&record("a", 101)));
        let new = parse(
            content(None, None, &[&HEADERS[..], &[(RECORD, "900/2")]].concat()),
            "workers",
        )
        .unwrap();
        assert!(new.is_about(&record("a", 900)));
        assert!(!new.is_about(&record("a", 90)) && !new.is_about(&record("ab", 900)));
    }

    #[test]
    fn the_copy_keeps_only_the_records_own_headers() {
        for (key, value) in [(Some("k"), Some("v")), (Some("k"), None), (None, Some(""))] {
            let letter = parse(content(key, value, &HEADERS), "workers").unwrap();
            assert_eq!((&letter.source, letter.source_offset), (&("jobs".to_owned(), 3), 17));
            assert_eq!(letter.copy, Some(content(key, value, &[("trace", "a")])));
        }
        let without = parse(content(None, None, &HEADERS), "workers").unwrap();
        assert_eq!(without.copy, None);
    }

    #[test]
    fn other_groups_letters_and_plain_records_are_not_letters() {
        assert_eq!(parse(content(None, None, &HEADERS), "others"), None);
        for at in 0..4 {
            let mut headers = HEADERS.to_vec();
            headers.remove(at);
            assert_eq!(parse(content(None, None, &headers), "workers"), None);
        }
    }

    #[test]
    fn two_letters_are_one_only_for_the_same_record() {
        let identity = |deliveries, value| {
            let mut headers = HEADERS;
            headers[4].1 = deliveries;
            let letter = parse(content(None, Some(value), &headers), "workers").unwrap();
            letter.identity(letter.copy.as_ref().unwrap())
        };
        assert_eq!(identity("1", "a"), identity("2", "a"));
        assert_ne!(identity("1", "a"), identity("1", "b"));
    }
}
