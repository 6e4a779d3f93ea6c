//! The consumers that a quota has delayed lately. Kafka's protocol tells that only to the consumer itself.

use std::hash::{BuildHasher as _, RandomState};
use std::net::IpAddr;

use parking_lot::Mutex;
use quota::ClientMap;
use types::{TimestampMs, TopicId};

use super::QuotaKind;

/// A delay is reported for this long after its end. A consumer at its quota alternates between bursts and delays.
const KEPT_MS: i64 = 30_000;
/// A longer delay counts as this long, so that every entry expires.
const DELAY_MAX_MS: i32 = 600_000;

/// A client id, the client's address, and a topic that it fetches. A fetch doesn't name its group.
type TopicReader<'a> = (&'a str, IpAddr, TopicId);

/// The quota that has delayed each reader, and until when that is reported.
#[derive(Debug, Default)]
pub(crate) struct ThrottledReaders {
    /// Readers are stored as hashes, because clients may choose long ids.
    hasher: RandomState,
    delays: Mutex<ClientMap<u64, Option<(QuotaKind, TimestampMs)>>>,
}

impl ThrottledReaders {
    /// Notes a delay that begins at `now`.
    pub(crate) fn note(&self, reader: TopicReader<'_>, kind: QuotaKind, now: TimestampMs, delay_ms: i32) {
        let until = now.plus_ms(i64::from(delay_ms.min(DELAY_MAX_MS)) + KEPT_MS);
        let key = self.hasher.hash_one(reader);
        *self
            .delays
            .lock()
            .entry(key, |delay| delay.is_none_or(|(_, until)| until <= now)) = Some((kind, until));
    }

    /// The quota that has delayed this reader lately.
    pub(crate) fn quota_of(&self, reader: TopicReader<'_>, now: TimestampMs) -> Option<QuotaKind> {
        let (kind, until) = (*self.delays.lock().get_mut(&self.hasher.hash_one(reader))?)?;
        (now < until).then_some(kind)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_delay_is_reported_for_its_reader_until_shortly_after_its_end() {
        let reader = |topic| {
            (
                "app",
                IpAddr::from([10, 0, 0, 1]),
                TopicId(types::Uuid::from_u128(topic)),
            )
        };
        let readers = ThrottledReaders::default();
        readers.note(reader(1), QuotaKind::Fetch, TimestampMs(0), 500);
        assert_eq!(
            readers.quota_of(reader(1), TimestampMs(KEPT_MS + 499)),
            Some(QuotaKind::Fetch)
        );
        assert_eq!(readers.quota_of(reader(1), TimestampMs(KEPT_MS + 500)), None);
        assert_eq!(readers.quota_of(reader(2), TimestampMs(0)), None);
    }
}
