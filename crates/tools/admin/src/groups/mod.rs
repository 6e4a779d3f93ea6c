//! Groups of all types: their members and their offsets.

mod backlog;
mod commit;
mod coordinator;
mod delete;
mod listing;
mod members;
mod offsets;
mod retry;
mod share;
mod streams;

pub use backlog::{Backlog, backlog};
pub use commit::commit_offsets;
pub use coordinator::{at_coordinator, at_transaction_coordinator};
pub(crate) use coordinator::{find_group_coordinator, found_group_coordinator};
pub use delete::delete_group;
pub use listing::{ListedGroup, SHARE, STREAMS, listed_groups};
pub use members::{GroupMember, classic_assignment, members_of};
pub use offsets::{
    CommittedOffset, EARLIEST, FoundOffsets, LATEST, TopicPartition, committed_offsets, current_leaders, offsets_at,
};
pub use retry::{ensure_coordinator_ready, retrying};
pub use share::{
    InFlight, ShareOffset, alter_share_offsets, delete_share_offsets, describe_share_group, share_offsets,
    share_windows,
};
pub use streams::{active_partitions, describe_streams_group, subtopologies};
