//! Removes the copies of offsets that the source no longer has, as after an undone reset or a deleted group (MIR-5).
//!
//! A missing offset is no proof: the source also leaves out hidden groups, and the offsets of a deleted topic. So the
//! group's coordinator must confirm it, and the partition must follow the source. An offset that stays is reported.
//!
//! A source that has lost the logs of its offsets confirms the absence, too, and this cluster then has the last copy. So the
//! coordinator must have saved the offset for an undo, which it does only for a client's change. Such a change may follow a
//! loss of records, so none of the mirror's partitions may have diverged.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use coordinator::record::SaveCause;
use coordinator::share_state::{NO_START_OFFSET, SharePartitionKey, is_changed_here};
use coordinator::{HeldOffset, OffsetToCopy};
use futures::future::join_all;
use metadata::proto::{MirrorPartition, MirrorSeverity, SavedOffset};
use mirror::{GroupGap, Problem};
use types::{ErrorCode, Offset, TopicIdPartition, TopicPartition};

use super::groups::Logs;
use super::shards::Shard;
use super::share_groups::STATES_AT_ONCE;
use crate::Mirrors;
use crate::calls::{Asked, statuses};
use crate::source::{GroupKind, Source};

/// The offsets of this broker's groups that the source hasn't shown.
#[derive(Debug)]
pub(super) struct Surplus<'a> {
    mirrors: &'a Mirrors,
    /// Those of one group follow each other.
    offsets: Vec<HeldOffset>,
    gaps: BTreeMap<String, GroupGap>,
}

impl<'a> Surplus<'a> {
    /// A shard that doesn't answer leaves `shards`, so that a check doesn't count it.
    pub(super) async fn find(
        mirrors: &'a Mirrors,
        shards: &mut Vec<Shard<'_>>,
        is_missing: &(dyn Fn(&HeldOffset) -> bool + Sync),
    ) -> Self {
        let calls: Vec<_> = shards.iter().map(|shard| shard.held()).collect();
        let (answers, mut missing) = (join_all(calls).await, Vec::new());
        for (shard, answer) in std::mem::take(shards).into_iter().zip(answers) {
            if let Ok(held) = answer {
                missing.extend(held.into_iter().filter(|held| !held.is_own && is_missing(held)));
                shards.push(shard);
            }
        }
        if bugs::is_planted(bugs::Bug::MirrorKeepsRemovedOffset) {
            missing.clear();
        }
        let (shared, offsets): (Vec<_>, Vec<_>) = missing.into_iter().partition(|held| held.is_share);
        let mut surplus = Self {
            mirrors,
            offsets,
            gaps: BTreeMap::new(),
        };
        surplus.add_starts(&shared).await;
        surplus
    }

    pub(super) fn is_empty(&self) -> bool {
        self.offsets.is_empty()
    }

