//! Checks that no record is read before it was sent. This is one half of the guarantee ACK-4. The module `log` checks
//! the other half, that a refused record isn't in the log.

use crate::ledger::Ledger;
use crate::state::Seen;
use crate::violations::Property;

/// Checks that a producer had sent the record before the reader received it.
pub(crate) fn on_record(ledger: &mut Ledger, reader: u16, partition: u32, offset: u64, record: Seen) {
    let Seen::Record { producer, sequence } = record else {
        return;
    };
    let sent = ledger
        .partitions
        .get(partition as usize)
        .is_some_and(|state| state.answer(producer, sequence).is_some());
    if !sent {
        ledger.violations.add(Property::Ack4, || {
            format!(
                "read before it was sent: partition {partition}, offset {offset}, producer {producer}, sequence {sequence}, \
                 read by reader {reader}"
            )
        });
    }
}
