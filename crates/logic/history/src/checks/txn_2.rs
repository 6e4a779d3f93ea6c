//! read_committed gets no record of an open or aborted transaction, and read_uncommitted gets all records (TXN-2).

use crate::transactions::{Decision, RecordId, Transactions};
use crate::violations::{Property, Violations};

/// Checks a record that a read_committed consumer received. The record's producer must already have requested the
/// commit.
pub(crate) fn on_read(state: &Transactions, record: RecordId, violations: &mut Violations) {
    let transaction = state.all.get(&record.transaction);
    let sent = transaction.filter(|transaction| transaction.records.contains(&record));
    let why = match sent.map(|transaction| transaction.requested) {
        Some(Some(Decision::Commit)) => return,
        Some(Some(Decision::Abort)) => "was aborted",
        Some(None) => "wasn't committed",
        None => "was never sent",
    };
    violations.add(Property::Txn2, || format!("read_committed got {record}, which {why}"));
}

/// Checks that read_uncommitted got each acknowledged record once.
pub(crate) fn check(state: &Transactions, violations: &mut Violations) {
    for partition in state.uncommitted.unfinished.iter().flatten() {
        violations.add(Property::Txn2, || {
            format!("read_uncommitted didn't reach the end of partition {partition}")
        });
    }
    if !state.uncommitted.is_complete() {
        return;
    }
    for record in &state.acked {
        let found = state.uncommitted.count(record);
        if found != 1 {
            violations.add(Property::Txn2, || {
                format!("read_uncommitted got {record} {found} times")
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::Decision;
    use crate::transactions::script::Script;

    #[test]
    fn a_read_before_the_commit_is_found() {
        let mut script = Script::default();
        let (writer, reader) = (script.begin(0), script.begin(1));
        let record = script.send(writer, 0);
        script.read(reader, 0, record);
        script.end(writer, Decision::Commit);
        assert_eq!(script.broken(&[record]), "TXN-2");
    }

    #[test]
    fn an_aborted_record_is_for_read_uncommitted_only() {
        let mut script = Script::default();
        let record = script.single(0, Decision::Abort);
        assert_eq!(script.broken(&[]), "");
        assert_eq!(script.broken(&[record]), "TXN-1 TXN-2");
        script.log.clear();
        assert_eq!(script.broken(&[]), "TXN-2");
    }
}
