//! Stores the offsets that a mirror has read from its source.
//!
//! MIR-5: a group never skips a record and never loses a commit made in this cluster. After a planned stop it repeats
//! none. So a copy is never above the source's offset or the replicated records, and never replaces a client's commit.
//!
//! A topic that the mirror has adopted has commits from its earlier life, which copies do replace. A [`MirrorMark`] tells
//! them from later commits, so no two clocks are compared.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::sync::Arc;

use types::{ErrorCode, LeaderEpoch, Offset, PartitionIndex, TimestampMs, TopicId, TopicName, TopicPartition};

use super::deleted_topics::is_of_deleted_topic;
use crate::encoding::MAX_STRING_BYTES;
use crate::group::record::{CommittedOffset, MirrorMark, RecordKey, SaveCause};
use crate::group::shard::GroupShard;
use crate::{ClusterView, CoordinatorRecord, CoordinatorResponse, GroupEffects, MirroredTopic, ReplyToken};

/// A decision adds no record once its batch has this size.
const BATCH_BYTES: usize = 256 << 10;
/// The size of an offset that is saved for an undo, without its texts.
const SAVED_BYTES: usize = 128;

/// A mirrored log whose end was compared with the source's.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ComparedLog {
    /// The topic's id in this cluster.
    pub topic_id: TopicId,
    /// [`MirroredTopic::start`], from before the source was asked.
    pub start: TimestampMs,
    /// All in-sync replicas have the records below it. It isn't below the log start offset.
    pub replicated: Offset,
    /// Log end offset.
    pub end: Offset,
}

/// A group's offset on the source.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OffsetToCopy {
    /// The group.
    pub group_id: Arc<str>,
    /// The partition.
    pub partition: TopicPartition,
    /// The next offset to read, or -1 if the source has none. With `log`, -1 removes an earlier copy.
    pub offset: Offset,
    /// The client's text. Kafka Streams keeps its stream time there.
    pub metadata: String,
    /// The log in this cluster. Without it, the offset is only compared.
    pub log: Option<ComparedLog>,
}

/// How a group's offset relates to the source's, after the decision.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CopyOutcome {
    /// It is the source's. After the topic's stop, it may also be higher.
    Complete,
    /// It differs until the partition has caught up.
    Lagging,
    /// It differs, and an open transaction has committed another one here.
    Pending,
    /// It differs, and members read the topic here.
    InUse,
    /// A client has committed a lower offset here, and no member reads the topic here.
    CommittedLower,
    /// A client has committed a higher offset here, and no member reads the topic here.
    CommittedHigher,
    /// Members read the topic here, and the group has committed another offset here.
    Moved,
    /// A share group has the id here, or a text is too long for a record.
    Unfit,
}

impl CopyOutcome {
    /// For an offset that a client has set here. Without members, it may be left from a trial run.
    pub(crate) fn of_own(held: Offset, source: Offset, is_read: bool) -> Self {
        match held.cmp(&source.max(Offset::ZERO)) {
            Ordering::Equal => Self::Complete,
            _ if held == source => Self::Complete,
            _ if is_read => Self::Moved,
            Ordering::Less => Self::CommittedLower,
            Ordering::Greater => Self::CommittedHigher,
        }
    }

    /// For a topic that the mirror no longer copies.
    pub(crate) fn after_stop(held: Option<Offset>, source: Offset) -> Self {
        if held >= Some(source) {
            Self::Complete
        } else {
            Self::Lagging
        }
    }
}

/// The outcomes of the request's first offsets. The others didn't fit into the batch, and must be sent again.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CopyOffsetsResponse(pub Result<Vec<CopyOutcome>, ErrorCode>);

impl CoordinatorResponse for CopyOffsetsResponse {
    fn with_error(self, error: ErrorCode) -> Self {
        Self(Err(error))
    }
}

/// Lowers the offsets of all groups in mirrored partitions whose records are dropped.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LowerOffsetsRequest {
    /// The highest offset that stays, for each partition.
    pub ends: Arc<BTreeMap<TopicPartition, Offset>>,
    /// Lowers only the offsets from before the mirror has adopted the topic.
    pub only_outdated: bool,
}

/// How many offsets were lowered. The request must be repeated until there are none.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LowerOffsetsResponse(pub Result<usize, ErrorCode>);

