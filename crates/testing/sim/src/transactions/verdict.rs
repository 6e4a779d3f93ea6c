//! Checks the history of the transactional clients at the end of a run, after every replica was read.
//!
//! A transaction counts as committed if its commit was confirmed, or a read_committed fetch or an OffsetFetch returned
//! any part of it. Every fetch is checked against this set of committed transactions.

use std::collections::BTreeMap;

use types::Offset;

use super::ledger::{Fetched, Ledger, Number, Place, Stage};
use crate::invariants::Violation;

impl Ledger {
    pub(super) fn judge(&self) -> Result<(), Violation> {
        for (number, stage) in &self.seen {
            match stage {
                Stage::Uncommitted => return Err(self.broken("TXN-2", *number, "was visible without a commit")),
                Stage::Fenced => return Err(self.broken("TXN-3", *number, "was committed by a fenced instance")),
                Stage::Committing | Stage::Committed => {}
            }
        }
        let table = self.written.iter().filter(|((place, _), _)| *place == Place::Table);
        let last_of_keys = table
            .filter(|(_, written)| self.seen.contains_key(&written.transaction))
            .map(|((_, offset), written)| (written.key, *offset))
            .collect();
        for fetched in &self.fetched {
            self.judge_fetch(fetched, &last_of_keys)?;
        }
        self.judge_copies()
    }

    fn judge_fetch(&self, fetched: &Fetched, last_of_keys: &BTreeMap<usize, Offset>) -> Result<(), Violation> {
        let Fetched { node, place, range, .. } = fetched;
        let at = |offset: &Offset| format!("at {offset} of {place:?} in a fetch of {range:?} from node {node}");
        for ((_, offset), written) in self.written.range((*place, range.start)..(*place, range.end)) {
            let is_due = match place {
                Place::Table => last_of_keys.get(&written.key) == Some(offset),
                Place::Input | Place::Output => !fetched.read_committed || self.seen.contains_key(&written.transaction),
            };
            if !is_due || fetched.records.get(offset) == Some(&written.transaction) {
                continue;
            }
            let has_it =
                |other: &Fetched| other.read_committed && other.place == *place && other.records.contains_key(offset);
            let promise = match (fetched.read_committed, self.fetched.iter().any(has_it)) {
                (false, _) => "TXN-2",
                (true, false) => "TXN-1",
                (true, true) => "TXN-6",
            };
            return Err(self.broken(
                promise,
                written.transaction,
                &format!("lacks its record {}", at(offset)),
            ));
        }
        // A client commits only after all its batches are acknowledged. So read_committed must return only acknowledged
        // records.
        for (offset, number) in fetched.records.iter().filter(|_| fetched.read_committed) {
            if self
                .written
                .get(&(*place, *offset))
                .is_none_or(|written| written.transaction != *number)
            {
                return Err(self.broken("TXN-1", *number, &format!("has an extra record {}", at(offset))));
            }
        }
        Ok(())
    }

    /// Checks that the copy job's committed transactions cover its input up to its committed offset, without gap or
    /// overlap.
    fn judge_copies(&self) -> Result<(), Violation> {
        let mut end = Offset::ZERO;
        for number in self.seen.keys() {
            let Some(range) = &self.transactions[*number].copies else {
                continue;
            };
            if range.start != end {
                return Err(self.broken("TXN-4", *number, &format!("copies {range:?}, after copies up to {end}")));
            }
            end = range.end;
        }
        if self.final_offset != Some(end) {
            let why = format!(
                "the output has the input up to {end}, the job's offset is {:?}",
                self.final_offset
            );
            return Err(Violation::new("TXN-4", why));
        }
        Ok(())
    }

    fn broken(&self, promise: &'static str, number: Number, what: &str) -> Violation {
        let sender = self
            .transactions
            .get(number)
            .map(|found| (found.id, found.producer, found.version, found.stage));
        Violation::new(promise, format!("transaction {number} {what}: {sender:?}"))
    }
}
