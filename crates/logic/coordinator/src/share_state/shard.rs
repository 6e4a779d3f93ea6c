//! The states of one partition of `__share_group_state`.
//!
//! `decide` only queues a request, and makes a tick due at once. The tick decides all queued requests, so that the writes
//! of many share-partitions go into one batch.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use types::{ErrorCode, Offset, TimestampMs, TopicId};

use super::operations::{Entry, ShareStateCluster, ShareStateRequest, ShareStateResponse, Subject, tombstone};
use super::pruning::Pruning;
use super::record::{RecordKey, ShareSnapshotValue, ShareUpdateValue};
use super::state::{NO_START_OFFSET, SharePartitionKey, ShareState};
use crate::effects::append_error_for_clients;
use crate::{
    CoordinatorRecord, CoordinatorShard, Effects, RecordError, Reply, ReplyToken, ShardEffects, ShardMemory, Wait,
    refused_replies,
};

/// A tick adds no further record to a batch of this size.
const BATCH_BYTES: usize = 256 << 10;
/// The pause before a round's snapshots are written again, after the log has refused them.
const RETRY_MS: i64 = 1_000;

/// The settings of the share coordinator.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ShareStateSettings {
    /// `share.coordinator.snapshot.update.records.per.snapshot`.
    pub updates_per_snapshot: u32,
    /// `share.coordinator.state.topic.prune.interval.ms`.
    pub prune_interval_ms: i64,
}

/// The share-partitions whose key maps to one partition of `__share_group_state`.
#[derive(Debug)]
pub struct ShareStateShard {
    settings: ShareStateSettings,
    entries: BTreeMap<SharePartitionKey, Entry>,
    /// The entries with records that wait for their dead letters.
    archiving: BTreeSet<SharePartitionKey>,
    /// The requests for the next tick, in order of arrival.
    queued: VecDeque<(ReplyToken, ShareStateRequest)>,
    pruning: Pruning,
    /// No round writes snapshots before this time.
    paused_until: TimestampMs,
    last_offset: Option<Offset>,
    high_watermark: Offset,
}

/// The effects of one tick.
#[derive(Default)]
struct Tick {
    effects: ShardEffects<ShareStateShard>,
    /// The share-partitions that have a record in the batch. Their state isn't known until it is replayed.
    changed: BTreeSet<SharePartitionKey>,
    bytes: usize,
}

impl Tick {
    fn add(&mut self, key: SharePartitionKey, record: CoordinatorRecord) {
        self.bytes += record.key.len() + record.value.as_ref().map_or(0, |value| value.len());
        self.changed.insert(key);
        self.effects.records.push(record);
    }

    fn is_full(&self) -> bool {
        self.bytes >= BATCH_BYTES
    }
}

impl ShareStateShard {
    /// Creates a shard without states.
    #[must_use]
    pub fn new(settings: ShareStateSettings) -> Self {
        Self {
            settings,
            entries: BTreeMap::new(),
            archiving: BTreeSet::new(),
            queued: VecDeque::new(),
            pruning: Pruning::default(),
            paused_until: TimestampMs(0),
            last_offset: None,
            high_watermark: Offset::ZERO,
        }
    }

    /// The offset below which the log's records may be deleted, if it has risen since the last call (SST-4).
    pub fn take_obsolete(&mut self) -> Option<Offset> {
        self.pruning.take_mark(self.high_watermark)
    }

    /// The replayed state of a share-partition, which may not be committed yet.
    #[must_use]
    pub fn state(&self, key: &SharePartitionKey) -> Option<&ShareState> {
        self.entries.get(key).map(|entry| &entry.stored.state)
    }

    /// The share-partitions with records that wait for their dead letters.
    #[must_use]
    pub fn archiving(&self) -> &BTreeSet<SharePartitionKey> {
        &self.archiving
    }

    fn note_archiving(&mut self, key: SharePartitionKey) {
        if self.state(&key).is_some_and(ShareState::is_archiving) {
            self.archiving.insert(key);
        } else {
            self.archiving.remove(&key);
        }
    }

    fn replay_update(&mut self, key: SharePartitionKey, update: &ShareUpdateValue, offset: Offset) {
        // The update's snapshot may have been pruned. Then a later snapshot or tombstone replaces this entry.
        let entry = self.entries.entry(key).or_insert_with(|| Entry {
            stored: ShareSnapshotValue {
                snapshot_epoch: update.snapshot_epoch,
                state: ShareState::fresh(0, NO_START_OFFSET),
                create_timestamp: TimestampMs(0),
                write_timestamp: TimestampMs(0),
            },
            first_needed: offset,
            updates: 0,
        });
        entry.updates = entry.updates.saturating_add(1);
        let state = &mut entry.stored.state;
        state.leader_epoch = state.leader_epoch.max(update.leader_epoch);
        state.marks.merge(update.marks);
        state.merge(update.start_offset, update.delivery_complete_count, &update.batches);
    }

    fn decide_queued(&mut self, now: TimestampMs, cluster: &dyn ShareStateCluster, tick: &mut Tick) {
        for _ in 0..self.queued.len() {
            let Some((token, request)) = self.queued.pop_front() else {
                break;
            };
            if tick.is_full() || tick.changed.contains(&request.key) {
                self.queued.push_back((token, request));
                continue;
            }
            let entry = self.entries.get(&request.key);
            let subject = Subject {
                key: &request.key,
                entry,
                needs_snapshot: entry.is_some_and(|entry| {
                    entry.updates >= self.settings.updates_per_snapshot || self.pruning.waits_for(entry.first_needed)
                }),
                now,
            };
            let response = subject.decide(request.operation, cluster).map(|(record, state)| {
                if let Some(record) = record {
                    tick.add(request.key, record);
                    self.pruning.schedule(now, self.settings.prune_interval_ms);
                }
                state
            });
            tick.effects.reply_committed(token, response);
        }
    }

