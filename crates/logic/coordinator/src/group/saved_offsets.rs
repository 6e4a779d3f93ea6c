//! The saved offsets of a shard: which copy a new one replaces, and when copies expire.
//!
//! A group has three copies for each partition, and one more for the topic's deletion. That one lives as long as the
//! controller keeps the topic. It takes the place of a committed offset, so it doesn't count towards `BYTES_MAX`.

use std::collections::BTreeMap;

use bytes::Bytes;
use types::{Offset, TimestampMs, TopicIdPartition};

use super::record::{SaveCause, SavedKey, SavedOffset};
use crate::{ClusterView, CoordinatorRecord, RecordError};

/// The slot of the copy from a topic's deletion. The other copies have the slots below it.
pub(super) const TOPIC_SLOT: i8 = 3;
/// Above this size a shard drops its oldest changes. It is enough for 50,000 offsets.
const BYTES_MAX: usize = 16 << 20;
/// About the memory of a copy without its texts.
const COPY_BYTES: usize = 256;
/// The time between two checks for expired copies, and that time above [`BYTES_MAX`].
const CHECK_MS: i64 = 60_000;
const FULL_CHECK_MS: i64 = 1_000;
/// Commits without a member on one connection, each within this time of the last, are taken for a standalone consumer's.
const STANDALONE_MS: i64 = 60_000;

/// The copies of one group, by partition and slot.
type Copies = BTreeMap<(TopicIdPartition, i8), Box<SavedOffset>>;

/// A commit without a member.
#[derive(Debug)]
struct StandaloneCommit {
    at: TimestampMs,
    /// The client id wouldn't do, because librdkafka's consumers and Admin clients have the same by default.
    connection: u64,
    offset: Offset,
}

/// The copies of a shard. They outlive their groups.
#[derive(Debug, Default)]
pub(super) struct SavedOffsets {
    pub(super) groups: BTreeMap<String, Copies>,
    bytes: usize,
    /// The last commit without a member, by the key of its record. A new coordinator lacks it, and saves once more.
    standalone: BTreeMap<Bytes, StandaloneCommit>,
    checked_at: TimestampMs,
}

impl SavedOffsets {
    pub(super) fn replay(&mut self, key: &[u8], value: Option<&[u8]>) -> Result<(), RecordError> {
        let (key, copy) = (SavedKey::decode(key)?, value.map(SavedOffset::decode).transpose()?);
        let copies = self.groups.entry(key.group_id.clone()).or_default();
        if let Some(old) = copies.remove(&(key.partition, key.slot)) {
            self.bytes -= weight(&key.group_id, &old);
        }
        if let Some(copy) = copy {
            self.bytes += weight(&key.group_id, &copy);
            copies.insert((key.partition, key.slot), Box::new(copy));
        } else if copies.is_empty() {
            self.groups.remove(&key.group_id);
        }
        Ok(())
    }

    /// About the memory of the copies, and of the notes on commits without a member.
    pub(super) fn memory_bytes(&self) -> usize {
        self.bytes
            + self
                .standalone
                .keys()
                .map(|key| COPY_BYTES / 2 + key.len())
                .sum::<usize>()
    }

    pub(super) fn get(&self, group_id: &str, id: TopicIdPartition, slot: i8) -> Option<&SavedOffset> {
        self.groups.get(group_id)?.get(&(id, slot)).map(|copy| &**copy)
    }

