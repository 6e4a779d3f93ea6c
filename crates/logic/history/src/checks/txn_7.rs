//! Transactions never read each other's records in a cycle (TXN-7).
//!
//! This is the anomaly G1c (circular information flow) of Adya's isolation model, with write-read dependencies only.
//! Cycles with write-write edges are normal in Kafka, because the writes of transactions interleave.

use std::collections::{BTreeMap, BTreeSet};

use crate::transactions::{TransactionId, Transactions};
use crate::violations::{Property, Violations};

/// Searches depth-first for cycles in the graph whose edges lead from a reading transaction to the writing one. An edge
/// back into the current path closes a cycle.
pub(crate) fn check(state: &Transactions, violations: &mut Violations) {
    // The search removes each edge that it follows.
    let mut edges: BTreeMap<TransactionId, BTreeSet<TransactionId>> = BTreeMap::new();
    for read in &state.reads {
        edges.entry(read.by).or_default().insert(read.record.transaction);
    }
    while let Some(&start) = edges.keys().next() {
        let (mut path, mut on_path) = (vec![start], BTreeSet::from([start]));
        while let Some(&reader) = path.last() {
            let Some(writer) = edges.get_mut(&reader).and_then(BTreeSet::pop_first) else {
                edges.remove(&reader);
                on_path.remove(&reader);
                path.pop();
                continue;
            };
            if on_path.insert(writer) {
                path.push(writer);
            } else {
                violations.add(Property::Txn7, || {
                    format!("{reader} read from {writer}, which closes a cycle of reads")
                });
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::transactions::script::Script;

    #[test]
    fn a_cycle_is_found_and_two_paths_to_one_writer_are_none() {
        let mut script = Script::default();
        let [a, b, c] = [0, 1, 2].map(|client| {
            let id = script.begin(client);
            script.send(id, client.into())
        });
        for (reader, record) in [(a, b), (b, c), (a, c)] {
            script.read(reader.transaction, 0, record);
        }
        assert_eq!(script.replay().1, "TXN-2");
        script.read(c.transaction, 0, a);
        assert_eq!(script.replay().1, "TXN-2 TXN-7");
    }
}
