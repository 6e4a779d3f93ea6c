//! Checks that all replicas return the same records to read_committed consumers (TXN-6).
//!
//! The check compares the reads during the test run with a final read after it. All reads are served by the leader, so
//! after a failover they come from different replicas.

use crate::transactions::Transactions;
use crate::violations::{Property, Violations};

/// Compares each read with the log as it was read back after the test run. The consumer must have received the first
/// committed record at or after its position.
pub(crate) fn check(state: &Transactions, violations: &mut Violations) {
    if !state.committed.is_complete() {
        return;
    }
    for read in &state.reads {
        let partition = read.record.partition;
        let next = state
            .committed
            .records
            .range((partition, read.position)..=(partition, u64::MAX))
            .next();
        if next != Some((&(partition, read.offset), &read.record)) {
            violations.add(Property::Txn6, || {
                let last = next.map_or("nothing".to_owned(), |((_, offset), record)| {
                    format!("{record} at {offset}")
                });
                format!(
                    "from offset {} client {} got {} at {}, but the final reader got {last}",
                    read.position, read.by.client, read.record, read.offset
                )
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::transactions::script::Script;
    use crate::{Decision, TransactionEvent};

    #[test]
    fn readers_must_agree_on_the_outcome_of_a_transaction() {
        let mut skipped = Script::default();
        let (unknown, reader) = (skipped.begin(0), skipped.begin(2));
        let first = skipped.send(unknown, 0);
        skipped.add(TransactionEvent::Ending(unknown, Decision::Commit));
        let second = skipped.single(1, Decision::Commit);
        let mut received = skipped.clone();
        skipped.read(reader, 0, second);
        assert_eq!(skipped.broken(&[second]), "");
        assert_eq!(skipped.broken(&[first, second]), "TXN-6");
        received.read(reader, 0, first);
        assert_eq!(received.broken(&[first, second]), "");
        assert_eq!(received.broken(&[second]), "TXN-6");
    }
}
