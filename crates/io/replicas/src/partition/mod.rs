//! One partition's replica on this broker: the counterpart of Kafka's `Partition` and its log.
//!
//! The rules (ISR, high watermark, epochs) are pure functions in `logic/partition`. This folder takes the partition's
//! lock, calls them, and writes the log. After unlocking, it wakes the requests and replication streams that the change
//! affects. No await and no call to the disk happens under the lock (`writer`).
//!
//! `leader_side` serves followers, `follower_side` writes what the leader sends. `append` and `read` serve clients.

mod ack_queue;
mod activity;
mod append;
mod barrier;
#[cfg(test)]
mod cached_batches_tests;
mod cleaning;
mod damage;
#[cfg(test)]
mod damage_tests;
mod deferred_records;
mod deleted_producers;
mod deletion;
mod erasure;
mod faults;
mod flush;
mod follower_side;
mod gauges;
mod held_locks;
mod indexes;
mod inherited;
mod leader_side;
mod list_offsets;
mod log_report;
mod lost_records;
mod mirrored;
#[expect(clippy::module_inception, reason = "the folder's main type")]
mod partition;
mod partition_settings;
mod point_hold;
mod prefetch;
mod producer_memory;
#[cfg(test)]
mod producer_memory_tests;
mod progress;
mod push_stream;
mod read;
mod relocation;
mod repair_turn;
mod rewrites;
mod role;
#[cfg(test)]
mod role_tests;
mod settling;
mod shared_start;
#[cfg(test)]
mod slow_disk_tests;
mod stall;
mod stored_producers;
mod tiered;
mod tiered_recovery;
mod tiered_retention;
mod transactions;
#[cfg(test)]
mod transactions_tests;
mod truncation;
mod wakes;
mod watch;
mod writer;

pub(crate) use ack_queue::AckQueue;
pub(crate) use activity::{Activity, LogOffsets};
pub use append::{AppendError, Appended};
pub use deferred_records::DeferredRecords;
pub use deletion::DeleteRecordsError;
pub(crate) use flush::SyncNeed;
pub(crate) use follower_side::FollowTurn;
pub use follower_side::{PushError, PushOutcome};
pub use gauges::ReplicaGauges;
pub use held_locks::hold_locks;
pub(crate) use leader_side::{ColdRead, FollowReply, NextPush};
pub use list_offsets::{ListOffsetsTarget, ListedOffset};
pub(crate) use lost_records::EndCopy;
pub use mirrored::{MirrorCut, MirroredLog, MirroredStatus};
pub use partition::{Partition, PartitionStatus, ReplicaDisk};
pub use partition_settings::PartitionSettings;
pub(crate) use partition_settings::resolve;
pub use point_hold::PointHold;
pub use prefetch::Prefetch;
pub(crate) use prefetch::RunningPrefetches;
pub(crate) use progress::Setback;
pub(crate) use push_stream::{PushKind, PushStream};
pub use read::{ReadError, ReadRequest, ReadResult};
pub(crate) use relocation::{Adoption, NewDirectory, RelocationError};
pub use role::RoleChange;
pub use tiered::{RemoteRead, TierStatus};
pub(crate) use truncation::Cut;
pub use watch::{ReadWaiter, Watch};
pub use writer::REACTOR_WRITES;
pub(crate) use writer::handed_over;
