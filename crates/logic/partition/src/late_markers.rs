//! Keeps a late copy of a marker from ending its producer's next transaction. With KIP-98, both have the same epoch.
//!
//! A copy is late only if the coordinator has given up on it, and a later attempt has succeeded. So the leader remembers the last
//! retry that it has appended for each producer, and refuses all earlier attempts. A first attempt that succeeds has no copies.
//!
//! The memory of one leadership is enough, because a marker names the leader epoch for which it is meant. The producer's state
//! refuses the markers of an earlier coordinator.

use std::collections::BTreeMap;

use types::{MarkerAttempt, ProducerId, TimestampMs, TransactionMarker, TransactionVersion};

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
struct Retry {
    coordinator_epoch: i32,
    attempt: MarkerAttempt,
    appended_at: TimestampMs,
}

/// The last retried marker of each producer.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct RetriedMarkers(BTreeMap<ProducerId, Retry>);

impl RetriedMarkers {
    pub(crate) fn count(&self) -> usize {
        self.0.len()
    }

    pub(crate) fn is_late(&self, marker: &TransactionMarker) -> bool {
        let known = marker.attempt.zip(self.0.get(&marker.producer.id));
        known
            .is_some_and(|(attempt, last)| (marker.coordinator_epoch, attempt) < (last.coordinator_epoch, last.attempt))
    }

    pub(crate) fn on_appended(&mut self, marker: &TransactionMarker, now: TimestampMs) {
        if marker.version == TransactionVersion::V1
            && let Some(attempt) = marker.attempt.filter(|attempt| attempt.retries > 0)
        {
            let retry = Retry {
                coordinator_epoch: marker.coordinator_epoch,
                attempt,
                appended_at: now,
            };
            self.0.insert(marker.producer.id, retry);
        }
    }

    pub(crate) fn expire(&mut self, now: TimestampMs, expiration_ms: i64) {
        self.0.retain(|_, retry| now.since(retry.appended_at) < expiration_ms);
    }
}
