//! Groups of all types: their members and their offsets.

mod backlog;
mod commit;
mod coordinator;
mod delete;
mod description;
mod diagnosis;
mod listing;
mod members;
mod offsets;
mod operations;
mod positions;
mod queue;
mod queue_order;
mod queue_settings;
mod readers;
mod reset;
mod reset_target;
mod restore;
mod retry;
mod saved;
mod share;
mod stream_tasks;
mod streams;
mod undo;

pub use ::coordinator::REDRIVE_GROUP_PREFIX;
pub use backlog::{Backlog, backlog};
pub use commit::commit_offsets;
pub(crate) use commit::{ExpectedIds, commit_with_metadata};
pub(crate) use coordinator::found_coordinator;
pub use coordinator::{at_coordinator, at_transaction_coordinator};
pub use delete::{delete_group, delete_offsets};
pub use description::{Ages, GroupDescription, GroupPartition, Progress, describe_group};
pub use diagnosis::{
    Cause, CauseKind, Diagnosis, Patience, RecordPlace, Subject, SubjectPartition, diagnose, unread_topics,
};
pub use listing::{CONSUMER, ListedGroup, SHARE, STREAMS, groups_of_broker, listed_groups};
pub use members::{GroupMember, classic_assignment, members_of};
pub use offsets::{
    CommittedOffset, EARLIEST, FoundOffsets, LATEST, TopicPartition, committed_offsets, current_leaders, leaders_of,
    offsets_at, stable_offsets, topics_of,
};
pub use operations::authorized_operations;
pub use positions::{GroupPositions, Position, positions_at};
pub use queue::{ACQUIRED, ARCHIVING, DELAYED, Queue, QueuePartition};
pub use queue_order::{Blocker, QueueOrder, ordered_groups};
pub use queue_settings::{DEAD_LETTER_TOPIC, QueueSettings};
pub use readers::readers_by_topic;
pub use reset::{Reset, ResetPartition, ResetPlan};
pub use reset_target::{LogOffsets, NoNewOffset, ResetTarget};
pub(crate) use restore::offsets_at_deletion;
pub use restore::{RestoredGroup, restore_offsets};
pub(crate) use retry::BACKOFF;
pub use retry::{Retry, ensure_coordinator_ready, retrying};
pub use saved::{SavedChange, SavedOffsets, deleted_groups, saved_offsets};
pub use share::{
    InFlight, ShareOffset, alter_share_offsets, delete_share_offsets, describe_share_group, share_offsets,
    start_offsets,
};
pub use stream_tasks::{Streams, StreamsMember, task_list};
pub use streams::{active_partitions, describe_streams_group, describe_streams_topology, subtopologies};
pub use undo::UndoPlan;