    /// Returns a gap for each group that keeps such an offset.
    pub(super) async fn remove(
        mut self,
        mirror: &str,
        source: &Source,
        shards: &[Shard<'_>],
        logs: &Logs,
    ) -> BTreeMap<String, GroupGap> {
        self.keep_unless(
            |held| held.is_removable,
            |held| GroupGap::OnlyHere(held.partition.clone()),
        );
        self.keep_unless(
            |held| held.topic.is_running && logs.contains_key(&held.partition),
            |held| GroupGap::Lagging(held.partition.clone()),
        );
        if !self.is_empty() {
            let coordinators = self.confirm(source).await;
            let saved = self.find_saved(source, coordinators).await;
            self.keep_unless(
                |held| saved.get(&held.group_id).is_some_and(|it| it.contains(&held.partition)),
                |held| GroupGap::OnlyHere(held.partition.clone()),
            );
        }
        if !self.is_empty() {
            self.rule_out_loss(mirror).await;
        }
        let groups: Vec<&[HeldOffset]> = self
            .offsets
            .chunk_by(|left, right| left.group_id == right.group_id)
            .collect();
        for offsets in groups {
            let Some(first) = offsets.first() else { continue };
            let removed = if first.is_share {
                self.remove_starts(&first.group_id, offsets).await
            } else {
                let index = self.mirrors.groups.partition_of(&first.group_id).ok();
                let shard = shards.iter().find(|shard| Some(shard.index) == index);
                remove_commits(shard, offsets, logs).await
            };
            if removed.is_none() {
                self.gaps
                    .insert(first.group_id.to_string(), GroupGap::Lagging(first.partition.clone()));
            }
        }
        self.gaps
    }

    /// Adds the share-partitions that have a start offset. The offset 0 skips nothing, and a source needn't store it.
    async fn add_starts(&mut self, shared: &[HeldOffset]) {
        let mut moved = BTreeSet::new();
        for chunk in shared.chunks(STATES_AT_ONCE) {
            let keys = Vec::from_iter(
                chunk
                    .iter()
                    .map(|held| SharePartitionKey::new(&*held.group_id, id_of(held))),
            );
            let calls: Vec<_> = keys.iter().map(|key| self.mirrors.share_leaders.summary(key)).collect();
            for (held, state) in chunk.iter().zip(join_all(calls).await) {
                match state {
                    Ok(Some(state)) if state.start_offset > Offset::ZERO => {
                        moved.extend(is_changed_here(&state, held.topic).then_some(&held.group_id));
                        self.offsets.push(HeldOffset {
                            offset: state.start_offset,
                            ..held.clone()
                        });
                    }
                    Ok(_) => {}
                    Err(code) => {
                        moved.insert(&held.group_id);
                        self.gaps.insert(held.group_id.to_string(), GroupGap::Unstored(code));
                    }
                }
            }
        }
        for held in &mut self.offsets {
            held.is_removable &= !moved.contains(&held.group_id);
        }
    }

    /// Keeps the offsets whose absence their coordinator doesn't confirm. Returns the address of each group's coordinator.
    async fn confirm(&mut self, source: &Source) -> BTreeMap<String, String> {
        let (mut groups, mut topics) = (BTreeMap::new(), BTreeSet::new());
        for held in &self.offsets {
            let kind = if held.is_share {
                GroupKind::Share
            } else {
                GroupKind::Empty
            };
            groups.insert(held.group_id.to_string(), kind);
            topics.insert(held.partition.topic.clone());
        }
        let image = self.mirrors.image();
        let proven = match source.ask_all_brokers(&groups, &topics).await {
            Ok(proven) => proven,
            Err(refusal) => {
                self.keep_unless(|_| false, |_| GroupGap::Refused(refusal.code));
                return BTreeMap::new();
            }
        };
        let leader_if_removed = |held: &HeldOffset| {
            let (name, state) = (&held.partition, image.mirror_topic(held.topic.id)?);
            let found = proven.get(&*held.group_id).filter(|found| found.group.lacks(name))?;
            let leader = found
                .metadata
                .leader(name.topic.as_str(), &state.source_topic_id, name.partition);
            leader.ok()
        };
        self.keep_unless(
            |held| leader_if_removed(held).is_some(),
            |held| GroupGap::OnlyHere(held.partition.clone()),
        );
        proven.into_iter().map(|(id, found)| (id, found.address)).collect()
    }

    /// The partitions in which a client has changed each group's offset on the source, after it had reached the copy.
    async fn find_saved(
        &self,
        source: &Source,
        coordinators: BTreeMap<String, String>,
    ) -> BTreeMap<Arc<str>, BTreeSet<TopicPartition>> {
        let groups = self.offsets.chunk_by(|left, right| left.group_id == right.group_id);
        let groups: BTreeMap<&str, &[HeldOffset]> = groups
            .filter_map(|held| Some((&*held.first()?.group_id, held)))
            .collect();
        let (image, mut found) = (self.mirrors.image(), BTreeMap::<_, BTreeSet<_>>::new());
        let take = |id: &str, saved: &[SavedOffset]| {
            let mut highest = BTreeMap::new();
            for copy in saved
                .iter()
                .filter(|copy| copy.cause != SaveCause::TopicDeletion as i32)
            {
                let offset = highest.entry((&copy.topic_id, copy.partition)).or_insert(copy.offset);
                *offset = copy.offset.max(*offset);
            }
            for held in groups.get(id).copied().unwrap_or_default() {
                let topic = image.mirror_topic(held.topic.id);
                let offset = topic.and_then(|it| highest.get(&(&it.source_topic_id, held.partition.partition.0)));
                if offset >= Some(&held.offset.0) {
                    let partitions = found.entry(Arc::clone(&held.group_id)).or_default();
                    partitions.insert(held.partition.clone());
                }
            }
        };
        source.saved_offsets(coordinators, take).await;
        found
    }

    /// Keeps all offsets if the source lacks mirrored records, or if a partition can't tell that yet.
    async fn rule_out_loss(&mut self, mirror: &str) {
        let all = Asked::about_all(self.mirrors, mirror);
        let partitions = statuses(&all).await.partitions;
        let (mut is_compared, mut running) = (true, BTreeSet::new());
        for (topic, _) in all.selected().iter().filter(|(_, state)| state.is_running()) {
            running.insert(topic.id);
            for (partition, _) in topic.partitions() {
                let status = partitions.get(&TopicPartition {
                    topic: topic.name.clone(),
                    partition,
                });
                if status.is_some_and(has_diverged) {
                    return self.keep_unless(|_| false, |held| GroupGap::OnlyHere(held.partition.clone()));
                }
                is_compared &= status.is_some_and(|status| status.is_following || has_failed(status));
            }
        }
        // A forced stop may have come during this round. It ends the divergence, and the source's say in the offsets.
        self.keep_unless(
            |held| is_compared && running.contains(&held.topic.id),
            |held| GroupGap::Lagging(held.partition.clone()),
        );
    }

    /// An offset that may not go stays with its group, which gets `gap`. A note hides no other gap.
    fn keep_unless(&mut self, may_go: impl Fn(&HeldOffset) -> bool, gap: impl Fn(&HeldOffset) -> GroupGap) {
        for held in self.offsets.extract_if(.., |held| !may_go(held)) {
            if matches!(self.gaps.get(&*held.group_id), None | Some(GroupGap::OnlyHere(_))) {
                self.gaps.insert(held.group_id.to_string(), gap(&held));
            }
        }
    }

    async fn remove_starts(&self, group_id: &str, offsets: &[HeldOffset]) -> Option<()> {
        let starts = offsets.iter().map(|held| (id_of(held), NO_START_OFFSET)).collect();
        let altered = self.mirrors.share_groups.alter(group_id, starts, true).await.ok()?;
        altered.into_values().collect::<Result<(), ErrorCode>>().ok()
    }
}

async fn remove_commits(shard: Option<&Shard<'_>>, offsets: &[HeldOffset], logs: &Logs) -> Option<()> {
    let removals = Vec::from_iter(offsets.iter().map(|held| OffsetToCopy {
        group_id: Arc::clone(&held.group_id),
        partition: held.partition.clone(),
        offset: Offset(-1),
        metadata: String::new(),
        log: logs.get(&held.partition).copied(),
    }));
    shard?.copy(&removals).await.ok()?.is_empty().then_some(())
}

/// A status has its problem only as text.
fn has_diverged(status: &MirrorPartition) -> bool {
    let diverged = Problem::Diverged.to_string();
    status.problem.as_ref().is_some_and(|problem| problem.text == diverged)
}

fn has_failed(status: &MirrorPartition) -> bool {
    let problem = status.problem.as_ref();
    problem.is_some_and(|problem| problem.severity() == MirrorSeverity::Blocking)
}

pub(super) fn id_of(held: &HeldOffset) -> TopicIdPartition {
    TopicIdPartition {
        topic_id: held.topic.id,
        partition: held.partition.partition,
    }
}
