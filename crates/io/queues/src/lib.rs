//! Serves the queues of share groups (KIP-932). Their rules are in `logic/share`.
//!
//! A module uses only those before it: `share_state` reaches the stored states, `dead_letters` writes the records that
//! are given up, and `partitions` hands out records. `share_leaders` reaches the partitions of any broker, and
//! `share_groups` creates and deletes the states of a group.

mod dead_letters;
mod partitions;
mod share_groups;
mod share_leaders;
mod share_state;

pub use dead_letters::LetterMetrics;
pub use partitions::{
    AckFailure, CLOSING_EPOCH, FetchLimits, OPENING_EPOCH, PartitionRecords, PendingAck, SessionRequest, SessionTurn,
    ShareCounts, ShareGauges, SharePartitions,
};
pub use share_groups::ShareGroups;
pub use share_leaders::{ShareLeaders, ShareProgress, lag_of};
pub use share_state::{ShareStateClient, state_topic};
