//! How many moves a broker takes part in at a time, as the leader that sends or as a new replica.

use std::collections::BTreeMap;

use types::BrokerId;

use super::outlook::Transfer;

/// More copies would share the same throttle, and each would hold its disk space twice for longer.
pub const LARGE_MOVES_MAX: usize = 4;
/// A replica up to this size is copied in about one message, so its move costs mostly metadata.
pub const SMALL_MOVE_BYTES: u64 = 1 << 20;
/// Limits the logs that a broker creates at once, and the leaders that its clients must look up again.
pub const SMALL_MOVES_MAX: usize = 256;

/// The number of moves, by broker and by whether they are small.
#[derive(Debug, Default)]
pub(super) struct Slots(BTreeMap<(BrokerId, bool), usize>);

impl Slots {
    pub(super) fn has_room(&self, transfer: &Transfer<'_>) -> bool {
        let max = if is_small(transfer) {
            SMALL_MOVES_MAX
        } else {
            LARGE_MOVES_MAX
        };
        needed(transfer).all(|slot| self.0.get(&slot).is_none_or(|taken| *taken < max))
    }

    pub(super) fn take(&mut self, transfer: &Transfer<'_>) {
        for slot in needed(transfer) {
            *self.0.entry(slot).or_default() += 1;
        }
    }
}

fn is_small(transfer: &Transfer<'_>) -> bool {
    transfer.copies.is_empty() || transfer.bytes.is_some_and(|bytes| bytes <= SMALL_MOVE_BYTES)
}

fn needed(transfer: &Transfer<'_>) -> impl Iterator<Item = (BrokerId, bool)> {
    let is_small = is_small(transfer);
    let targets = transfer.copies.iter().map(|(broker, _)| *broker);
    targets
        .chain(transfer.partition.leader)
        .map(move |broker| (broker, is_small))
}
