//! Recognises a late copy of a commit from a member or a transactional producer.
//!
//! A client that gets no response closes its connection, and commits again on a new one. The network may still deliver
//! the first request, even after later commits. Commits have no sequence number, but the broker numbers its connections.
//! So a commit is suspect if its sender has since committed on a newer connection.
//!
//! A shard doesn't know what a sender has committed to an earlier coordinator, or long ago. For such a sender it trusts only
//! connections that were opened later. The broker closes a suspect's connection. If the commit was meant, the client repeats it.

use std::collections::BTreeMap;

use types::{ErrorCode, ProducerId, TimestampMs};

/// The result of a suspect commit. No client gets this code, because the broker closes the connection instead.
pub const LATE_COMMIT: ErrorCode = ErrorCode::NetworkException;
/// Idle senders are dropped when the entries have doubled, and there are at least this many.
const SWEEP_MIN: usize = 64;
/// A sender that is dropped after this time may have to reconnect once.
const IDLE_MS: i64 = 600_000;

/// What the broker knows about a commit's sender, beyond its connection.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct CommitOrigin {
    /// The number that the broker's next connection gets.
    pub next_connection: u64,
    /// The producer, if its transactions share one epoch (KIP-98).
    pub producer: Option<ProducerId>,
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Sender {
    Member { group_id: String, member_id: String },
    Producer(ProducerId),
}

#[derive(Debug)]
struct Trust {
    oldest_connection: u64,
    seen_at: TimestampMs,
}

/// The oldest connection that each sender may still use.
#[derive(Debug, Default)]
pub(super) struct CommitConnections {
    senders: BTreeMap<Sender, Trust>,
    /// The same for all other senders. `None` until the first commit.
    of_unknown: Option<u64>,
    /// The number of entries after the last sweep.
    swept: usize,
}

impl CommitConnections {
    /// Notes a commit, and returns whether it is suspect. `since_load` is a connection that is newer than all which an
    /// earlier coordinator may have replaced.
    pub(super) fn note(&mut self, sender: Sender, connection: u64, since_load: u64, now: TimestampMs) -> bool {
        let of_unknown = self.of_unknown.get_or_insert(since_load);
        if self.senders.len() >= SWEEP_MIN.max(2 * self.swept) {
            let is_idle = |_: &Sender, trust: &mut Trust| now.since(trust.seen_at) >= IDLE_MS;
            for (_, dropped) in self.senders.extract_if(.., is_idle) {
                *of_unknown = dropped.oldest_connection.max(*of_unknown);
            }
            self.swept = self.senders.len();
        }
        let trust = self.senders.entry(sender).or_insert(Trust {
            oldest_connection: *of_unknown,
            seen_at: now,
        });
        (trust.oldest_connection, trust.seen_at) = (connection.max(trust.oldest_connection), now);
        connection < trust.oldest_connection
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_dropped_sender_still_cannot_use_its_old_connection() {
        let mut connections = CommitConnections::default();
        let mut note =
            |id, connection, ms| connections.note(Sender::Producer(ProducerId(id)), connection, 0, TimestampMs(ms));
        assert!(!note(0, 9, 0));
        assert!(!note(1, 3, IDLE_MS));
        (2..200).for_each(|id| assert!(!note(id, 10, IDLE_MS)));
        assert!(note(0, 8, IDLE_MS));
        assert!(!note(1, 3, IDLE_MS), "an active sender keeps its connection");
        assert!(!connections.senders.is_empty() && connections.of_unknown == Some(9));
    }
}