    pub(super) fn of<'a>(
        &'a self,
        group_id: &str,
    ) -> impl Iterator<Item = (TopicIdPartition, &'a SavedOffset)> + use<'a> {
        let copies = self.groups.get(group_id).into_iter().flatten();
        copies.map(|((id, _), copy)| (*id, &**copy))
    }

    /// The time for a group's next change. It is after all earlier ones, even if a clock says otherwise.
    pub(super) fn next_time(&self, group_id: &str, now: TimestampMs) -> TimestampMs {
        self.of(group_id)
            .fold(now, |time, (_, copy)| time.max(copy.saved_at.plus_ms(1)))
    }

    /// Notes a commit without a member. Returns the offset of the previous one, if this connection sent it within a minute.
    pub(super) fn note_standalone(
        &mut self,
        now: TimestampMs,
        key: &Bytes,
        connection: u64,
        offset: Offset,
    ) -> Option<Offset> {
        let commit = StandaloneCommit {
            at: now,
            connection,
            offset,
        };
        let last = self.standalone.insert(key.clone(), commit)?;
        (last.connection == connection && now.since(last.at) < STANDALONE_MS).then_some(last.offset)
    }

    /// The record that stores a copy, unless it only repeats a step for a share group.
    ///
    /// It never replaces the last offset that members have reached, however many attempts at a reset follow. Among the
    /// others, a standalone consumer's copy goes first, and then the oldest.
    pub(super) fn put(&self, group_id: &str, id: TopicIdPartition, mut copy: SavedOffset) -> Option<CoordinatorRecord> {
        let held = || (0..TOPIC_SLOT).filter_map(|slot| self.get(group_id, id, slot));
        if let Some(last) = held().max_by_key(|held| held.saved_at) {
            if copy.state_epoch.is_some()
                && (last.state_epoch, last.offset, last.after) == (copy.state_epoch, copy.offset, copy.after)
            {
                return None;
            }
            let follows_consumer = last.cause == SaveCause::Commit && copy.cause != SaveCause::Commit;
            copy.is_interim = last.after == copy.offset && !follows_consumer;
            copy.previous_at = Some(last.saved_at);
        }
        let reached = held()
            .filter(|held| copy.is_interim && !held.is_interim)
            .map(|held| held.saved_at)
            .max();
        let worth = |held: &SavedOffset| {
            (
                Some(held.saved_at) == reached,
                held.cause != SaveCause::Commit,
                held.saved_at,
            )
        };
        let slot = (0..TOPIC_SLOT).min_by_key(|slot| self.get(group_id, id, *slot).map(worth))?;
        Some(CoordinatorRecord::put(
            SavedKey::encode(group_id, id, slot),
            copy.encode(),
        ))
    }

    pub(super) fn next_check(&self) -> Option<TimestampMs> {
        let pause_ms = if self.bytes > BYTES_MAX {
            FULL_CHECK_MS
        } else {
            CHECK_MS
        };
        (!self.groups.is_empty() || !self.standalone.is_empty()).then(|| self.checked_at.plus_ms(pause_ms))
    }

    /// The tombstones of the copies that have expired at the time `agreed`, or that don't fit. A change goes as a whole.
    pub(super) fn expire(
        &mut self,
        now: TimestampMs,
        agreed: TimestampMs,
        cluster: &dyn ClusterView,
    ) -> Vec<CoordinatorRecord> {
        if self.next_check().is_none_or(|at| now < at) {
            return Vec::new();
        }
        self.checked_at = now;
        self.standalone.retain(|_, last| now.since(last.at) < STANDALONE_MS);
        let (mut records, surplus) = (Vec::new(), self.surplus());
        for (group_id, copies) in &self.groups {
            for ((id, slot), copy) in copies {
                let is_surplus = *slot != TOPIC_SLOT && Some(rank(copy)) <= surplus;
                if is_surplus || is_expired(*id, copy, agreed, cluster) {
                    records.push(CoordinatorRecord::tombstone(SavedKey::encode(group_id, *id, *slot)));
                }
            }
        }
        records
    }

    /// The [`rank`] up to which copies must go, so that the others fit.
    fn surplus(&self) -> Option<(bool, TimestampMs)> {
        let mut excess = self.bytes.checked_sub(BYTES_MAX)?;
        let mut sizes = BTreeMap::new();
        for (group_id, copies) in &self.groups {
            for copy in copies.values() {
                *sizes.entry(rank(copy)).or_insert(0) += weight(group_id, copy);
            }
        }
        sizes.into_iter().find_map(|(rank, bytes)| {
            excess = excess.saturating_sub(bytes);
            (excess == 0).then_some(rank)
        })
    }
}

pub(super) fn is_expired(
    id: TopicIdPartition,
    copy: &SavedOffset,
    agreed: TimestampMs,
    cluster: &dyn ClusterView,
) -> bool {
    if copy.cause == SaveCause::TopicDeletion {
        cluster.kept_topic(id.topic_id).is_none()
    } else {
        copy.deadline <= agreed
    }
}

/// A full shard drops the copies with the lowest rank.
fn rank(copy: &SavedOffset) -> (bool, TimestampMs) {
    (copy.cause != SaveCause::Commit, copy.saved_at)
}

fn weight(group_id: &str, copy: &SavedOffset) -> usize {
    if copy.cause == SaveCause::TopicDeletion {
        return 0;
    }
    COPY_BYTES + group_id.len() + copy.topic.as_str().len() + copy.metadata.len()
}
