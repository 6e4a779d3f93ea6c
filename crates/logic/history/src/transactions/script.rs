//! Builds small histories for the tests of the checks.

use super::{Decision, Isolation, RecordId, TransactionEvent, TransactionId, Transactions};
use crate::{Property, TransactionTotals, Violations};

/// A hand-written history of transactions for a test. The index of each record is also its offset.
#[derive(Debug, Clone, Default)]
pub(crate) struct Script {
    events: Vec<TransactionEvent>,
    begun: u32,
    /// The records that a read_uncommitted consumer receives when it reads the log back after the script.
    pub(crate) log: Vec<RecordId>,
}

impl Script {
    pub(crate) fn add(&mut self, event: TransactionEvent) {
        self.events.push(event);
    }

    pub(crate) fn begin(&mut self, client: u16) -> TransactionId {
        let id = TransactionId {
            client,
            number: self.begun,
        };
        self.begun += 1;
        self.add(TransactionEvent::Began(id));
        id
    }

    pub(crate) fn send(&mut self, transaction: TransactionId, partition: u32) -> RecordId {
        self.write(transaction, partition, None)
    }

    pub(crate) fn write(&mut self, transaction: TransactionId, partition: u32, copy_of: Option<RecordId>) -> RecordId {
        let record = RecordId {
            transaction,
            index: self.log.len() as u32,
            partition,
        };
        self.log.push(record);
        self.add(TransactionEvent::Sent { record, copy_of });
        self.add(TransactionEvent::Acked(record));
        record
    }

    pub(crate) fn end(&mut self, id: TransactionId, decision: Decision) {
        self.add(TransactionEvent::Ending(id, decision));
        self.add(TransactionEvent::Ended(id));
    }

    /// Adds a transaction that writes one record to partition 0 and ends with `decision`.
    pub(crate) fn single(&mut self, client: u16, decision: Decision) -> RecordId {
        let id = self.begin(client);
        let record = self.send(id, 0);
        self.end(id, decision);
        record
    }

    pub(crate) fn read(&mut self, by: TransactionId, position: u64, record: RecordId) {
        self.add(TransactionEvent::Read {
            by,
            position,
            offset: record.index.into(),
            record,
        });
    }

    /// The ids of the violated guarantees (such as TXN-1) if the final read with read_committed returns `committed`.
    pub(crate) fn broken(&self, committed: &[RecordId]) -> String {
        let mut script = self.clone();
        for (isolation, records) in [
            (Isolation::ReadCommitted, committed),
            (Isolation::ReadUncommitted, &self.log),
        ] {
            for record in records {
                script.add(TransactionEvent::ReadBack(isolation, record.index.into(), *record));
            }
            script.add(TransactionEvent::ReadBackEnded(isolation, Vec::new()));
        }
        script.replay().1
    }

    /// Checks the script's events. Returns the transaction counts, and the ids of the violated guarantees.
    pub(crate) fn replay(&self) -> (TransactionTotals, String) {
        let (mut state, mut totals, mut violations) = <(Transactions, TransactionTotals, Violations)>::default();
        for event in &self.events {
            state.record(event, &mut totals, &mut violations).unwrap();
        }
        state.check(&mut violations);
        let broken = Property::ALL
            .into_iter()
            .filter(|property| violations.count(*property) > 0);
        (totals, broken.map(Property::id).collect::<Vec<_>>().join(" "))
    }
}