impl CoordinatorResponse for LowerOffsetsResponse {
    fn with_error(self, error: ErrorCode) -> Self {
        Self(Err(error))
    }
}

/// A group's offset in a mirrored partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HeldOffset {
    /// The group.
    pub group_id: Arc<str>,
    /// The partition.
    pub partition: TopicPartition,
    /// The next offset to read. It is -1 for a share group.
    pub offset: Offset,
    /// The partition's topic.
    pub topic: MirroredTopic,
    /// Whether it is a share group. Only its state tells whether it has a start offset, and who has set it.
    pub is_share: bool,
    /// Whether it is a copy that ends with the source's offset.
    pub is_removable: bool,
    /// Whether a consumer has committed it here since the mirror's start.
    pub is_own: bool,
}

/// The offsets of one shard. Those of one group follow each other.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HeldOffsetsResponse(pub Result<Vec<HeldOffset>, ErrorCode>);

impl CoordinatorResponse for HeldOffsetsResponse {
    fn with_error(self, error: ErrorCode) -> Self {
        Self(Err(error))
    }
}

/// Where an offset of a mirrored topic comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Author {
    Mirror,
    Client,
    /// It is from before the mirror's start.
    Outdated,
}

impl Author {
    fn of(offset: &CommittedOffset, topic: MirroredTopic) -> Self {
        // The record of a client from before Kafka 2.1 may have no room for a mark.
        let is_late = offset.expire_timestamp.is_some() && offset.commit_timestamp >= topic.start;
        match offset.mirror {
            Some(MirrorMark::Copied(start)) if start == topic.start => Self::Mirror,
            Some(MirrorMark::Committed(start)) if start == topic.start => Self::Client,
            None if !topic.is_adopted || is_late => Self::Client,
            Some(_) | None => Self::Outdated,
        }
    }
}

#[derive(Debug, Default)]
struct Batch {
    records: Vec<CoordinatorRecord>,
    bytes: usize,
}

impl Batch {
    fn push(&mut self, (group_id, topic, partition): Key<'_>, offset: &CommittedOffset) {
        let (key, value) = (
            RecordKey::encode_offset_commit(group_id, topic, partition),
            offset.encode(),
        );
        self.bytes += key.len() + value.len();
        self.records.push(CoordinatorRecord::put(key, value));
    }

    fn remove(&mut self, (group_id, topic, partition): Key<'_>, held: &CommittedOffset) {
        let key = RecordKey::encode_offset_commit(group_id, topic, partition);
        self.bytes += 2 * key.len() + held.metadata.len() + SAVED_BYTES;
        self.records.push(CoordinatorRecord::tombstone(key));
    }

    fn is_full(&self) -> bool {
        self.bytes >= BATCH_BYTES
    }
}

/// A group and a partition.
type Key<'a> = (&'a str, &'a TopicName, PartitionIndex);

impl GroupShard {
    /// Copies offsets. The response waits until the high watermark has passed their records.
    pub fn copy_offsets(
        &mut self,
        now: TimestampMs,
        token: ReplyToken,
        offsets: &[OffsetToCopy],
        cluster: &dyn ClusterView,
    ) -> GroupEffects {
        let (mut batch, mut outcomes) = (Batch::default(), Vec::new());
        for source in offsets {
            outcomes.push(self.copy_offset(now, source, cluster, &mut batch));
            if batch.is_full() {
                break;
            }
        }
        if !batch.records.is_empty() {
            self.schedule_expiry(now);
        }
        let mut effects = GroupEffects::read(token, CopyOffsetsResponse(Ok(outcomes)));
        let (removals, copies): (Vec<_>, Vec<_>) = batch.records.into_iter().partition(|record| record.value.is_none());
        effects.records = removals;
        // The source may have lost the offsets by accident.
        let mut effects = self.with_copies(now, SaveCause::Deletion, None, effects, cluster);
        effects.records.extend(copies);
        effects
    }

