//! Takes a reset or a deletion back. An undo is an ordinary reset to the saved offsets, so it can be undone, too.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context as _, Result, bail, ensure};
use client::{epoch_ends_request, leaders};
use coordinator::record::SaveCause;
use coordinator::share_state::INHERITED_START_OFFSET;
use metadata::proto::SavedOffset;
use types::{ErrorCode, LeaderEpoch, PartitionIndex, TopicName};

use super::commit::{ExpectedIds, commit_with_metadata};
use super::listing::{ListedGroup, SHARE, listed_groups};
use super::offsets::{EARLIEST, LATEST, TopicPartition, committed_offsets, offsets_at, topics_of};
use super::reset::{ResetPartition, ResetPlan};
use super::saved::SavedOffsets;
use super::share::{alter_share_offsets_of, start_offsets};
use crate::brokers::Brokers;
use crate::error_advice::is_refused_with;
use crate::message_fields::str_bytes;
use crate::mirrors::counted;
use crate::words::utc_text;

/// The copy to commit in each partition.
pub(super) type Chosen = BTreeMap<TopicPartition, SavedOffset>;

/// The offsets before and after an undo.
#[derive(Debug, Clone)]
pub struct UndoPlan {
    /// The new offset is -1 where the group had none. Committing that takes the offset away.
    pub reset: ResetPlan,
    /// Why the plan can't be executed now.
    pub obstacle: Option<String>,
    chosen: Chosen,
}

impl SavedOffsets {
    /// Plans to take back all changes from `since_ms` on, or else the latest change. It changes nothing.
    pub async fn plan(&self, brokers: &mut Brokers, since_ms: Option<i64>) -> Result<UndoPlan> {
        let (chosen, warnings) = self.choose(since_ms)?;
        let listed = listed_groups(brokers).await?;
        let mut plan = UndoPlan::new(brokers, &self.group, &listed, chosen).await?;
        plan.reset.warnings.extend(warnings);
        match self.unsaved_commit(&plan) {
            Some(text) if since_ms.is_some() => plan.reset.warnings.push(text),
            Some(text) => {
                let at = utc_text(self.copies.first().map_or(0, |latest| latest.saved_ms));
                plan.obstacle.get_or_insert(format!("{text}; `--at {at}` accepts that"));
            }
            None => {}
        }
        Ok(plan)
    }

    /// Names an offset that has moved since a saved commit without a member. Only the first of a series is saved, so
    /// the reset that the operator means may be a later one.
    fn unsaved_commit(&self, plan: &UndoPlan) -> Option<String> {
        let latest_ms = self.copies.first()?.saved_ms;
        plan.reset.partitions.iter().find_map(|it| {
            let copy = plan.chosen.get(&(it.topic.clone(), it.partition))?;
            let (set, current) = (copy.after?, it.before?);
            let is_latest_commit = copy.saved_ms == latest_ms && copy.cause == SaveCause::Commit as i32;
            (is_latest_commit && set != current).then(|| {
                format!(
                    "the latest saved change has set {}-{} to {set}, but its offset is {current} now, so the undo \
                     also takes back later commits",
                    it.topic, it.partition
                )
            })
        })
    }

    /// Each partition's oldest copy since that time, and a warning for each topic that is left out.
    fn choose(&self, since_ms: Option<i64>) -> Result<(Chosen, BTreeSet<String>)> {
        let Some(latest) = self.copies.first() else {
            let why = if self.is_on {
                "no reset or deletion has changed them within klamm.undo.keep.ms"
            } else {
                "klamm.undo.keep.ms is 0"
            };
            bail!("group {} has no saved offsets: {why}", self.group);
        };
        let since_ms = since_ms.unwrap_or(latest.saved_ms);
        let Some(oldest) = self.copies.iter().rfind(|copy| copy.saved_ms >= since_ms) else {
            bail!(
                "nothing was saved since {}; the latest change was at {}",
                utc_text(since_ms),
                utc_text(latest.saved_ms)
            );
        };
        let (mut chosen, mut warnings) = (Chosen::new(), BTreeSet::new());
        for copy in self
            .copies
            .iter()
            .filter(|copy| copy.saved_ms >= since_ms && copy.is_share == oldest.is_share)
        {
            if copy.target_id.is_empty() {
                warnings.insert(format!(
                    "the offsets of a deleted topic {} are left out; see `klamm topic list --deleted`",
                    copy.topic
                ));
            } else if copy.is_share && copy.cause == SaveCause::TopicDeletion as i32 && copy.offset < 0 {
                // The state of a deleted topic ends with the group's offsets in its successor.
                warnings.insert(format!(
                    "partitions of {} without a start offset from its deletion are left out",
                    copy.topic
                ));
            } else {
                chosen.insert((copy.topic.clone(), copy.partition), copy.clone());
            }
        }
        check_complete(&chosen, since_ms)?;
        Ok((chosen, warnings))
    }
}

