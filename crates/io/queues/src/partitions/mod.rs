//! The queue on a partition's leader (KIP-932): the share-partitions that this broker leads, and the members' sessions.
//!
//! The rules are in `logic/share`. `led_partition` keeps them under one lock for each share-partition. Requests change
//! them directly. `task` then writes the changes to the share coordinator, and runs the timers and the dead letters.
//! `fetch` serves one ShareFetch over all partitions of its session. With an order of keys, `heads` and `unpacked` take
//! the places of `acquiring` and `read_ahead`, and `handover` passes the share-partition to the next leader.

mod acquiring;
mod barrier;
mod fetch;
mod handover;
mod heads;
mod led_partition;
mod loading;
mod read_ahead;
mod services;
mod sessions;
mod share_partitions;
mod task;
mod unpacked;
mod waiters;

pub use fetch::{FetchLimits, PartitionRecords};
pub use led_partition::{AckFailure, PendingAck};
pub use sessions::{CLOSING_EPOCH, OPENING_EPOCH, SessionRequest, SessionTurn};
pub use share_partitions::{ShareCounts, ShareGauges, SharePartitions};
