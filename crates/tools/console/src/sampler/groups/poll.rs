//! One poll: the list of groups, their positions, the next unread records that matter most, and the diagnoses.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use admin::brokers::Brokers;
use admin::connection::Connection;
use admin::groups::{
    GroupPositions, ListedGroup, Patience, SHARE, Subject, SubjectPartition, diagnose, groups_of_broker, positions_at,
    unread_topics,
};
use anyhow::Result;
use futures::future::join_all;
use tokio::time::{Instant, sleep};

use super::history::{GAP_MS, History};
use super::lag::{Lag, Precision};
use super::next_records::{FETCH_TIME, Unread};
use super::sample::{Group, GroupsSample, Shared};
use super::standing::Standing;
use super::trend::{Pace, Reading};
use crate::problem::Problem;
use crate::sampler::{Snapshot, Stage, now_ms};

/// A frozen broker holds the groups of the others back for this long.
const TIMEOUT: Duration = Duration::from_secs(4);
/// A poll counts as at least this much work, which gives a pause of one second.
const WORK_MIN: Duration = Duration::from_millis(50);
/// A failure is shown after this time. Coordinators refuse requests for a moment when they move.
const PATIENCE: Duration = Duration::from_secs(3);
/// This many of the worst groups get exact ages, even if no page shows them.
const WORST: usize = 3;

/// Samples the groups while there is a visitor.
pub(in crate::sampler) async fn run(mut stage: Stage) {
    let mut poller = Poller::default();
    loop {
        let snapshot = stage.next().await;
        let started = Instant::now();
        poller.poll(&stage, snapshot).await;
        // The wait for a frozen broker says nothing about the load.
        let elapsed = started.elapsed();
        let without_wait = poller.failing_since.and(elapsed.checked_sub(TIMEOUT));
        stage.worked(without_wait.unwrap_or(elapsed).max(WORK_MIN));
    }
}

#[derive(Default)]
struct Poller {
    coordinators: BTreeMap<i32, Coordinator>,
    memories: HashMap<String, Memory>,
    shared: Arc<Shared>,
    last: Arc<GroupsSample>,
    failing_since: Option<Instant>,
}

/// One broker, and what it has answered in this poll. Each has its own connection, so that all are asked at once.
#[derive(Default)]
struct Coordinator {
    brokers: Option<Brokers>,
    listed: Vec<ListedGroup>,
    positions: BTreeMap<String, GroupPositions>,
    problem: Option<Problem>,
}

/// What is kept of a group between polls.
#[derive(Default)]
struct Memory {
    pace: Pace,
    standing: Standing,
    history: Arc<History>,
    seen_ms: i64,
}

impl Poller {
    async fn poll(&mut self, stage: &Stage, snapshot: Arc<Snapshot>) {
        let (started, is_first) = (Instant::now(), snapshot.groups.is_none());
        if is_first {
            self.last = Arc::default();
            // A broker closes idle connections.
            self.coordinators.clear();
        }
        let mut known = std::mem::take(&mut self.coordinators);
        let mut lists = Vec::new();
        for broker in snapshot.brokers() {
            let connection = stage.connection().redirected(broker.address(), TIMEOUT);
            lists.push(known.remove(&broker.id).unwrap_or_default().list(broker.id, connection));
        }
        self.coordinators = join_all(lists).await.into_iter().collect();
        if is_first {
            self.publish(stage, self.listed_groups());
        }
        let mut descriptions = Vec::new();
        for (id, coordinator) in &mut self.coordinators {
            descriptions.push(coordinator.describe(*id));
        }
        join_all(descriptions).await;
        if let Some(snapshot) = with_offsets(stage).await {
            self.shared.expire(now_ms());
            // Many groups make polls rare, so each poll may fetch more.
            let time = FETCH_TIME.max(started.elapsed() / 2);
            self.fetch_next_records(&snapshot, time).await;
            let (mut groups, subjects) = self.described_groups(&snapshot, now_ms());
            self.add_diagnoses(&snapshot, subjects, &mut groups).await;
            self.publish(stage, groups);
        }
    }

