//! Copies the offsets of groups (MIR-5). Each broker copies the groups that it coordinates.
//!
//! A round reads the source's offsets first, and the state of the logs after them. So the logs have had time to reach
//! the offsets, or to notice that the source has other records by now.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};
use std::time::Duration;

use client::LATEST;
use coordinator::{
    ComparedLog, GroupRequest, GroupResponse, HeldOffset, LowerOffsetsRequest, OffsetFetchRequest, OffsetToCopy,
    Stability,
};
use futures::future::join_all;
use metadata::proto::mirror_call::Call;
use metadata::proto::{CheckMirror, MirrorFinding, MirrorReply, SyncedGroups};
use mirror::finding::unchecked;
use mirror::{Demand, GroupGap, Problem, group_findings, offset_limit, relax_group_findings};
use replicas::OFFSETS_TOPIC;
use tokio::time::{Instant, sleep};
use types::{ErrorCode, Offset, PartitionIndex, TimestampMs, TopicName, TopicPartition};

use super::removed_offsets::Surplus;
use super::shards::Shard;
use super::share_groups::copy_share_groups;
use crate::calls::{Asked, Selected, statuses};
use crate::refusal::Refusal;
use crate::source::{GroupList, Source, SourceGroups};

/// How long a check waits for records that a group has already read on the source.
const PATIENCE: Duration = Duration::from_secs(2);
const POLL: Duration = Duration::from_millis(100);

pub(super) type Logs = BTreeMap<TopicPartition, ComparedLog>;

/// Has all coordinators copy their groups now. Returns what is missing, and a fingerprint of the source's commits.
pub(crate) async fn compare_groups(asked: &Asked<'_>, only: &[String], demand: Demand) -> (Vec<MirrorFinding>, u64) {
    if only.is_empty() && asked.selected().iter().all(|(_, state)| state.is_stopped()) {
        return (Vec::new(), 0);
    }
    let (groups, mut findings) = all_shards(asked, Call::SyncGroups(CheckMirror { groups: only.to_vec() })).await;
    relax_group_findings(&mut findings, demand);
    (findings, groups.fingerprint)
}

/// Sends a call about groups to all brokers, and adds up their replies. A finding says if a shard is missing.
pub(super) async fn all_shards(asked: &Asked<'_>, call: Call) -> (SyncedGroups, Vec<MirrorFinding>) {
    let (replies, mut findings) = asked.ask_brokers(call).await;
    let (mut covered, mut all, is_explained) = (BTreeSet::new(), SyncedGroups::default(), !findings.is_empty());
    let has_replies = !replies.is_empty();
    for reply in replies {
        let synced = reply.groups.unwrap_or_default();
        covered.extend(synced.shards);
        all.fingerprint = all.fingerprint.wrapping_add(synced.fingerprint);
        all.moved.extend(synced.moved);
        findings.extend(reply.findings);
    }
    let count = asked
        .mirrors
        .shared
        .image
        .load()
        .topic(OFFSETS_TOPIC)
        .map_or(0, |topic| topic.partition_count());
    let is_covered = has_replies && covered.into_iter().eq(0..count);
    if !is_covered && !is_explained {
        findings.push(unchecked(
            "groups",
            "a partition of __consumer_offsets has no working coordinator here",
            "`klamm cluster describe` shows the brokers",
        ));
    }
    (all, findings)
}

/// Copies the offsets of the groups that this broker coordinates. Only a `check` finds all that is missing.
pub(crate) async fn copy_own_groups(asked: &Asked<'_>, check: Option<&CheckMirror>) -> Result<MirrorReply, Refusal> {
    let mirror = asked.mirror()?;
    let _turn = mirror.group_round.lock().await;
    let setup = mirror.setup(asked.mirrors).await?;
    let is_move = check.is_some_and(|check| !check.groups.is_empty());
    let topics = asked
        .selected()
        .into_iter()
        .filter(|(_, state)| is_move || state.is_running() || (check.is_some() && !state.is_stopped()))
        .map(|selected| (selected.0.name.clone(), selected))
        .collect();
    let mut round = Round {
        asked,
        source: &setup.source,
        topics,
        only: check
            .map(|check| check.groups.iter().cloned().collect())
            .unwrap_or_default(),
        is_check: check.is_some(),
        gaps: Vec::new(),
        findings: Vec::new(),
    };
    let groups = Some(round.run().await?);
    round.findings.extend(group_findings(&asked.name, &round.gaps, is_move));
    Ok(MirrorReply {
        is_done: true,
        findings: round.findings,
        groups,
        ..MirrorReply::default()
    })
}

