//! Rejects impossible responses to replication requests (ANSWER-2).
//!
//! openraft trusts a follower's response. A response that contradicts the request or an earlier response would make
//! openraft's core panic, and the process exit. Such a response is treated as if the follower hadn't answered.

use std::collections::BTreeMap;
use std::time::Duration;

use openraft::raft::{AppendEntriesRequest, AppendError, AppendResult};
use parking_lot::Mutex;
use tokio::time::Instant;

use super::type_config::{LogId, TypeConfig};

/// The highest acknowledged index of each member in the current leader's term.
#[derive(Debug, Default)]
pub(super) struct Matched {
    agreed: Mutex<BTreeMap<u64, (u64, u64)>>,
    /// For each member, when it last reported the loss of entries that it had acknowledged.
    reverted: Mutex<BTreeMap<u64, Instant>>,
}

/// The meaning of a member's valid response to a replication request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum AppendOutcome {
    /// The member has all entries up to this one.
    Matched(LogId),
    /// The member lacks entries that it had acknowledged, because its disk was restored from an older copy.
    Reverted,
    Other,
}

/// Minimum time between two accepted reports in which a member says that it has lost acknowledged entries. A report
/// that comes sooner is rejected as impossible.
const REVERSION_PAUSE: Duration = Duration::from_secs(10);

/// Maximum number of tracked members. No real quorum is this large.
const MAX_MEMBERS: usize = 1024;

impl Matched {
    /// Validates a member's response, and stores the index that it acknowledges. An error says why the response is
    /// impossible.
    pub(super) fn check(
        &self,
        target: u64,
        request: &AppendEntriesRequest<TypeConfig>,
        answer: &AppendResult<TypeConfig>,
    ) -> Result<AppendOutcome, &'static str> {
        let term = request.vote.leader_id.term;
        let mut matched = self.agreed.lock();
        let known = matched
            .get(&target)
            .filter(|known| known.0 == term)
            .map(|known| known.1);
        let agreed = match answer {
            Ok(upto) => {
                if !was_sent(request, upto.as_ref()) {
                    return Err("the member acknowledged entries that weren't sent");
                }
                *upto
            }
            Err(AppendError::Conflict { log_id: previous, .. }) => {
                if known.is_some_and(|known| previous.index <= known) {
                    if !self.may_revert(target) {
                        return Err("the member reported a conflict at an entry that it had acknowledged");
                    }
                    matched.remove(&target);
                    return Ok(AppendOutcome::Reverted);
                }
                None
            }
            Err(AppendError::HigherVote(_)) => None,
        };
        if let Some(agreed) = agreed {
            if matched.len() >= MAX_MEMBERS {
                matched.clear();
            }
            matched.insert(target, (term, known.unwrap_or(0).max(agreed.index)));
        }
        Ok(agreed.map_or(AppendOutcome::Other, AppendOutcome::Matched))
    }

    fn may_revert(&self, target: u64) -> bool {
        let now = Instant::now();
        let mut reverted = self.reverted.lock();
        reverted.retain(|_, at| now.duration_since(*at) < REVERSION_PAUSE);
        let may = !reverted.contains_key(&target) && reverted.len() < MAX_MEMBERS;
        if may {
            reverted.insert(target, now);
        }
        may
    }
}

fn was_sent(request: &AppendEntriesRequest<TypeConfig>, upto: Option<&LogId>) -> bool {
    let sent = || request.entries.iter().map(|entry| &entry.log_id);
    upto == request.prev_log_id.as_ref() || upto.is_some_and(|upto| sent().any(|sent| sent == upto))
}

/// Decides whether a snapshot transfer continues. A restarted receiver may ask for earlier chunks again, but only a
/// limited number of times.
#[derive(Debug)]
pub(super) struct Resumption {
    left_bytes: u64,
    idle: u32,
    reached: u64,
}

/// A snapshot transfer is given up after this many consecutive chunks without progress.
const MAX_IDLE: u32 = 8;

impl Resumption {
    pub(super) fn of(length: u64) -> Self {
        Self {
            left_bytes: length.saturating_mul(4).saturating_add(64 << 20),
            idle: 0,
            reached: 0,
        }
    }

    /// Whether to send another chunk of the snapshot, starting at the byte offset `position`.
    pub(super) fn goes_on(&mut self, position: u64, piece_bytes: u64) -> bool {
        self.idle = if position > self.reached { 0 } else { self.idle + 1 };
        self.reached = self.reached.max(position);
        self.left_bytes = self.left_bytes.saturating_sub(piece_bytes);
        self.idle <= MAX_IDLE && self.left_bytes > 0
    }
}

#[cfg(test)]
mod tests {
    use openraft::EntryPayload;

    use super::*;
    use crate::raft::type_config::{Entry, Vote, log_id};

    fn request(previous: Option<u64>, entries: std::ops::Range<u64>) -> AppendEntriesRequest<TypeConfig> {
        AppendEntriesRequest {
            vote: Vote::new_committed(3, 1),
            prev_log_id: previous.map(|index| log_id(3, index)),
            entries: entries
                .map(|index| Entry {
                    log_id: log_id(3, index),
                    payload: EntryPayload::Blank,
                })
                .collect(),
            leader_commit: None,
        }
    }

    #[test]
    fn answers_that_cannot_be_count_as_none() {
        let matched = Matched::default();
        let partial = |index| Ok(Some(log_id(3, index)));
        let conflict = |index| {
            Err(AppendError::Conflict {
                log_id: log_id(3, index),
                hint: None,
            })
        };
        assert!(matched.check(7, &request(Some(5), 6..9), &conflict(5)).is_ok());
        for index in [4, 9, 1_000] {
            assert!(matched.check(7, &request(Some(5), 6..9), &partial(index)).is_err());
        }
        assert!(matched.check(7, &request(Some(5), 6..9), &partial(7)).is_ok());
        let reverted = matched.check(7, &request(Some(7), 8..9), &conflict(7));
        assert_eq!(reverted, Ok(AppendOutcome::Reverted), "restored from a copy");
        assert!(matched.check(7, &request(Some(5), 6..9), &partial(7)).is_ok());
        assert!(
            matched.check(7, &request(Some(7), 8..9), &conflict(7)).is_err(),
            "once more at once"
        );
        assert!(matched.check(7, &request(Some(8), 9..9), &conflict(8)).is_ok());
        assert!(
            matched.check(8, &request(Some(7), 8..9), &conflict(7)).is_ok(),
            "another member"
        );
    }

    #[test]
    fn a_snapshot_may_begin_anew_but_not_for_ever() {
        let mut resumption = Resumption::of(10 << 20);
        assert!((1..=10).all(|piece| resumption.goes_on(piece << 20, 1 << 20)));
        assert!(resumption.goes_on(0, 1 << 20), "the receiver was restarted");
        assert!((0..1_000).any(|_| !resumption.goes_on(0, 1 << 20)));
        let mut crawling = Resumption::of(10 << 20);
        assert!((1..1_000).any(|position| !crawling.goes_on(position, 1 << 20)));
    }
}