    fn write_snapshots(&self, now: TimestampMs, tick: &mut Tick) {
        for (key, entry) in &self.entries {
            if tick.is_full() {
                break;
            }
            if self.pruning.waits_for(entry.first_needed) && !tick.changed.contains(key) {
                tick.add(key.clone(), entry.rewritten(key, now));
            }
        }
    }
}

impl CoordinatorShard for ShareStateShard {
    type Request = ShareStateRequest;
    type Response = ShareStateResponse;
    type Undo = ();
    type Cluster = dyn ShareStateCluster;
    type Topic = TopicId;

    fn replay(&mut self, key: &[u8], value: Option<&[u8]>, offset: Offset) -> Result<(), RecordError> {
        self.last_offset = Some(offset);
        let key = RecordKey::decode(key)?;
        let replaced = match (&key, value) {
            (RecordKey::Snapshot(key), Some(value)) => {
                let entry = Entry {
                    stored: ShareSnapshotValue::decode(value)?,
                    first_needed: offset,
                    updates: 0,
                };
                self.entries.insert(key.clone(), entry)
            }
            (RecordKey::Snapshot(key), None) => self.entries.remove(key),
            (RecordKey::Update(key), Some(value)) => {
                self.replay_update(key.clone(), &ShareUpdateValue::decode(value)?, offset);
                None
            }
            (RecordKey::Update(_), None) | (RecordKey::Unknown(_), _) => None,
        };
        if let RecordKey::Snapshot(key) | RecordKey::Update(key) = key {
            self.note_archiving(key);
        }
        self.pruning.on_record(offset, replaced.map(|entry| entry.first_needed));
        Ok(())
    }

    fn on_load_finished(&mut self, now: TimestampMs, _: &Self::Cluster) -> ShardEffects<Self> {
        if self.last_offset.is_some() {
            self.pruning.schedule(now, self.settings.prune_interval_ms);
        }
        Effects::default()
    }

    fn decide(
        &mut self,
        _: TimestampMs,
        token: ReplyToken,
        request: ShareStateRequest,
        _: &Self::Cluster,
    ) -> ShardEffects<Self> {
        self.queued.push_back((token, request));
        Effects::default()
    }

    fn tick(&mut self, now: TimestampMs, cluster: &Self::Cluster) -> ShardEffects<Self> {
        let mut tick = Tick::default();
        self.pruning.begin_if_due(now, self.last_offset, self.entries.len());
        self.decide_queued(now, cluster, &mut tick);
        if self.pruning.is_running() && self.paused_until <= now {
            self.write_snapshots(now, &mut tick);
        }
        tick.effects
    }

    fn next_deadline(&self) -> Option<TimestampMs> {
        if !self.queued.is_empty() {
            return Some(TimestampMs(0));
        }
        let pruning = self.pruning.next_deadline(self.entries.len());
        pruning.map(|at| at.max(self.paused_until))
    }

    fn last_offset(&self) -> Option<Offset> {
        self.last_offset
    }

    fn on_committed(&mut self, _: TimestampMs, high_watermark: Offset) -> ShardEffects<Self> {
        self.high_watermark = high_watermark;
        Effects::default()
    }

    fn on_append_failed(
        &mut self,
        now: TimestampMs,
        failed: ShardEffects<Self>,
        error: ErrorCode,
        _: &Self::Cluster,
    ) -> ShardEffects<Self> {
        self.paused_until = now.plus_ms(RETRY_MS);
        Effects {
            replies: refused_replies(failed.replies, append_error_for_clients(error)),
            ..Effects::default()
        }
    }

    fn missing_topics(&self, cluster: &Self::Cluster) -> Vec<TopicId> {
        let topics: BTreeSet<TopicId> = self.entries.keys().map(|key| key.partition.topic_id).collect();
        let is_missing =
            |topic_id: &TopicId| cluster.partition_count(*topic_id).is_none() && !cluster.is_kept(*topic_id);
        topics.into_iter().filter(is_missing).collect()
    }

    fn on_topics_deleted(&self, topics: &[TopicId]) -> Vec<CoordinatorRecord> {
        let topics: BTreeSet<&TopicId> = topics.iter().collect();
        let is_deleted = |key: &&SharePartitionKey| topics.contains(&key.partition.topic_id);
        self.entries.keys().filter(is_deleted).map(tombstone).collect()
    }

    fn on_unload(&mut self) -> Vec<Reply<ShareStateResponse>> {
        let refuse = |(token, _)| Reply {
            token,
            response: Err(ErrorCode::NotCoordinator),
            wait: Wait::Now,
        };
        self.queued.drain(..).map(refuse).collect()
    }

    fn memory(&self) -> ShardMemory {
        /// About the memory of a state without its group id and its batches.
        const STATE_BYTES: usize = 512;
        let all = self.entries.iter();
        let bytes =
            all.map(|(key, entry)| STATE_BYTES + key.group_id.len() + size_of_val(&entry.stored.state.batches[..]));
        ShardMemory {
            entries: bytes.sum(),
            members: 0,
        }
    }

    fn entry_count(&self) -> usize {
        self.entries.len()
    }
}
