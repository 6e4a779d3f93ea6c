//! The rules of one partition's replica, without I/O. The broker calls them under the partition's lock.
//!
//! Replication is pushed: a follower sends a *follow* request, and the leader then sends *pushes* with new batches.
//!
//! - `life_cycle`: when a broker creates, serves and removes the replica.
//! - `leader`: the ISR, the high watermark and the followers' progress.
//! - `follow`: the leader's answer to a follow request, and the follower's truncation.
//! - `follower`: the pushes that a follower accepts.
//! - `admission`: the batches that a leader accepts from producers.
//! - `visibility`: the records and offsets that clients may see.
//! - `nearest_replica`: the follower that a consumer in another rack should read from.
//! - `offset_waiters`: requests that wait for the high watermark.
//! - `producer_state`: the sequences and epochs of idempotent producers.
//! - `transaction_guard`: the batches that may open a transaction.
//! - `last_stable_offset`: the limit for `read_committed` consumers.
//! - `compaction`: the records that compaction keeps.
//! - `erasure`: a batch without the records that `klamm erase` removes.
//! - `transaction_compaction`: the transactional batches and markers that compaction keeps.

mod admission;
pub mod compaction;
mod epoch_check;
pub mod erasure;
mod follow;
mod follower;
mod isr;
mod last_offsets;
mod last_stable_offset;
mod late_markers;
mod leader;
mod life_cycle;
mod moved_log;
mod nearest_replica;
mod offset_waiters;
mod old_log;
pub mod producer_state;
mod repair;
mod restart;
mod sync_promise;
pub mod transaction_compaction;
mod transaction_guard;
mod visibility;

pub use admission::{Acks, Admission, AdmissionRefusal, ProduceAttempt, admit, admit_marker};
pub use config::MinIsr;
pub use epoch_check::EpochMismatch;
pub use follow::{
    EpochLookup, FollowAnswer, FollowRefusal, FollowRequest, committed_without_proof, reconcile, truncation_target,
};
pub use follower::{FollowerState, PushRefusal};
pub use isr::{Isr, IsrChange};
pub use last_stable_offset::{UnreplicatedTransactions, is_snapshot_usable};
pub use leader::{FollowerAck, IsrProposal, LeaderEffects, LeaderState, LeadershipStart, ReplicaProgress};
pub use life_cycle::{ReplicaFacts, ReplicaState, ReplicaStep, next_step};
pub use moved_log::{Coverage, MovedLog, RemainingLog};
pub use nearest_replica::Redirects;
pub use offset_waiters::OffsetWaiters;
pub use old_log::{LeaderOffsets, inherited_horizon, is_too_old};
pub use repair::{CopyOffer, CopyRefusal, Unmarked, is_filler};
pub use restart::{LastShutdown, RecoveredLog, start_after_deletion};
pub use sync_promise::SyncPromise;
pub use transaction_guard::{TransactionGuards, VerificationGuard};
pub use visibility::{FetchPosition, IsolationLevel, ReadRefusal, ReadRole, ReadView, Readable, ReplicaStanding};
