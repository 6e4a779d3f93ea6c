//! What the page shows: the answer of `klamm group describe`, with the lags in time that the sampler knows.

use std::cmp::Reverse;
use std::sync::Arc;
use std::time::Duration;

use admin::groups::{
    Ages, GroupDescription, ListedGroup, Position, Progress, TopicPartition, describe_group, listed_groups,
    unread_topics,
};

use crate::problem::{Answer, Problem};
use crate::sampler::Snapshot;
use crate::sampler::groups::{Group, GroupsSample, Lag, Precision, Unread};
use crate::ui::format;
use crate::viewer::Viewer;

/// Tabs share a description for this long.
const MAX_AGE: Duration = Duration::from_millis(700);

/// A group as its page shows it.
#[derive(Debug)]
pub(super) struct GroupAnswer {
    /// The group's trend and history. They are empty until the sampler has seen the group.
    pub(super) sampled: Group,
    pub(super) description: GroupDescription,
    pub(super) partitions: Vec<Partition>,
}

/// How far the group is in one partition.
#[derive(Debug, Clone, Default)]
pub(super) struct Partition {
    pub(super) place: TopicPartition,
    pub(super) position: Position,
    pub(super) log_start: Option<i64>,
    pub(super) end: Option<i64>,
    pub(super) lag: Lag,
    /// The id of its member. A share group has none, because many members read a partition.
    pub(super) member: Option<String>,
    pub(super) members: usize,
}

/// Describes the group, unless another tab has just done so.
pub(super) async fn answer(viewer: &Viewer, name: &str) -> Answer<Arc<GroupAnswer>> {
    let answer = viewer
        .recent(&format!("group {name}"), MAX_AGE, load(viewer, name))
        .await;
    answer.map_err(|problem| problem.needing(format!("Describe on group {} and its topics", format::name(name))))
}

async fn load(viewer: &Viewer, name: &str) -> Answer<GroupAnswer> {
    let snapshot = viewer.sampler.latest().await?;
    let sample = snapshot.groups.clone().and_then(Result::ok).unwrap_or_default();
    let sampled = match sample.get(name) {
        Some(group) => group.clone(),
        None => Group {
            listed: listed(viewer, name).await?,
            ..Group::default()
        },
    };
    sample.show(name);
    let mut brokers = viewer.brokers().await?;
    let description = describe_group(&mut brokers, sampled.listed.clone(), Ages::Skipped).await?;
    let mut partitions = partitions(&description);
    for partition in &mut partitions {
        partition.log_start = snapshot.extent(&partition.place.0, partition.place.1).start_offset;
    }
    add_lags(&mut partitions, &sample, &snapshot);
    sample.fetch(&mut brokers, &snapshot, &uncertain(&partitions)).await;
    add_lags(&mut partitions, &sample, &snapshot);
    Ok(GroupAnswer {
        sampled,
        description,
        partitions,
    })
}

/// Looks for a group that the sampler hasn't seen.
async fn listed(viewer: &Viewer, name: &str) -> Answer<ListedGroup> {
    let mut brokers = viewer.brokers().await?;
    let mut groups = listed_groups(&mut brokers).await?.into_iter();
    groups.find(|group| group.group == name).ok_or_else(|| {
        let name = format::name(name);
        Problem::missing(format!("There is no group {name}, or you may not describe it."))
    })
}

/// The partitions of a description, without their log start offsets and lags.
pub(super) fn partitions(description: &GroupDescription) -> Vec<Partition> {
    let at = |topic: &String, partition, offset, unfinished, end| Partition {
        place: (topic.clone(), partition),
        position: Position { offset, unfinished },
        end,
        ..Partition::default()
    };
    match &description.progress {
        Progress::Committed { partitions, .. } => Vec::from_iter(partitions.iter().map(|one| Partition {
            member: one.member.clone(),
            ..at(&one.topic, one.partition, one.committed, None, one.end)
        })),
        Progress::Queue(queue) => Vec::from_iter(queue.partitions.iter().map(|one| Partition {
            members: one.members,
            ..at(&one.topic, one.partition, one.start, one.lag, one.end)
        })),
    }
}

fn add_lags(partitions: &mut [Partition], sample: &GroupsSample, snapshot: &Snapshot) {
    for partition in partitions {
        partition.lag = partition.unread().map_or(Lag::UNKNOWN, |it| sample.lag(snapshot, &it));
    }
}

/// The partitions whose next record is worth a fetch: first those without an estimate, then the oldest.
fn uncertain(partitions: &[Partition]) -> Vec<Unread<'_>> {
    let is_uncertain = |it: &&Partition| it.lag.precision != Precision::Exact && !it.lag.is_fresh();
    let mut uncertain: Vec<_> = partitions.iter().filter(is_uncertain).collect();
    uncertain.sort_by_key(|it| Reverse((it.lag.precision, it.lag)));
    uncertain.into_iter().filter_map(Partition::unread).collect()
}

impl GroupAnswer {
    /// The partitions of the topics that the group still reads.
    pub(super) fn read_partitions(&self) -> Vec<&Partition> {
        let (group, places) = (&self.description, self.partitions.iter().map(|it| &it.place));
        let left = unread_topics(&group.state, &group.members, places);
        let is_queue = matches!(group.progress, Progress::Queue(_));
        self.partitions
            .iter()
            .filter(|it| is_queue || !left.contains(it.place.0.as_str()))
            .collect()
    }
}

impl Partition {
    fn unread(&self) -> Option<Unread<'_>> {
        Unread::new(&self.place, self.position, self.log_start, self.end)
    }
}

/// The lag in all of these partitions that have an offset.
pub(super) fn total<'a>(partitions: impl IntoIterator<Item = &'a Partition>) -> Lag {
    let started = partitions.into_iter().filter(|it| it.position.offset.is_some());
    Lag::total(started.map(|it| it.lag))
}
