//! Coordinators: state machines that are replayed from one partition of an internal topic each. [`GroupShard`] holds the
//! groups of one partition of `__consumer_offsets`, of the classic and of the consumer protocol (KIP-848).
//! [`transaction::TransactionShard`] holds the transactional ids of one partition of `__transaction_state`.
//!
//! A [`CoordinatorShard`] is pure: it replays a log, decides, and returns records and replies. It never waits, never reads a
//! clock and never touches a socket. The runtime in the broker does (`broker/coordinator`).
//!
//! # The contract with the runtime
//! The runtime owns one shard for each partition that its broker leads, and calls it like this:
//!
//! 1. **Load.** A new shard, then [`replay`] for every record from the log's start to its end, then [`on_load_finished`].
//!    Before that the runtime itself responds with `COORDINATOR_LOAD_IN_PROGRESS`.
//! 2. **Decide.** [`decide`], [`tick`] and the `on_…` methods return [`Effects`].
//! 3. **Append.** If `effects.records` isn't empty, the runtime appends them at once, in order, as the leader of the
//!    partition. It calls `replay` for each with its offset, *before any other call*. The records belong into one batch.
//!    Only tombstones may be many, and these may be split into several batches.
//!    If the append is refused, nothing may be replayed and nothing of the effects may be sent. The runtime hands them to
//!    [`on_append_failed`] and executes the effects that it returns instead. If the first batches of a split were appended,
//!    the runtime replays those and hands the effects back all the same: a tombstone is idempotent.
//! 4. **Reply.** [`Wait::Now`] replies are sent at once (after a successful append). [`Wait::Committed`] replies are sent
//!    when the high watermark is above [`last_offset`], read *after* step 3. So a read never shows an uncommitted record, and
//!    a commit is acknowledged only when it can't be lost. At its request's deadline such a reply becomes
//!    [`with_error`]`(CoordinatorNotAvailable)`, at a lost leadership `(NotCoordinator)`.
//! 5. **Commit.** Whenever the high watermark moves: [`on_committed`]. A group moves from CompletingRebalance to Stable there
//!    and nowhere else, so that members never act on an assignment that could be lost.
//! 6. **Time.** One timer at [`next_deadline`], which calls [`tick`]. The runtime reads the deadline again after every call.
//!    A deadline that has passed means "tick now". Spurious ticks are harmless.
//!    `now` should be the wall clock at start plus monotonic time since: a clock that jumps ahead expires every session.
//! 7. **Deleted topics.** After loading, the runtime collects [`missing_topics`], and later each deleted topic. It appends
//!    and replays the records of [`on_topics_deleted`]. If the append is refused, it asks again, before any other request is
//!    decided.
//! 8. **Unload.** [`on_unload`] responds to everything parked. Then the shard is dropped.
//!
//! A request may come with a producer's transaction, or with its marker. Step 3 then appends the records in that
//! transaction, or appends the marker. [`CoordinatorShard::replay_in_transaction`] and [`CoordinatorShard::replay_marker`]
//! replay them.
//!
//! A shard may park the [`ReplyToken`] of a request, as JoinGroup and SyncGroup do: the reply is in the effects of a later
//! call. The runtime chooses tokens, unique while unanswered. It drops a reply to a closed connection.
//!
//! Record formats are Kafka's ([`record`]), so that Kafka's tools read our log and we read Kafka's.
//!
//! [`replay`]: CoordinatorShard::replay
//! [`on_load_finished`]: CoordinatorShard::on_load_finished
//! [`decide`]: CoordinatorShard::decide
//! [`tick`]: CoordinatorShard::tick
//! [`on_append_failed`]: CoordinatorShard::on_append_failed
//! [`last_offset`]: CoordinatorShard::last_offset
//! [`with_error`]: CoordinatorResponse::with_error
//! [`on_committed`]: CoordinatorShard::on_committed
//! [`next_deadline`]: CoordinatorShard::next_deadline
//! [`missing_topics`]: CoordinatorShard::missing_topics
//! [`on_topics_deleted`]: CoordinatorShard::on_topics_deleted
//! [`on_unload`]: CoordinatorShard::on_unload

mod coordinator_shard;
mod effects;
mod encoding;
mod group;
mod partition_for;
mod pattern;
pub mod transaction;

pub use coordinator_shard::{CoordinatorShard, ShardEffects};
pub use effects::{CoordinatorRecord, CoordinatorResponse, Effects, Reply, ReplyToken, Wait, refused_replies};
pub use encoding::RecordError;
pub use group::*;
pub use partition_for::{java_string_hash, partition_for};
