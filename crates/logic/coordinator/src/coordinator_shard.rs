//! The interface between the broker's coordinator runtime (`coordinators/shards`) and the group and transaction
//! coordinators. This crate's `lib.rs` describes the order in which the runtime must call the methods.

use std::fmt::Debug;

use types::{ErrorCode, Offset, ProducerId, TimestampMs};

use crate::{CoordinatorRecord, CoordinatorResponse, Effects, RecordError, Reply, ReplyToken, WallShift};

/// The effects that a shard's methods return: records to append and replies to send.
pub type ShardEffects<Shard> = Effects<<Shard as CoordinatorShard>::Response, <Shard as CoordinatorShard>::Undo>;

/// Estimated memory in a shard, in bytes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ShardMemory {
    /// What stays when the clients have left: groups, offsets and transactional ids.
    pub entries: usize,
    /// The members of groups.
    pub members: usize,
}

/// The state that a request would add to a shard.
#[derive(Debug)]
pub struct Growth<Response> {
    /// The added memory.
    pub memory: ShardMemory,
    /// Whether the request's group exists.
    pub is_known: bool,
    /// The response if there is no room. Clients retry after it.
    pub refusal: Response,
}

/// A shard: a coordinator's state machine for one partition of `__consumer_offsets` or `__transaction_state`. It holds
/// the partition's state and handles the requests for it.
///
/// Durable state changes only when records are replayed. All other state is held only in memory, and is rebuilt when
/// another broker becomes the coordinator.
pub trait CoordinatorShard: Debug + Send + 'static {
    /// A request that the shard handles.
    type Request: Debug + Send;
    /// The shard's response to a `Request`.
    type Response: CoordinatorResponse + Debug + Send;
    /// The data for rolling back the shard's in-memory state if its records can't be appended to the log.
    type Undo: Default + Debug + Send;
    /// The part of the cluster's metadata that the shard needs.
    type Cluster: ?Sized;
    /// How the shard's records identify a topic.
    type Topic: Clone + Debug + Send;

    /// Applies the record at `offset`. The runtime calls it while loading the log, and after each append. A record
    /// without a value is a tombstone. Unknown kinds of records are skipped.
    ///
    /// # Errors
    /// The bytes aren't a valid record of this coordinator. The state is unchanged, and the runtime continues.
    fn replay(&mut self, key: &[u8], value: Option<&[u8]>, offset: Offset) -> Result<(), RecordError>;

    /// Applies a record that belongs to the open transaction of a producer. A coordinator needn't implement this method
    /// if its log never contains transactional records.
    ///
    /// # Errors
    /// As [`CoordinatorShard::replay`].
    fn replay_in_transaction(
        &mut self,
        _producer: ProducerId,
        _key: &[u8],
        _value: Option<&[u8]>,
        _offset: Offset,
    ) -> Result<(), RecordError> {
        Ok(())
    }

    /// Applies the marker that ends the producer's transaction.
    fn replay_marker(&mut self, _producer: ProducerId, _committed: bool, _offset: Offset) {}

    /// Sets the relation of `now` to the wall clock for the following calls. A shard in which nothing expires by a
    /// stored time needn't implement it.
    fn set_wall_shift(&mut self, _wall: WallShift) {}

    /// Called when the whole log has been replayed. From now on the shard accepts requests.
    fn on_load_finished(&mut self, now: TimestampMs, cluster: &Self::Cluster) -> ShardEffects<Self>;

    /// Handles a request, and returns the records to append and the replies to send. The reply to this request may be
    /// deferred to a later call, for example until a rebalance completes.
    fn decide(
        &mut self,
        now: TimestampMs,
        token: ReplyToken,
        request: Self::Request,
        cluster: &Self::Cluster,
    ) -> ShardEffects<Self>;

    /// Handles all timeouts and periodic work that are due at `now`.
    fn tick(&mut self, now: TimestampMs, cluster: &Self::Cluster) -> ShardEffects<Self>;

    /// When [`CoordinatorShard::tick`] is next due, or `None` if no timer is pending. Any other call may change this
    /// time.
    fn next_deadline(&self) -> Option<TimestampMs>;

    /// The offset of the last replayed record, which [`crate::Wait::Committed`] waits for. `None` if the log is empty.
    fn last_offset(&self) -> Option<Offset>;

    /// Called when the high watermark advances. All records below it are committed.
    fn on_committed(&mut self, now: TimestampMs, high_watermark: Offset) -> ShardEffects<Self>;

    /// Called when the records in `failed` couldn't be appended. Returns the effects that the broker executes instead
    /// of `failed`. The returned effects contain no records.
    fn on_append_failed(
        &mut self,
        now: TimestampMs,
        failed: ShardEffects<Self>,
        error: ErrorCode,
        cluster: &Self::Cluster,
    ) -> ShardEffects<Self>;

    /// The topics that the shard has state for, but that no longer exist in the cluster. They may have been deleted
    /// while no broker had the shard loaded.
    fn missing_topics(&self, cluster: &Self::Cluster) -> Vec<Self::Topic>;

    /// The copies that an undelete of these topics would need. They precede the records of
    /// [`CoordinatorShard::on_topics_deleted`].
    fn copies_for_undelete(&self, _topics: &[Self::Topic], _cluster: &Self::Cluster) -> Vec<CoordinatorRecord> {
        Vec::new()
    }

    /// The number of changes that open transactions have pending in a kept topic. Its removal waits for their markers,
    /// because an undelete needs their result.
    fn pending_changes(&self, _topic: &Self::Topic, _cluster: &Self::Cluster) -> usize {
        0
    }

    /// The records that give the copies of undeleted topics to their successors. They may be split into any batches.
    fn hand_over_copies(&mut self, _now: TimestampMs, _cluster: &Self::Cluster) -> Vec<CoordinatorRecord> {
        Vec::new()
    }

    /// Whether the record only writes or removes a copy for an undo. Such records come first in a list, and needn't be in
    /// the batch of the others.
    fn is_copy(_record: &CoordinatorRecord) -> bool {
        false
    }

    /// The records to append in order to remove the shard's state about these deleted topics.
    fn on_topics_deleted(&self, topics: &[Self::Topic]) -> Vec<CoordinatorRecord>;

    /// Called when the broker loses the partition's leadership. Answers all waiting requests before the shard is
    /// dropped.
    fn on_unload(&mut self) -> Vec<Reply<Self::Response>>;

    /// Estimates the shard's memory. This visits all of its state.
    fn memory(&self) -> ShardMemory;

    /// What the request would add. `None` if it only uses existing state, and must be served even without free memory.
    fn growth(&self, _request: &Self::Request) -> Option<Growth<Self::Response>> {
        None
    }

    /// How many groups (or other entries of this coordinator) the shard holds, for metrics and logs.
    fn entry_count(&self) -> usize;
}
