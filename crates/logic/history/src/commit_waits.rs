//! How long clients waited for their offset commits and transactions.

use std::collections::BTreeMap;

use crate::event::CommitOutcome;
use crate::transactions::{TransactionEvent, TransactionId};

/// A wait of a client that has just ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Wait {
    pub(crate) from_us: u64,
    /// The length, without the client's own pause.
    pub(crate) us: u64,
}

impl Wait {
    pub(crate) fn between(from_us: u64, to_us: u64) -> Self {
        Self {
            from_us,
            us: to_us.saturating_sub(from_us),
        }
    }
}

/// The waits that haven't ended yet.
#[derive(Debug, Default)]
pub(crate) struct CommitWaits {
    /// By group, the start of the first failed commit since the last acknowledged one.
    refused: BTreeMap<u16, u64>,
    /// By client, the start of the first failed transaction since the last completed one.
    failed: BTreeMap<u16, u64>,
    open: BTreeMap<TransactionId, Open>,
}

#[derive(Debug, Default)]
struct Open {
    began_us: u64,
    last_ack_us: Option<u64>,
    has_offsets: bool,
    pause_us: u64,
}

impl Open {
    /// A writer keeps its transaction open on purpose after the last acknowledgement. A copy job waits for the commit
    /// of its offsets in that time.
    fn end_pause(&mut self, us: u64) {
        let since = self.last_ack_us.filter(|_| !self.has_offsets);
        self.pause_us = since.map_or(0, |since| us.saturating_sub(since));
    }
}

impl CommitWaits {
    /// A commit waits from its call to its outcome. After a failure, the wait lasts until the group's next success.
    pub(crate) fn on_commit(&mut self, group: u16, began_us: u64, us: u64, outcome: CommitOutcome) -> Wait {
        let from_us = self
            .refused
            .remove(&group)
            .map_or(began_us, |first| first.min(began_us));
        if outcome == CommitOutcome::NotAcked {
            self.refused.insert(group, from_us);
        }
        Wait::between(from_us, us)
    }

    /// A transaction waits from its begin to its outcome. After a failure, the wait lasts until the client has
    /// completed another one.
    pub(crate) fn on_transaction(&mut self, us: u64, event: &TransactionEvent) -> Option<Wait> {
        match event {
            TransactionEvent::Began(id) => self.open.entry(*id).or_default().began_us = us,
            TransactionEvent::Acked(record) => self.open.get_mut(&record.transaction)?.last_ack_us = Some(us),
            TransactionEvent::OffsetsSent(id, _) => self.open.get_mut(id)?.has_offsets = true,
            TransactionEvent::Ending(id, _) => self.open.get_mut(id)?.end_pause(us),
            TransactionEvent::ClientKilled(id) => {
                self.open.get_mut(id)?.end_pause(us);
                return self.close(*id, us);
            }
            TransactionEvent::Ended(id) => {
                let wait = self.close(*id, us)?;
                self.failed.remove(&id.client);
                return Some(wait);
            }
            TransactionEvent::Failed(id, _) => {
                let wait = self.close(*id, us)?;
                self.failed.insert(id.client, wait.from_us);
                return Some(wait);
            }
            TransactionEvent::Initialized(_)
            | TransactionEvent::Sent { .. }
            | TransactionEvent::OffsetsFetched(..)
            | TransactionEvent::NodeKilled { .. }
            | TransactionEvent::Read { .. }
            | TransactionEvent::Foreign(_)
            | TransactionEvent::CopiedAll(_)
            | TransactionEvent::ReadBack(..)
            | TransactionEvent::ReadBackEnded(..) => {}
        }
        None
    }

    /// Returns `None` for a zombie, whose transaction was closed when the test killed the client.
    fn close(&mut self, id: TransactionId, us: u64) -> Option<Wait> {
        let open = self.open.remove(&id)?;
        let from_us = self.failed.get(&id.client).copied().unwrap_or(open.began_us);
        Some(Wait::between(from_us, us.saturating_sub(open.pause_us)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::transactions::TransactionEvent::{Began, ClientKilled, Ended, Ending, Failed, OffsetsSent};
    use crate::transactions::{Decision, RecordId};

    fn id(number: u32) -> TransactionId {
        TransactionId { client: 0, number }
    }

    fn acked(number: u32) -> TransactionEvent {
        TransactionEvent::Acked(RecordId {
            transaction: id(number),
            index: 0,
            partition: 0,
        })
    }

    fn waits(events: &[(u64, TransactionEvent)]) -> Vec<u64> {
        let mut waits = CommitWaits::default();
        events
            .iter()
            .filter_map(|(us, event)| Some(waits.on_transaction(*us, event)?.us))
            .collect()
    }

    #[test]
    fn a_refused_commit_waits_until_the_next_success_of_its_group() {
        let mut waits = CommitWaits::default();
        assert_eq!(waits.on_commit(0, 10, 11, CommitOutcome::NotAcked).us, 1);
        assert_eq!(waits.on_commit(1, 20, 22, CommitOutcome::Acked).us, 2);
        assert_eq!(waits.on_commit(0, 50, 53, CommitOutcome::Acked).us, 43);
        assert_eq!(waits.on_commit(0, 60, 64, CommitOutcome::Acked).us, 4);
    }

    #[test]
    fn a_writers_pause_is_no_wait_but_the_commit_of_offsets_is() {
        let mut events = vec![
            (0, Began(id(0))),
            (10, acked(0)),
            (300, Ending(id(0), Decision::Commit)),
            (305, Ended(id(0))),
        ];
        assert_eq!(waits(&events), [15]);
        events.insert(1, (1, OffsetsSent(id(0), Vec::new())));
        assert_eq!(waits(&events), [305]);
    }

    #[test]
    fn a_failed_transaction_waits_until_the_next_is_complete_unless_it_is_a_zombies() {
        let mut events = vec![
            (0, Began(id(0))),
            (10, Failed(id(0), String::new())),
            (100, Began(id(1))),
            (105, Ended(id(1))),
            (200, Began(id(2))),
            (207, Ended(id(2))),
        ];
        assert_eq!(waits(&events), [10, 105, 7]);
        events.insert(1, (3, ClientKilled(id(0))));
        assert_eq!(waits(&events), [3, 5, 7]);
    }
}
