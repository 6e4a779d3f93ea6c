//! InitProducerId fences the older instances of a transactional id (TXN-3).

use crate::transactions::Transactions;
use crate::violations::{Property, Violations};

/// Finds transactions that were committed although a newer producer instance completed InitProducerId before their
/// commit was requested.
pub(crate) fn check(state: &Transactions, violations: &mut Violations) {
    for (id, transaction) in &state.all {
        if transaction.fenced && state.is_committed(transaction) {
            violations.add(Property::Txn3, || {
                format!("{id} was committed after a newer instance was initialized")
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::transactions::script::Script;
    use crate::{Decision, TransactionEvent};

    #[test]
    fn a_commit_counts_only_if_it_was_requested_before_the_next_instance() {
        let mut early = Script::default();
        let id = early.begin(0);
        let record = early.send(id, 0);
        let mut late = early.clone();
        early.add(TransactionEvent::Ending(id, Decision::Commit));
        early.add(TransactionEvent::Initialized(0));
        assert_eq!(early.broken(&[record]), "");
        late.add(TransactionEvent::Initialized(0));
        late.add(TransactionEvent::Ending(id, Decision::Commit));
        assert_eq!(late.broken(&[]), "");
        assert_eq!(late.broken(&[record]), "TXN-3");
    }
}