    fn publish(&mut self, stage: &Stage, mut groups: Vec<Group>) {
        let problem = self.coordinators.values().find_map(|it| it.problem.clone());
        if problem.is_some() {
            let present: HashSet<&str> = groups.iter().map(|group| group.listed.group.as_str()).collect();
            let is_missing = |group: &&Group| !present.contains(group.listed.group.as_str());
            let missing: Vec<Group> = self.last.all.iter().filter(is_missing).cloned().collect();
            groups.extend(missing);
        }
        self.failing_since = problem
            .as_ref()
            .map(|_| self.failing_since.unwrap_or_else(Instant::now));
        match problem {
            Some(problem) if groups.is_empty() => stage.publish_groups(Err(problem)),
            problem => {
                let is_lasting = self.failing_since.is_some_and(|since| since.elapsed() >= PATIENCE);
                let problem = problem.filter(|_| is_lasting);
                self.last = Arc::new(GroupsSample::of(groups).sharing(&self.shared, problem));
                stage.publish_groups(Ok(Arc::clone(&self.last)));
            }
        }
    }

    fn listed_groups(&self) -> Vec<Group> {
        let listed = self.coordinators.values().flat_map(|it| &it.listed);
        let groups = listed.map(|listed| Group {
            listed: listed.clone(),
            ..Group::default()
        });
        groups.collect()
    }

    async fn fetch_next_records(&mut self, snapshot: &Snapshot, time: Duration) {
        let (mut groups, mut connected) = (Vec::new(), None);
        for coordinator in self.coordinators.values_mut() {
            groups.extend(&coordinator.positions);
            if coordinator.problem.is_none() {
                connected = connected.or(coordinator.brokers.as_mut());
            }
        }
        let wanted = wanted(&self.shared, snapshot, groups);
        if let Some(brokers) = connected {
            self.shared.next_records.fetch(brokers, snapshot, &wanted, time).await;
        }
    }

    async fn add_diagnoses(&mut self, snapshot: &Snapshot, subjects: Vec<Subject>, groups: &mut [Group]) {
        let (mut silent, mut connected) = (BTreeSet::new(), None);
        for (id, coordinator) in &mut self.coordinators {
            if coordinator.problem.is_some() {
                silent.insert(*id);
            } else {
                connected = connected.or(coordinator.brokers.as_mut());
            }
        }
        let Some(brokers) = connected else { return };
        // The connections may be older than the list of brokers.
        let is_current = brokers.ids().len() == snapshot.brokers().len()
            && snapshot
                .brokers()
                .iter()
                .all(|it| brokers.address(it.id) == Some(it.address()));
        if !is_current && brokers.refresh(Some(&[])).await.is_err() {
            silent.extend(brokers.ids());
        }
        let mut diagnoses = diagnose(brokers, silent, subjects, Patience::default()).await;
        for group in groups {
            if let Some(diagnosis) = diagnoses.remove(&group.listed.group) {
                group.trend = group.trend.explained_by(&diagnosis);
                group.diagnosis = Arc::new(diagnosis);
            }
        }
    }

