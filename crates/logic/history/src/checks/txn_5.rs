//! Checks that the last stable offset never advances past an open transaction, and eventually reaches the end of the
//! log (TXN-5).
//!
//! A record that a read_committed consumer received is below the last stable offset. So the consumer must not receive a
//! record beyond the start of an open transaction. The check covers only transactions that were later committed. Only
//! those transactions are known to have stayed open until their producer ended them. The coordinator may have aborted
//! any other transaction earlier.

use crate::transactions::Transactions;
use crate::violations::{Property, Violations};

/// Finds records that a read_committed consumer received beyond the start of an open transaction. Also finds partitions
/// that couldn't be read to their end after the run.
pub(crate) fn check(state: &Transactions, violations: &mut Violations) {
    for ((partition, offset), record) in &state.committed.records {
        let transaction = state.all.get(&record.transaction);
        let read = transaction.and_then(|transaction| transaction.read_while_open.get(partition));
        if let Some(read) = read.filter(|read| *read > offset) {
            violations.add(Property::Txn5, || {
                format!("read_committed got offset {read} while {record} was open at offset {offset}")
            });
        }
    }
    for partition in state.committed.unfinished.iter().flatten() {
        violations.add(Property::Txn5, || {
            format!("read_committed didn't reach the end of partition {partition}")
        });
    }
}

#[cfg(test)]
mod tests {
    use crate::transactions::script::Script;
    use crate::{Decision, Isolation, TransactionEvent};

    #[test]
    fn a_read_beyond_an_open_transaction_is_found_unless_it_timed_out() {
        let mut script = Script::default();
        let (open, reader) = (script.begin(0), script.begin(2));
        let first = script.send(open, 0);
        let second = script.single(1, Decision::Commit);
        script.read(reader, 1, second);
        script.add(TransactionEvent::Ending(open, Decision::Commit));
        assert_eq!(script.broken(&[first, second]), "TXN-5");
        assert_eq!(script.broken(&[second]), "");
    }

    #[test]
    fn records_behind_a_hanging_transaction_are_not_reported_as_lost() {
        let mut script = Script::default();
        script.single(0, Decision::Commit);
        script.add(TransactionEvent::ReadBackEnded(Isolation::ReadCommitted, vec![0]));
        assert_eq!(script.replay().1, "TXN-5");
    }
}