    /// Lists the offsets in mirrored topics.
    pub fn held_offsets(&self, token: ReplyToken, cluster: &dyn ClusterView) -> GroupEffects {
        let mut all = Vec::new();
        for (id, group) in self.groups.iter() {
            // A group that has moved still needs the copies for partitions in which it hasn't committed yet.
            let has_moved = !group.is_empty() || self.has_own_commits(id, cluster);
            let share = self.groups.share(id);
            let held = |name: &TopicName, partition, offset, topic, is_copy: bool| HeldOffset {
                group_id: Arc::clone(id),
                partition: TopicPartition {
                    topic: name.clone(),
                    partition,
                },
                offset,
                topic,
                is_share: share.is_some(),
                is_removable: is_copy && !has_moved,
                is_own: false,
            };
            for (name, partitions) in self.offsets.get(id).into_iter().flatten() {
                let Some(topic) = cluster.mirrored_topic(name) else {
                    continue;
                };
                all.extend(partitions.iter().filter_map(|(index, offset)| {
                    let author = Author::of(offset, topic);
                    let is_valid =
                        offset.offset >= Offset::ZERO && !is_of_deleted_topic(name, offset.topic_id, cluster);
                    is_valid.then(|| HeldOffset {
                        is_own: author == Author::Client,
                        ..held(name, *index, offset.offset, topic, author == Author::Mirror)
                    })
                }));
            }
            for (topic_id, listed) in share.into_iter().flat_map(|group| &group.topics.initialized) {
                if let Some(topic) = cluster
                    .mirrored_topic(&listed.name)
                    .filter(|topic| topic.id == *topic_id)
                {
                    // No mark tells a copied start offset from one that is older than an adoption.
                    let indexes = listed.partitions.iter();
                    all.extend(indexes.map(|index| held(&listed.name, *index, Offset(-1), topic, !topic.is_adopted)));
                }
            }
        }
        GroupEffects::read(token, HeldOffsetsResponse(Ok(all)))
    }

    fn has_own_commits(&self, group_id: &str, cluster: &dyn ClusterView) -> bool {
        let mut topics = self.offsets.get(group_id).into_iter().flatten();
        topics.any(|(name, partitions)| {
            let topic = cluster.mirrored_topic(name);
            partitions.values().any(|offset| match topic {
                Some(topic) => Author::of(offset, topic) == Author::Client,
                None => matches!(offset.mirror, None | Some(MirrorMark::Committed(_))),
            })
        })
    }

    fn copy_offset(
        &self,
        now: TimestampMs,
        source: &OffsetToCopy,
        cluster: &dyn ClusterView,
        batch: &mut Batch,
    ) -> CopyOutcome {
        let key @ (group_id, name, index) = (&*source.group_id, &source.partition.topic, source.partition.partition);
        let held = self
            .offsets
            .get(group_id)
            .and_then(|topics| topics.get(name)?.get(&index));
        let held = held.filter(|held| !is_of_deleted_topic(name, held.topic_id, cluster));
        let Some(topic) = cluster.mirrored_topic(name) else {
            return CopyOutcome::after_stop(held.map(|held| held.offset), source.offset);
        };
        if let Some(outcome) = self.reason_to_keep(source, held, topic) {
            return outcome;
        }
        let is_current = |log: &ComparedLog| topic.is_running && (log.topic_id, log.start) == (topic.id, topic.start);
        let Some(log) = source.log.filter(is_current) else {
            return CopyOutcome::Lagging;
        };
        let copy = held.filter(|held| Author::of(held, topic) == Author::Mirror);
        if let Some(copy) = copy.filter(|_| source.offset < Offset::ZERO) {
            batch.remove(key, copy);
            return CopyOutcome::Complete;
        }
        // A new leader's high watermark can be behind for a moment. That is no reason to rewind an earlier copy.
        let limit = copy.map_or(log.replicated, |copy| copy.offset.min(log.end).max(log.replicated));
        let limit = if bugs::is_planted(bugs::Bug::MirrorOffsetAboveEnd) {
            source.offset
        } else {
            limit
        };
        let offset = source.offset.min(limit);
        if copy.is_none_or(|copy| copy.offset != offset || copy.metadata != source.metadata) {
            let copied = CommittedOffset {
                offset,
                // Java's consumer waits for ever if this epoch is above the partition's (MIR-4).
                leader_epoch: LeaderEpoch::NONE,
                metadata: source.metadata.clone(),
                commit_timestamp: self.wall.stored(now),
                expire_timestamp: None,
                topic_id: Some(topic.id),
                mirror: Some(MirrorMark::Copied(topic.start)),
                first_count: None,
            };
            batch.push(key, &copied);
        }
        if offset == source.offset {
            CopyOutcome::Complete
        } else {
            CopyOutcome::Lagging
        }
    }