    fn described_groups(&mut self, snapshot: &Snapshot, now_ms: i64) -> (Vec<Group>, Vec<Subject>) {
        let (mut groups, mut subjects) = (Vec::new(), Vec::new());
        for coordinator in self.coordinators.values_mut() {
            for listed in coordinator.listed.drain(..) {
                let Some(positions) = coordinator.positions.remove(&listed.group) else {
                    continue;
                };
                let memory = self.memories.entry(listed.group.clone()).or_default();
                let lag_of = |unread: &Unread<'_>| self.shared.next_records.lag(snapshot, unread, now_ms);
                let (topics, lag) = lags(snapshot, &listed, &positions, lag_of);
                if listed.kind != SHARE {
                    let mut subject = subject(snapshot, &listed, &positions, lag_of);
                    memory.standing.on_sample(&mut subject, now_ms);
                    subjects.push(subject);
                }
                let offsets = positions.partitions.values().filter_map(|position| position.offset);
                let reading = Reading {
                    at_ms: now_ms,
                    offsets: offsets.fold(0, i64::wrapping_add),
                    lag,
                };
                let trend = (lag != Lag::UNKNOWN).then(|| memory.pace.on_sample(reading, !listed.is_empty()));
                Arc::make_mut(&mut memory.history).push(now_ms, lag);
                memory.seen_ms = now_ms;
                groups.push(Group {
                    listed,
                    members: positions.members.as_ref().map(Vec::len),
                    lag: Some(lag),
                    topics,
                    trend: trend.unwrap_or_default(),
                    diagnosis: Arc::default(),
                    history: Arc::clone(&memory.history),
                });
            }
        }
        self.memories.retain(|_, memory| now_ms - memory.seen_ms <= GAP_MS);
        (groups, subjects)
    }
}

impl Coordinator {
    async fn list(mut self, id: i32, connection: Connection) -> (i32, Self) {
        self.positions.clear();
        (self.listed, self.problem) = match self.ask_for_list(id, &connection).await {
            Ok(listed) => (listed, None),
            Err(error) => (Vec::new(), Some(error.into())),
        };
        (id, self)
    }

    async fn ask_for_list(&mut self, id: i32, connection: &Connection) -> Result<Vec<ListedGroup>> {
        let mut brokers = match self.brokers.take() {
            Some(brokers) => brokers,
            None => Brokers::reach(connection).await?,
        };
        let listed = groups_of_broker(&mut brokers, id).await?;
        self.brokers = Some(brokers);
        Ok(listed)
    }

    async fn describe(&mut self, id: i32) {
        let Some(brokers) = &mut self.brokers else { return };
        match positions_at(brokers, id, &self.listed).await {
            Ok(positions) => self.positions = positions,
            Err(error) => self.problem = Some(error.into()),
        }
    }
}

/// The newest snapshot. At the start of a visit, its end offsets may come a moment after the groups.
async fn with_offsets(stage: &Stage) -> Option<Arc<Snapshot>> {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        let snapshot = stage.snapshot().filter(|snapshot| snapshot.has_offsets());
        if snapshot.is_some() || Instant::now() >= deadline {
            return snapshot;
        }
        sleep(Duration::from_millis(5)).await;
    }
}

/// What a group has to read in each partition that has an offset. `None` if the partition's end is unknown.
fn unread<'a>(snapshot: &Snapshot, group: &'a GroupPositions) -> impl Iterator<Item = (&'a str, Option<Unread<'a>>)> {
    let started = group
        .partitions
        .iter()
        .filter(|(_, position)| position.offset.is_some());
    let present = started.filter(|(place, _)| snapshot.partition(&place.0, place.1).is_some());
    present.map(|(place, position)| {
        let extent = snapshot.extent(&place.0, place.1);
        let unread = Unread::new(place, *position, extent.start_offset, extent.end_offset);
        (place.0.as_str(), unread)
    })
}

