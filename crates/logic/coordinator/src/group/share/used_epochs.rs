//! The epochs that deleted share groups have reached.
//!
//! A group's epoch is the state epoch of its calls to the share coordinator. Such a call may arrive late, for example
//! from a broker that was frozen. A new group with the same id starts above the old epochs, so that a late call can't
//! delete, reset or write its states.
//!
//! Replay learns these epochs from the deleted groups' records. Compaction removes those much later than a call arrives.

use std::collections::BTreeMap;

use types::PartitionIndex;

use crate::partition_for;

/// Group ids are hashed to this many slots, which bounds the memory. An epoch that is higher than needed does no harm.
const SLOTS: i32 = 1 << 16;

/// The highest epoch of a deleted group in each slot.
#[derive(Debug, Default)]
pub(crate) struct UsedEpochs(BTreeMap<PartitionIndex, i32>);

impl UsedEpochs {
    /// Notes the last epoch of a group that is deleted.
    pub(crate) fn note(&mut self, group_id: &str, epoch: i32) {
        let used = self.0.entry(partition_for(group_id, SLOTS)).or_default();
        *used = epoch.max(*used);
    }

    /// The lowest epoch that no deleted group with this id has used.
    pub(crate) fn first_unused(&self, group_id: &str) -> i32 {
        let used = self.0.get(&partition_for(group_id, SLOTS));
        used.copied().unwrap_or_default().saturating_add(1)
    }
}
