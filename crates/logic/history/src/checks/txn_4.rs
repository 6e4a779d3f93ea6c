//! A copy job (consume, transform, produce) writes each input record to its output exactly once (TXN-4).

use std::collections::BTreeMap;

use crate::transactions::{RecordId, Transactions};
use crate::violations::{Property, Violations};

/// Counts the committed copies of each input record. Missing copies are ignored for a copy job that didn't finish,
/// because that job is already reported as stalled.
pub(crate) fn check(state: &Transactions, violations: &mut Violations) {
    if !state.committed.is_complete() {
        return;
    }
    let mut copies: BTreeMap<(u16, RecordId), usize> = BTreeMap::new();
    for record in state.committed.records.values() {
        if let Some(input) = state.inputs.get(record) {
            *copies.entry((record.transaction.client, *input)).or_default() += 1;
        } else {
            for job in &state.finished_jobs {
                copies.entry((*job, *record)).or_default();
            }
        }
    }
    for ((job, input), found) in copies {
        let expected = state.committed.count(&input);
        if found != expected {
            violations.add(Property::Txn4, || {
                format!("client {job} copied {input} {found} times instead of {expected}")
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::transactions::script::Script;
    use crate::{Decision, TransactionEvent};

    #[test]
    fn a_missing_copy_and_a_second_one_are_found() {
        let mut script = Script::default();
        let input = script.single(0, Decision::Commit);
        let [first, second] = [(); 2].map(|()| {
            let id = script.begin(1);
            let copy = script.write(id, 1, Some(input));
            script.add(TransactionEvent::Ending(id, Decision::Commit));
            copy
        });
        script.add(TransactionEvent::CopiedAll(1));
        assert_eq!(script.broken(&[input, second]), "");
        assert_eq!(script.broken(&[input]), "TXN-4");
        assert_eq!(script.broken(&[input, first, second]), "TXN-4");
    }
}