/// What the diagnosis needs of a group.
fn subject(
    snapshot: &Snapshot,
    listed: &ListedGroup,
    group: &GroupPositions,
    lag_of: impl Fn(&Unread<'_>) -> Lag,
) -> Subject {
    let partitions = group.partitions.iter().filter_map(|(place, position)| {
        let extent = snapshot.extent(&place.0, place.1);
        let unread = Unread::new(place, *position, extent.start_offset, extent.end_offset);
        let lag = unread.as_ref().map_or(Lag::UNKNOWN, &lag_of);
        let partition = SubjectPartition {
            leader: snapshot.partition(&place.0, place.1)?.leader,
            committed: position.offset,
            end: extent.end_offset,
            lag: lag.records,
            age_ms: lag.known_age_ms().and_then(|ms| i64::try_from(ms).ok()),
            standing_ms: None,
        };
        Some((place.clone(), partition))
    });
    let mut partitions = BTreeMap::from_iter(partitions);
    // A stopped group has no assignment that would name its partitions without a commit.
    if group.members.as_ref().is_some_and(Vec::is_empty) {
        let topics = BTreeSet::from_iter(group.partitions.keys().map(|place| &place.0));
        for topic in topics.into_iter().filter_map(|name| snapshot.topic(name)) {
            for one in &topic.partitions {
                let place = (topic.topic.clone(), one.partition);
                partitions.entry(place).or_insert_with(|| SubjectPartition {
                    leader: one.leader,
                    end: snapshot.extent(&topic.topic, one.partition).end_offset,
                    ..SubjectPartition::default()
                });
            }
        }
    }
    Subject {
        group: listed.group.clone(),
        state: listed.state.clone(),
        coordinator: listed.coordinator,
        members: group.members.clone(),
        partitions,
    }
}

/// The lag in each topic, and in all that the group still reads.
fn lags(
    snapshot: &Snapshot,
    listed: &ListedGroup,
    group: &GroupPositions,
    lag_of: impl Fn(&Unread<'_>) -> Lag,
) -> (Vec<(String, Lag)>, Lag) {
    let mut by_topic: BTreeMap<&str, Vec<Lag>> = BTreeMap::new();
    for (topic, _) in group.partitions.keys() {
        by_topic.entry(topic).or_default();
    }
    for (topic, unread) in unread(snapshot, group) {
        let lag = unread.as_ref().map_or(Lag::UNKNOWN, &lag_of);
        by_topic.entry(topic).or_default().push(lag);
    }
    let members = group.members.as_deref().filter(|_| listed.kind != SHARE);
    let left = unread_topics(&listed.state, members.unwrap_or_default(), group.partitions.keys());
    let read = by_topic.iter().filter(|(topic, _)| !left.contains(**topic));
    let total = Lag::total(read.flat_map(|(_, lags)| lags).copied());
    let topics = by_topic
        .into_iter()
        .map(|(topic, lags)| (topic.to_owned(), Lag::total(lags)));
    (topics.collect(), total)
}

/// The partitions whose next record is worth a fetch. Those of visible groups come first, then those of the worst.
fn wanted<'a>(shared: &Shared, snapshot: &Snapshot, groups: Vec<(&String, &'a GroupPositions)>) -> Vec<Unread<'a>> {
    let now_ms = now_ms();
    let mut ranked = Vec::new();
    for (name, group) in groups {
        let unread = unread(snapshot, group).filter_map(|(_, unread)| unread);
        let lags = unread.map(|unread| (shared.next_records.lag(snapshot, &unread, now_ms), unread));
        let mut behind: Vec<_> = lags.filter(|(lag, _)| lag.records > 0).collect();
        behind.sort_unstable_by_key(|(lag, _)| Reverse(*lag));
        if let Some((worst, _)) = behind.first() {
            ranked.push((*worst, shared.shown_ms.lock().contains_key(name), behind));
        }
    }
    ranked.sort_unstable_by_key(|(worst, ..)| Reverse(*worst));
    let (mut first, mut later) = (Vec::new(), Vec::new());
    for (rank, (_, is_shown, behind)) in ranked.into_iter().enumerate() {
        let is_watched = is_shown || rank < WORST;
        for (index, (lag, unread)) in behind.into_iter().enumerate() {
            match lag.precision {
                Precision::About if is_watched && index == 0 && !lag.is_fresh() => first.push(unread),
                Precision::AtLeast if is_watched => first.push(unread),
                // Without a fetch, the sort order of groups that were behind before the samples began is a guess.
                Precision::AtLeast => later.push(unread),
                Precision::About | Precision::Exact => {}
            }
        }
    }
    first.extend(later);
    first
}