/// Fails if a partition may have had an earlier change since that time, whose copy was replaced or has expired.
fn check_complete(chosen: &Chosen, since_ms: i64) -> Result<()> {
    let has_gap = |copy: &&SavedOffset| {
        // A copy knows only of the changes that were still saved at its time.
        let known_from_ms = copy.saved_ms - (copy.deadline_ms - copy.saved_ms);
        copy.previous_ms
            .map_or(since_ms < known_from_ms, |previous_ms| since_ms <= previous_ms)
    };
    if let Some(copy) = chosen.values().filter(has_gap).max_by_key(|copy| copy.saved_ms) {
        bail!(
            "the offset that {}-{} had at {} is no longer saved; `--at {}` goes back to its next saved one",
            copy.topic,
            copy.partition,
            utc_text(since_ms),
            utc_text(copy.saved_ms)
        );
    }
    Ok(())
}

impl UndoPlan {
    pub(super) async fn new(brokers: &mut Brokers, group: &str, all: &[ListedGroup], chosen: Chosen) -> Result<Self> {
        let listed = all.iter().find(|listed| listed.group == group);
        let is_share = chosen.values().any(|copy| copy.is_share);
        let obstacle = match listed {
            _ if chosen.is_empty() => {
                Some("these offsets belong to a deleted topic: undelete it, or choose an earlier change".to_owned())
            }
            Some(it) if (it.kind == SHARE) != is_share => Some(format!(
                "group {group} has become a {} group: delete that first",
                it.kind
            )),
            Some(it) if !it.is_empty() => Some(format!(
                "group {group} has members (state {}): stop them first",
                it.state
            )),
            _ => None,
        };
        let current = if is_share {
            start_offsets(brokers, group).await?
        } else {
            let committed = committed_offsets(brokers, group).await?;
            committed.into_iter().map(|(place, it)| (place, it.offset)).collect()
        };
        let ranges = log_ranges(brokers, &chosen).await?;
        let mut reset = ResetPlan {
            group: group.to_owned(),
            is_share,
            ..ResetPlan::default()
        };
        let mut moved = 0;
        for (place, copy) in &chosen {
            let (topic, partition) = place.clone();
            let &(start, end) = ranges
                .get(place)
                .with_context(|| format!("partition {partition} of topic {topic} has no leader now"))?;
            // Outside of the log, `auto.offset.reset` would decide, and might skip records.
            let after = if copy.offset < 0 {
                -1
            } else {
                copy.offset.min(end).max(start)
            };
            moved += usize::from(after >= 0 && after != copy.offset);
            let before = current.get(place).copied();
            reset.partitions.push(ResetPartition {
                topic,
                partition,
                before,
                after,
                start,
                end,
            });
        }
        let removed = reset.removed_offsets();
        if removed > 0 {
            reset.warnings.push(format!(
                "this removes the group's offsets in {}, where it had none before. A member starts there as in a new \
                 group, so it may skip or repeat records",
                counted(removed, "partition")
            ));
        }
        if moved > 0 {
            let partitions = counted(moved, "partition");
            reset.warnings.push(format!(
                "in {partitions}, the log no longer has the saved offset, so the nearest one applies"
            ));
        }
        Ok(Self {
            reset,
            obstacle,
            chosen,
        })
    }

    /// Commits the offsets with their metadata. The coordinator refuses them if a member has joined meanwhile, or
    /// if a name now means another topic (UNDO-4).
    pub async fn execute(&mut self, brokers: &mut Brokers) -> Result<()> {
        if let Some(obstacle) = &self.obstacle {
            bail!("{obstacle}");
        }
        let (mut starts, mut commits) = (BTreeMap::new(), BTreeMap::new());
        for one in &self.reset.partitions {
            let place = (one.topic.clone(), one.partition);
            let metadata = self.chosen.get(&place).map_or("", |copy| copy.metadata.as_str());
            starts.insert(place.clone(), one.after);
            commits.insert(place, (one.after, str_bytes(metadata)));
        }
        let expected = self.expected_ids();
        if self.reset.is_share {
            alter_share_offsets_of(brokers, &self.reset.group, &starts, &expected).await?;
        } else {
            commit_with_metadata(brokers, &self.reset.group, &commits, &expected).await?;
        }
        self.reset.executed = true;
        Ok(())
    }