/// One copy of one broker's groups.
#[derive(Debug)]
struct Round<'a> {
    asked: &'a Asked<'a>,
    source: &'a Source,
    topics: BTreeMap<TopicName, Selected>,
    /// The groups that the operator has named. Empty for all groups.
    only: BTreeSet<String>,
    is_check: bool,
    gaps: Vec<(String, GroupGap)>,
    findings: Vec<MirrorFinding>,
}

impl Round<'_> {
    async fn run(&mut self) -> Result<SyncedGroups, Refusal> {
        let mirrors = self.asked.mirrors;
        if self.topics.is_empty() || !self.has_offsets_topic().await? {
            return Ok(SyncedGroups::default());
        }
        let mut shards = Shard::all_of(mirrors);
        if shards.is_empty() {
            return Ok(SyncedGroups::default());
        }
        let led: BTreeSet<PartitionIndex> = shards.iter().map(|shard| shard.index).collect();
        let mut list = self
            .list(&|id| mirrors.groups.partition_of(id).is_ok_and(|index| led.contains(&index)))
            .await?;
        let names = self.topics.keys().cloned().collect();
        let mut groups = self.source.read_groups(&mut list, &names, self.is_check).await;
        self.findings.append(&mut list.findings);
        let mut fingerprint = 0_u64;
        for (id, group) in &groups {
            fingerprint = fingerprint.wrapping_add(group.fingerprint(id));
            self.gaps.extend(group.gap().map(|gap| (id.clone(), gap)));
        }
        let wanted = self.fit_to_source(&mut groups).await?;
        self.add_own_partitions(&mut groups).await?;
        let surplus = Surplus::find(mirrors, &mut shards, &|held| self.is_missing(held, &groups)).await;
        let logs = self.wait_for_logs(&wanted, !surplus.is_empty()).await;
        let (shared, groups): (SourceGroups, SourceGroups) = groups.into_iter().partition(|(_, group)| group.is_share);
        let starts: Vec<_> = self.by_shard(shared, &wanted, &logs).into_values().flatten().collect();
        let (outdated, offsets) = (self.outdated(&logs), self.by_shard(groups, &wanted, &logs));
        let stored = self.store(&shards, &offsets, &outdated).await;
        self.gaps.extend(copy_share_groups(mirrors, &starts).await);
        let kept = surplus.remove(&self.asked.name, self.source, &shards, &logs).await;
        self.gaps.extend(kept);
        for (_, gap) in &mut self.gaps {
            if let GroupGap::Lagging(name) = gap
                && is_stopped(&self.topics, name)
            {
                *gap = GroupGap::Stopped(name.clone());
            }
        }
        Ok(SyncedGroups {
            shards: stored,
            fingerprint,
            moved: Vec::new(),
        })
    }

    /// Whether this round should have read the offset on the source, and hasn't.
    fn is_missing(&self, held: &HeldOffset, groups: &SourceGroups) -> bool {
        let id = &*held.group_id;
        groups
            .get(id)
            .map_or(self.findings.is_empty(), |group| group.lacks(&held.partition))
            && self.topics.contains_key(&held.partition.topic)
            && (self.only.is_empty() || self.only.contains(id))
            && self.source.settings.groups.takes(id)
    }

    /// Creates `__consumer_offsets` here, once the source has a group.
    async fn has_offsets_topic(&mut self) -> Result<bool, Refusal> {
        let mirrors = self.asked.mirrors;
        if mirrors.image().topic(OFFSETS_TOPIC).is_some() {
            return Ok(true);
        }
        let list = self.list(&|_| true).await?;
        if list.groups().next().is_none() {
            self.findings = list.findings;
            return Ok(false);
        }
        let topic = mirrors.offsets_topic.get().and_then(Weak::upgrade);
        let topic = topic.ok_or_else(|| Refusal::new(ErrorCode::RequestTimedOut, "the broker stops"))?;
        let created = topic.ensure().await;
        created.map_err(|reason| Refusal::new(ErrorCode::RequestTimedOut, reason))?;
        Ok(true)
    }

    async fn list(&mut self, is_own: &(dyn Fn(&str) -> bool + Sync)) -> Result<GroupList, Refusal> {
        let takes = |id: &str| (self.only.is_empty() || self.only.contains(id)) && is_own(id);
        let list = self.source.list_groups(&takes, self.is_check).await?;
        let listed: BTreeMap<_, _> = list.groups().collect();
        self.gaps.clear();
        for id in self.only.iter().filter(|id| is_own(id) && !listed.contains_key(id)) {
            if !self.source.settings.groups.takes(id) {
                self.gaps.push((id.clone(), GroupGap::Excluded));
            } else if list.findings.is_empty() {
                self.gaps.push((id.clone(), GroupGap::Unknown));
            }
        }
        Ok(list)
    }

    /// Returns the highest offset of each partition whose topic is still the mirrored one. A source can hold offsets that
    /// no log will reach: beyond its own log end, or in a partition that it lacks. They must not hold up a stop.
    async fn fit_to_source(&mut self, groups: &mut SourceGroups) -> Result<BTreeMap<TopicPartition, Offset>, Refusal> {
        let partitions: BTreeSet<TopicPartition> = groups
            .values()
            .flat_map(|group| group.offsets.keys().cloned())
            .collect();
        let mut names: Vec<TopicName> = partitions.iter().map(|partition| partition.topic.clone()).collect();
        names.dedup();
        let metadata = self.source.metadata(Some(&names)).await?;
        let (mut leaders, mut wanted) = (BTreeMap::new(), BTreeMap::new());
        for name in partitions {
            let Some((_, state)) = self.topics.get(&name.topic) else {
                continue;
            };
            match metadata.leader(name.topic.as_str(), &state.source_topic_id, name.partition) {
                Ok(leader) if self.is_check => _ = leaders.insert(name.clone(), leader),
                Ok(_) | Err(Problem::NoLeader) => {}
                Err(_) => continue,
            }
            wanted.insert(name, Offset::ZERO);
        }
        let ends = self.source.list_offsets(&leaders, LATEST).await;
        if !self.only.is_empty() {
            for (id, group) in &*groups {
                let repeats = group.repeats(|name| ends.get(name)?.as_ref().ok().copied());
                self.gaps.extend(repeats.map(|gap| (id.clone(), gap)));
            }
        }
        let is_absent = |name: &TopicPartition| {
            let topic = metadata
                .topics
                .get(name.topic.as_str())
                .and_then(|topic| topic.as_ref().ok());
            let is_here = self
                .topics
                .get(&name.topic)
                .is_some_and(|(own, _)| own.partition(name.partition).is_some());
            !is_here && topic.is_some_and(|topic| topic.partitions.len() <= name.partition.0.unsigned_abs() as usize)
        };
        wanted.retain(|name, _| !is_absent(name));
        for group in groups.values_mut() {
            group.offsets.retain(|name, _| !is_absent(name));
            for (name, (offset, _)) in &mut group.offsets {
                if let Some(Ok(end)) = ends.get(name) {
                    *offset = (*offset).min(*end);
                }
                if let Some(highest) = wanted.get_mut(name) {
                    *highest = (*highest).max(*offset);
                }
            }
        }
        Ok(wanted)
    }

    /// Gives the named groups the offset -1 where they have one only here. A trial run may have left it.
    async fn add_own_partitions(&self, groups: &mut SourceGroups) -> Result<(), Refusal> {
        for id in &self.only {
            let Some(group) = groups
                .get_mut(id)
                .filter(|group| !group.is_share && group.error.is_none())
            else {
                continue;
            };
            let request = GroupRequest::OffsetFetch(OffsetFetchRequest {
                stability: Stability::NotRequired,
                group_id: id.clone(),
                topics: None,
                member: None,
            });
            let own = match self.asked.mirrors.groups.ask(id, request).await {
                Ok(GroupResponse::OffsetFetch(own))
                    if matches!(own.error, ErrorCode::None | ErrorCode::GroupIdNotFound) =>
                {
                    own.offsets
                }
                Ok(_) | Err(_) => {
                    return Err(Refusal::new(
                        ErrorCode::RequestTimedOut,
                        "a group coordinator here isn't ready",
                    ));
                }
            };
            for held in own.into_iter().filter(|held| self.topics.contains_key(&held.topic)) {
                let name = TopicPartition {
                    topic: held.topic,
                    partition: held.partition,
                };
                group.offsets.entry(name).or_insert((Offset(-1), String::new()));
            }
        }
        Ok(())
    }

    /// The logs that may take offsets. A check gives those that have no problem a moment to reach the `wanted` offsets.
    async fn wait_for_logs(&self, wanted: &BTreeMap<TopicPartition, Offset>, has_surplus: bool) -> Logs {
        if wanted.is_empty() && !has_surplus && !self.topics.values().any(|(_, state)| state.is_adopted) {
            return Logs::new();
        }
        let deadline = Instant::now() + PATIENCE;
        let partitions = loop {
            let partitions = statuses(self.asked).await.partitions;
            let is_settled = wanted.iter().all(|(name, offset)| {
                is_stopped(&self.topics, name)
                    || partitions
                        .get(name)
                        .is_some_and(|status| status.problem.is_some() || offset_limit(status) >= Some(*offset))
            });
            if !self.is_check || is_settled || Instant::now() >= deadline {
                break partitions;
            }
            sleep(POLL).await;
        };
        let logs = partitions.into_iter().filter_map(|(name, status)| {
            let (topic, state) = self.topics.get(&name.topic)?;
            let log = ComparedLog {
                topic_id: topic.id,
                start: TimestampMs(state.started_ms),
                replicated: offset_limit(&status)?,
                end: Offset(status.log_end_offset),
            };
            Some((name, log))
        });
        logs.collect()
    }

    /// An adopted topic can have old offsets beyond its end, of groups that the source doesn't know.
    fn outdated(&self, logs: &Logs) -> LowerOffsetsRequest {
        let adopted = logs
            .iter()
            .filter(|(name, _)| self.topics.get(&name.topic).is_some_and(|(_, state)| state.is_adopted));
        LowerOffsetsRequest {
            ends: Arc::new(adopted.map(|(name, log)| (name.clone(), log.end)).collect()),
            only_outdated: true,
        }
    }

    fn by_shard(
        &self,
        groups: SourceGroups,
        wanted: &BTreeMap<TopicPartition, Offset>,
        logs: &Logs,
    ) -> BTreeMap<PartitionIndex, Vec<OffsetToCopy>> {
        let mut shards: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (id, group) in groups {
            let Ok(index) = self.asked.mirrors.groups.partition_of(&id) else {
                continue;
            };
            let group_id: Arc<str> = id.into();
            let offsets = group
                .offsets
                .into_iter()
                .map(|(partition, (offset, metadata))| OffsetToCopy {
                    group_id: Arc::clone(&group_id),
                    // One reading isn't enough to remove an offset.
                    log: logs
                        .get(&partition)
                        .copied()
                        .filter(|_| wanted.contains_key(&partition) && (group.is_share || offset >= Offset::ZERO)),
                    partition,
                    offset,
                    metadata,
                });
            shards.entry(index).or_default().extend(offsets);
        }
        shards
    }

    /// Returns the shards that have committed their part.
    async fn store(
        &mut self,
        shards: &[Shard<'_>],
        offsets: &BTreeMap<PartitionIndex, Vec<OffsetToCopy>>,
        outdated: &LowerOffsetsRequest,
    ) -> Vec<i32> {
        let (mut calls, mut stored) = (Vec::new(), Vec::new());
        for shard in shards {
            let own = offsets.get(&shard.index).map(Vec::as_slice).unwrap_or_default();
            calls.push(async move {
                let gaps = shard.copy(own).await?;
                shard.lower(outdated).await.map(|()| (shard.index, gaps))
            });
        }
        for (index, gaps) in join_all(calls).await.into_iter().flatten() {
            stored.push(index.0);
            self.gaps.extend(gaps);
        }
        stored
    }
}

fn is_stopped(topics: &BTreeMap<TopicName, Selected>, name: &TopicPartition) -> bool {
    topics.get(&name.topic).is_some_and(|(_, state)| state.is_stopped())
}
