//! Consumer groups: their members and their offsets.

mod backlog;
mod commit;
mod coordinator;
mod delete;
mod listing;
mod members;
mod offsets;
mod retry;

pub use backlog::{Backlog, backlog};
pub use commit::commit_offsets;
pub use coordinator::{at_coordinator, at_transaction_coordinator};
pub use delete::delete_group;
pub use listing::{ListedGroup, listed_groups};
pub use members::{GroupMember, classic_assignment, members_of};
pub use offsets::{
    CommittedOffset, EARLIEST, FoundOffsets, LATEST, TopicPartition, committed_offsets, current_leaders, offsets_at,
};
pub use retry::{ensure_coordinator_ready, retrying};