    /// In place of a reset, lets a share group inherit its whole state in an undeleted topic.
    /// It would at its first use, but its lag wouldn't show until then. This replaces no state, so it may be repeated.
    pub async fn inherit_share_state(&self, brokers: &mut Brokers) -> Result<()> {
        let starts = self
            .chosen
            .keys()
            .map(|place| (place.clone(), INHERITED_START_OFFSET.0))
            .collect();
        match alter_share_offsets_of(brokers, &self.reset.group, &starts, &self.expected_ids()).await {
            // The members' heartbeats do the same.
            Err(error) if is_refused_with(&error, ErrorCode::NonEmptyGroup) => Ok(()),
            result => result,
        }
    }

    fn expected_ids(&self) -> ExpectedIds {
        let ids = self
            .chosen
            .iter()
            .map(|(place, copy)| (place.0.clone(), copy.target_id.clone()));
        ExpectedIds(ids.collect())
    }
}

/// The start and end offsets of the partitions whose leaders answer. It fails if a name now means another topic (UNDO-4).
async fn log_ranges(brokers: &mut Brokers, chosen: &Chosen) -> Result<BTreeMap<TopicPartition, (i64, i64)>> {
    let (topics, places) = (topics_of(chosen.keys()), BTreeSet::from_iter(chosen.keys().cloned()));
    let metadata = brokers.refresh(Some(&topics)).await?;
    let leaders = leaders(&metadata);
    let starts = offsets_at(brokers, &leaders, &places, EARLIEST).await?;
    let mut ends = offsets_at(brokers, &leaders, &places, LATEST).await?;
    // While the followers of an undeleted topic copy it, its leaders tell no high watermark, but the end of their epoch.
    let mut copying: BTreeMap<i32, Vec<(types::TopicPartition, LeaderEpoch)>> = BTreeMap::new();
    for topic in &metadata.topics {
        let name = topic.name.as_ref().map_or("", |name| name.as_str());
        for partition in &topic.partitions {
            let place = (name.to_owned(), partition.partition_index);
            let is_target = chosen
                .get(&place)
                .is_none_or(|copy| copy.target_id[..] == topic.topic_id.as_bytes()[..]);
            ensure!(is_target, "topic {name} has just been replaced; try again");
            if matches!(ends.get(&place), Some(Err(_))) {
                let asked = types::TopicPartition {
                    topic: TopicName::new(name),
                    partition: PartitionIndex(place.1),
                };
                copying
                    .entry(partition.leader_id.0)
                    .or_default()
                    .push((asked, LeaderEpoch(partition.leader_epoch)));
            }
        }
    }
    for (leader, asked) in copying {
        let request = epoch_ends_request(&asked, &asked.iter().cloned().collect());
        for topic in brokers.call(leader, &request).await?.topics {
            for end in topic.partitions.iter().filter(|end| end.end_offset >= 0) {
                ends.insert((topic.topic.to_string(), end.partition), Ok(Some(end.end_offset)));
            }
        }
    }
    let ranges = starts.into_iter().filter_map(|(place, start)| {
        let range = (start.ok()??, ends.remove(&place)?.ok()??);
        Some((place, range))
    });
    Ok(ranges.collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_partition_gets_its_oldest_copy_since_the_time_and_none_of_a_deleted_topic() {
        let copy = |(saved_ms, partition, offset, target): (i64, i32, i64, &'static str)| SavedOffset {
            topic: "t".to_owned(),
            target_id: target.into(),
            partition,
            offset,
            saved_ms,
            deadline_ms: saved_ms + 100,
            ..SavedOffset::default()
        };
        let copies = [(30, 0, 1, "id"), (30, 1, 2, "id"), (20, 0, 50, "id"), (10, 0, 99, "")];
        let saved = SavedOffsets {
            group: "g".to_owned(),
            copies: copies.map(copy).into(),
            is_on: true,
        };
        for (since, offsets, left_out) in [(None, [1, 2], 0), (Some(15), [50, 2], 0), (Some(10), [50, 2], 1)] {
            let (chosen, warnings) = saved.choose(since).unwrap();
            assert_eq!(Vec::from_iter(chosen.values().map(|copy| copy.offset)), offsets);
            assert_eq!(warnings.len(), left_out);
        }
        assert!(saved.choose(Some(31)).is_err());
        assert_eq!(saved.changes().len(), 3);
    }

    #[test]
    fn a_time_before_a_change_that_is_no_longer_saved_is_refused() {
        let copy = |(saved_ms, previous_ms)| SavedOffset {
            target_id: "id".into(),
            saved_ms,
            previous_ms,
            deadline_ms: saved_ms + 100,
            ..SavedOffset::default()
        };
        let saved = SavedOffsets {
            group: "g".to_owned(),
            copies: [(540, Some(530)), (530, Some(520)), (510, None)].map(copy).into(),
            is_on: true,
        };
        let accepted = [409, 410, 510, 511, 520, 521, 540].map(|since| saved.choose(Some(since)).is_ok());
        assert_eq!(accepted, [false, true, true, false, false, true, true]);
    }
}
