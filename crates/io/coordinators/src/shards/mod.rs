//! The runtime of coordinators: one task for each partition of a coordinator's topic that this broker leads. The
//! coordinator's state for one such partition is called a shard.
//!
//! ```text
//! apis/… → GroupCoordinator → CoordinatorRuntime (finds the shard) → ShardHandle (queues the request) → ShardTask
//! ShardTask: decide → append to the partition → replay → hold the response until its records are committed
//! ```
//! - CO-1: a shard acts only in the leader epoch in which it was loaded. The shard ends when the partition's leader
//!   epoch changes.
//! - CO-2: a response that depends on a record is sent when that record is committed, never before. Meanwhile the shard
//!   decides further requests.
//! - CO-3: every request gets one response: the shard's result, COORDINATOR_LOAD_IN_PROGRESS, COORDINATOR_NOT_AVAILABLE
//!   at its deadline, or NOT_COORDINATOR when the leadership is over.
//! - CO-4: requests wait for a short load in the shard's queue, which keeps their order. A request that is refused
//!   because the load takes long has no effect.
//! - CO-5: a deposed coordinator reports no offsets, and confirms no tasks of a streams group. These responses may write
//!   no record, so they wait for the partition's read barrier (BARRIER-1).
//!
//! The crate `logic/coordinator` decides the requests. To add a kind of coordinator, implement `CoordinatorKind` in a
//! new folder, as `group` does, and pass metadata images to its `CoordinatorRuntime`. A new group API needs no change
//! here. See `logic/coordinator/src/group/operations.rs` for the steps.

mod coordinator_kind;
mod coordinator_runtime;
mod group;
mod held_replies;
mod image_view;
mod listed_replies;
mod load_round;
mod loader;
mod partition_log;
mod shard_budget;
mod shard_clock;
mod shard_gate;
mod shard_handle;
mod shard_log;
mod shard_metrics;
mod shard_task;
mod share_state;
#[cfg(test)]
mod tests;
mod transaction;

pub use group::{GroupCoordinator, milliseconds};
pub use shard_gate::ShardGate;
pub(crate) use shard_metrics::LoadMetrics;
pub use share_state::ShareCoordinator;
pub use transaction::TransactionCoordinator;
