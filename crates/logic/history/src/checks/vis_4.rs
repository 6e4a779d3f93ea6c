//! Checks that a reader's offsets are consecutive (VIS-4). Readers without a group, and the reader that reads the log
//! back after the test run, begin at offset 0.
//!
//! A member's first record after a rebalance may be its last one again. That is a fault of librdkafka (2.12), which no
//! broker can prevent. It pauses all partitions, and resumes after the last record that it counted as consumed. That count
//! can be one less than the number of records that it has delivered.

use crate::event::ReaderKind;
use crate::ledger::{Ledger, MalformedHistory};
use crate::violations::Property;

/// Lets the member repeat one record of each partition.
pub(crate) fn on_rebalance(ledger: &mut Ledger, reader: u16) -> Result<(), MalformedHistory> {
    for position in &mut ledger.reader(reader)?.positions {
        position.was_paused = true;
    }
    Ok(())
}

/// Checks that a record's offset directly follows the last offset that this reader received from the partition.
pub(crate) fn on_record(ledger: &mut Ledger, reader: u16, partition: u32, offset: u64) {
    let Some(kind) = ledger.readers.get(usize::from(reader)).map(|reader| reader.kind) else {
        return;
    };
    let Some(position) = ledger.position(reader, partition) else {
        return;
    };
    let expected = match kind {
        ReaderKind::Assigned | ReaderKind::Final => Some(position.next.unwrap_or(0)),
        ReaderKind::Member { .. } => position.next,
    };
    let again = std::mem::take(&mut position.was_paused) && expected == offset.checked_add(1);
    position.next = Some(offset.saturating_add(1));
    if again {
        return;
    }
    if let Some(expected) = expected.filter(|expected| *expected != offset) {
        let what = if expected < offset {
            "skipped to"
        } else {
            "went back to"
        };
        ledger.violations.add(Property::Vis4, || {
            format!("reader {reader} in partition {partition} {what} offset {offset} instead of {expected}")
        });
    }
}

/// Adds a violation when a broker refuses a reader's fetch offset as out of range.
pub(crate) fn on_out_of_range(ledger: &mut Ledger, reader: u16, error: &str) {
    ledger.violations.add(Property::Vis4, || {
        format!("the position of reader {reader} was refused: {error}")
    });
}
