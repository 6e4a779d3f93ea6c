//! Once a record has been read, it stays in the log (VIS-2). All later readers, and the final reader, find it at the
//! same offset. The final reader is the consumer that reads the log back after the test run.

use crate::event::ReaderKind;
use crate::ledger::Ledger;
use crate::state::Seen;
use crate::violations::{Property, Violations};

/// Checks that a reader received the same record as earlier reads of this offset.
pub(crate) fn on_record(ledger: &mut Ledger, reader: u16, partition: u32, offset: u64, record: Seen) {
    let is_final = ledger
        .readers
        .get(usize::from(reader))
        .is_some_and(|reader| reader.kind == ReaderKind::Final);
    let Some(state) = ledger.partitions.get_mut(partition as usize) else {
        return;
    };
    let before = state.seen(offset);
    if before == Seen::Nothing || is_final {
        // The read-back after the test run defines the content of the log, even if other readers received different
        // records.
        state.set_seen(offset, record);
    }
    if before != Seen::Nothing && before != record {
        ledger.violations.add(Property::Vis2, || {
            format!("partition {partition}, offset {offset}: {before:?} was read, then reader {reader} got {record:?}")
        });
    }
}

/// Finds records that a reader received below the final log end offset, but that weren't read back after the run.
pub(crate) fn check(ledger: &Ledger, violations: &mut Violations) {
    for (number, partition) in ledger.partitions.iter().enumerate() {
        let end = partition.end.unwrap_or(u64::MAX).min(partition.seen_end());
        for offset in 0..end {
            let confirmed = usize::try_from(offset).is_ok_and(|at| partition.confirmed.get(at));
            if !confirmed && partition.seen(offset) != Seen::Nothing {
                violations.add(Property::Vis2, || {
                    format!(
                        "partition {number}, offset {offset}: {:?} was read, but isn't in the log any more",
                        partition.seen(offset)
                    )
                });
            }
        }
        super::vis_3::check(number, partition, violations);
    }
}
