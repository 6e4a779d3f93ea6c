//! The share coordinator (KIP-932): the stored states of the share-partitions in one partition of `__share_group_state`.
//!
//! The group coordinator creates, resets and deletes a state. The partition's leader reads it once, and then writes its
//! changes. A state is its last snapshot together with the later updates.
//!
//! - SST-1: a write is accepted only from the last leader epoch that has read the state, and only with its state epoch.
//! - SST-2: only a reset, a cut or a deletion lowers the start offset or a delivery count, or makes a finished record
//!   available. So a late or repeated write is harmless.
//! - SST-3: every request that relies on a state writes a record, and is answered when that is committed. A deposed
//!   coordinator can't commit, so it can't answer from an outdated state. Only a summary may be outdated.
//! - SST-4: a record is deleted only if each state that depends on it has a later snapshot that is committed.
//! - SST-5: the numbers of [`Tenures`] only rise, also through a reset. A closed tenure stays closed, so even a fenced
//!   leader may close its own.

mod mirrored;
mod operations;
mod pruning;
mod record;
mod shard;
mod state;
#[cfg(test)]
mod tests;

pub use mirrored::{copy_start, is_changed_here};
pub use operations::{FreshState, ShareStateCluster, ShareStateRequest, ShareStateResponse, StateOperation};
pub use record::{RecordKey, ShareSnapshotValue, ShareUpdateValue};
pub use shard::{ShareStateSettings, ShareStateShard};
pub use state::{
    INHERITED_START_OFFSET, NO_START_OFFSET, SharePartitionKey, ShareState, StateBatch, StateMarks, StateWrite, Tenures,
};
