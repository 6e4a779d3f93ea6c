//! Checks that a transaction is atomic across its partitions and its consumer offsets (TXN-1).

use crate::transactions::{TransactionId, Transactions};
use crate::violations::{Property, Violations};

/// Compares each transaction with the log as it was read back after the test run. For a copy job (consume, transform,
/// produce), also checks that OffsetFetch returned the offsets of the job's last committed transaction.
pub(crate) fn check(state: &Transactions, violations: &mut Violations) {
    if !state.committed.is_complete() {
        return;
    }
    for transaction in state.all.values() {
        let expected = usize::from(state.is_committed(transaction));
        for record in &transaction.records {
            let found = state.committed.count(record);
            if found != expected {
                violations.add(Property::Txn1, || {
                    format!("read_committed got {record} {found} times instead of {expected}")
                });
            }
        }
    }
    for (next, fetched) in &state.fetched {
        let earlier = state.all.range(TransactionId { number: 0, ..*next }..*next);
        let expected = earlier
            .rev()
            .filter(|(_, transaction)| state.is_committed(transaction))
            .find_map(|(_, transaction)| transaction.offsets.clone())
            .unwrap_or_else(|| vec![0; fetched.len()]);
        if *fetched != expected {
            violations.add(Property::Txn1, || {
                format!("before {next} the group had offsets {fetched:?}, but {expected:?} were committed")
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::transactions::script::Script;
    use crate::{Decision, TransactionEvent};

    #[test]
    fn an_unanswered_commit_may_go_either_way_but_only_whole() {
        let mut script = Script::default();
        let id = script.begin(0);
        let (first, second) = (script.send(id, 0), script.send(id, 1));
        script.add(TransactionEvent::Ending(id, Decision::Commit));
        assert_eq!(script.broken(&[]), "");
        assert_eq!(script.broken(&[first, second]), "");
        assert_eq!(script.broken(&[first]), "TXN-1");
        assert_eq!(script.broken(&[first, second, second]), "TXN-1");
        script.add(TransactionEvent::Ended(id));
        assert_eq!(script.broken(&[]), "TXN-1");
    }

    #[test]
    fn offsets_have_the_outcome_of_the_records() {
        for (fetched, if_committed, if_aborted) in [(7, "", "TXN-1"), (0, "TXN-1", "")] {
            let mut script = Script::default();
            let id = script.begin(0);
            let record = script.send(id, 0);
            script.add(TransactionEvent::OffsetsSent(id, vec![7]));
            script.add(TransactionEvent::Ending(id, Decision::Commit));
            script.add(TransactionEvent::OffsetsFetched(0, vec![fetched]));
            assert_eq!(script.broken(&[record]), if_committed);
            assert_eq!(script.broken(&[]), if_aborted);
        }
    }
}
