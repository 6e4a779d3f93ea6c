//! The group and transaction coordinators. Each consists of shards: state machines that replay one partition of an
//! internal topic. [`GroupShard`] holds the groups of one partition of `__consumer_offsets`, of all four kinds:
//! classic, consumer, share and streams. [`transaction::TransactionShard`] holds the transactional ids of one partition
//! of `__transaction_state`.
//!
//! A [`CoordinatorShard`] is pure: it replays a log, decides, and returns records and replies. It never waits, never
//! reads a clock and never touches a socket. The runtime in the broker (`coordinators/shards`) does the waiting, the
//! timekeeping and the I/O for the shard.
//!
//! # The contract with the runtime
//! The runtime owns one shard for each partition that its broker leads, and calls it like this:
//!
//! 1. **Load.** The runtime creates a shard, calls [`replay`] for every record in the log, and then calls
//!    [`on_load_finished`]. Until then, the runtime holds requests, or responds with `COORDINATOR_LOAD_IN_PROGRESS`.
//! 2. **Decide.** [`decide`], [`tick`] and the `on_…` methods return [`Effects`]: records to append and replies to
//!    send.
//! 3. **Append.** If `effects.records` isn't empty, the runtime appends them at once, in order, as the leader of the
//!    partition. The runtime calls `replay` for each record with its offset, *before any other call*. The records must
//!    go into one batch. Only a long list of tombstones may be split into several batches. If the append is refused, no
//!    record may be replayed and no reply may be sent. The runtime then passes the effects to [`on_append_failed`], and
//!    executes the result of that call instead. If only the first of several batches were appended, the runtime replays
//!    those and still reports the failure. That is safe, because tombstones are idempotent.
//!    Leading [copies](CoordinatorShard::is_copy) get batches of their own, so they never make a change too large.
//! 4. **Reply.** [`Wait::Now`] replies are sent at once (after a successful append). [`Wait::Committed`] replies are
//!    sent when the high watermark is above [`last_offset`], the offset of the last record replayed. The runtime reads
//!    that offset *after* step 3. So a read never shows an uncommitted record, and a commit is acknowledged only when
//!    it can't be lost. If the request times out first, [`with_error`] turns the reply into `CoordinatorNotAvailable`.
//!    If the leadership is lost first, the error is `NotCoordinator`.
//! 5. **Commit.** The runtime calls [`on_committed`] whenever the high watermark moves. Only this call moves a group
//!    from CompletingRebalance to Stable, so that members never act on an assignment that could be lost.
//! 6. **Time.** The runtime sets one timer to [`next_deadline`], and calls [`tick`] when it fires. The runtime reads
//!    the deadline again after every call. A deadline that has passed means "tick now". Spurious ticks are harmless.
//!    The time passed to the shard (`now`) should be the wall clock at startup plus the monotonic time since then. A
//!    clock that jumps ahead would expire every session.
//! 7. **Deleted topics.** After loading, the runtime asks the shard which of its topics no longer exist
//!    ([`missing_topics`]). It passes these, and each topic deleted later, to [`on_topics_deleted`], and appends and
//!    replays the resulting records. If the append is refused, the runtime repeats this step before any other request
//!    is decided.
//! 8. **Unload.** [`on_unload`] answers all requests that are still waiting. Then the shard is dropped.
//!
//! A request may belong to a producer's transaction (TxnOffsetCommit), or carry the marker that ends a transaction.
//! Step 3 then appends the records in that transaction, or appends the marker.
//! [`CoordinatorShard::replay_in_transaction`] and [`CoordinatorShard::replay_marker`] replay them.
//!
//! A [`ReplyToken`] identifies a request that waits for its reply. A shard may keep (park) the token, as it does for
//! JoinGroup and SyncGroup. The reply is then in the effects of a later call. The runtime chooses tokens that are
//! unique among the unanswered requests. It drops a reply to a closed connection.
//!
//! Record formats are Kafka's ([`record`]), so that Apache Kafka's tools can read Klamm's log, and Klamm can read
//! Kafka's.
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
pub mod share_state;
pub mod transaction;
mod wall_shift;

pub use coordinator_shard::{CoordinatorShard, Growth, ShardEffects, ShardMemory};
pub use effects::{CoordinatorRecord, CoordinatorResponse, Effects, Reply, ReplyToken, Wait, refused_replies};
pub use encoding::RecordError;
pub use group::*;
pub use partition_for::partition_for;
pub use wall_shift::WallShift;
