//! Checks that every produced record got a response, and that the final reader has reached the end of each partition
//! (LIVE-1).
//!
//! The final reader is the consumer that reads the log back after the test run. While the test runs, it verifies that
//! the cluster recovers in time and that groups reach the log end. The test reports such a failure as a `Stalled`
//! event.

use crate::answer::Answer;
use crate::event::ReaderKind;
use crate::ledger::Ledger;
use crate::violations::{Property, Violations};

/// Finds records without a response, and offsets below the log end that weren't read back at the end of the test run.
pub(crate) fn check(ledger: &Ledger, violations: &mut Violations) {
    let has_final = ledger.readers.iter().any(|reader| reader.kind == ReaderKind::Final);
    for (number, partition) in ledger.partitions.iter().enumerate() {
        for (producer, lane) in partition.lanes.iter().enumerate() {
            let open = lane.iter().filter(|answer| answer.answer() == Answer::None).count();
            if open > 0 {
                violations.add(Property::Live1, || {
                    format!("{open} records of producer {producer} in partition {number} were never answered")
                });
            }
        }
        let Some(end) = partition.end.filter(|_| has_final) else {
            continue;
        };
        let missing = (0..end)
            .filter(|offset| !usize::try_from(*offset).is_ok_and(|at| partition.confirmed.get(at)))
            .count();
        if missing > 0 {
            violations.add(Property::Live1, || {
                format!("{missing} offsets below the end {end} of partition {number} were not read back")
            });
        }
    }
}