    /// The outcome, if the offset `held` must stay as it is.
    fn reason_to_keep(
        &self,
        source: &OffsetToCopy,
        held: Option<&CommittedOffset>,
        topic: MirroredTopic,
    ) -> Option<CopyOutcome> {
        let (group_id, name) = (&*source.group_id, &source.partition.topic);
        if self.groups.share(group_id).is_some() || group_id.len().max(source.metadata.len()) > MAX_STRING_BYTES {
            return Some(CopyOutcome::Unfit);
        }
        if bugs::is_planted(bugs::Bug::MirrorRewindsGroup) {
            return None;
        }
        let mut pending = self
            .pending_offsets
            .offsets_in(group_id, name, source.partition.partition);
        let is_pending = pending.any(|offset| Author::of(offset, topic) == Author::Client);
        let is_read = || {
            self.groups
                .get(group_id)
                .is_some_and(|group| !group.is_empty() && group.needs_offsets_of(name))
        };
        let is_same = |held: &CommittedOffset| {
            held.offset == source.offset
                && held.metadata == source.metadata
                && source.log.is_none_or(|log| held.offset <= log.end)
        };
        let may_remove = source.log.is_some() && held.is_some_and(|held| Author::of(held, topic) == Author::Mirror);
        match held.map(|held| (Author::of(held, topic), held)) {
            Some((Author::Client, held)) => Some(CopyOutcome::of_own(held.offset, source.offset, is_read())),
            _ if source.offset < Offset::ZERO && !may_remove => Some(CopyOutcome::Complete),
            Some((Author::Mirror, held)) if is_same(held) => Some(CopyOutcome::Complete),
            // A later record would replace the transaction's offset, even if the transaction commits.
            _ if is_pending => Some(CopyOutcome::Pending),
            // After an outage, a group still has its former members until their sessions expire.
            Some((Author::Outdated, _)) => None,
            Some((Author::Mirror, _)) | None => is_read().then_some(CopyOutcome::InUse),
        }
    }

    /// Lowers offsets. Other records will take the place of the dropped ones, and the groups must not skip them.
    pub fn lower_offsets(
        &self,
        token: ReplyToken,
        request: &LowerOffsetsRequest,
        cluster: &dyn ClusterView,
    ) -> GroupEffects {
        let records = self.rewrite_offsets(|(group_id, name, partition), held| {
            let end = *request.ends.get(&TopicPartition {
                topic: name.clone(),
                partition,
            })?;
            let topic = cluster.mirrored_topic(name)?;
            let all = || self.pending_offsets.offsets_in(group_id, name, partition).chain([held]);
            let may_change =
                !request.only_outdated || all().all(|offset| Author::of(offset, topic) == Author::Outdated);
            (may_change && all().any(|offset| offset.offset > end)).then(|| CommittedOffset {
                offset: held.offset.min(end),
                leader_epoch: LeaderEpoch::NONE,
                ..held.clone()
            })
        });
        let mut effects = GroupEffects::read(token, LowerOffsetsResponse(Ok(records.len())));
        effects.records = records;
        effects
    }

    /// The records that start the retention period of copies whose topic is no longer mirrored.
    pub(super) fn release_copies(&self, now: TimestampMs, cluster: &dyn ClusterView) -> Vec<CoordinatorRecord> {
        self.rewrite_offsets(|(group_id, name, partition), held| {
            let is_due = matches!(held.mirror, Some(MirrorMark::Copied(_)))
                && cluster.mirrored_topic(name).is_none()
                && !self.pending_offsets.contains(group_id, name, partition);
            is_due.then(|| CommittedOffset {
                commit_timestamp: self.wall.stored(now),
                mirror: Some(MirrorMark::Released),
                ..held.clone()
            })
        })
    }

    /// One batch of the offsets that `change` returns.
    fn rewrite_offsets(
        &self,
        change: impl Fn(Key<'_>, &CommittedOffset) -> Option<CommittedOffset>,
    ) -> Vec<CoordinatorRecord> {
        let mut batch = Batch::default();
        for (group_id, topics) in self.offsets_in_order() {
            for (name, partitions) in topics {
                for (partition, held) in partitions {
                    let key = (&**group_id, name, *partition);
                    if let Some(changed) = change(key, held) {
                        batch.push(key, &changed);
                    }
                    if batch.is_full() {
                        return batch.records;
                    }
                }
            }
        }
        batch.records
    }
}
