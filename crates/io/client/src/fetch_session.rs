//! The client's side of a fetch session (KIP-227). After the first request, only changed partitions are named.

use std::collections::{BTreeMap, BTreeSet};

use types::{FetchPosition, Uuid};
use wire::messages::fetch_request::{FetchTopic, ForgottenTopic};
use wire::messages::fetch_response::PartitionData;
use wire::messages::{FetchRequest, FetchResponse, TopicName};

use crate::{FETCH_WITH_NAMES, fetch_partition};

/// A partition of the source. The topic id is nil if the source has none.
#[derive(Debug, Clone)]
pub struct FetchTarget {
    /// The topic's name.
    pub topic: TopicName,
    /// The topic's id.
    pub topic_id: Uuid,
    /// The partition's index.
    pub partition: i32,
}

/// A fetch session. A partition is known by its index in the list of targets.
#[derive(Debug, Default)]
pub struct FetchSession {
    id: i32,
    /// The epoch of the next request. With 0 it names all partitions, and replaces the session `id`.
    epoch: i32,
    targets: Vec<FetchTarget>,
    by_id: BTreeMap<(Uuid, i32), usize>,
    by_name: BTreeMap<(TopicName, i32), usize>,
    has_ids: bool,
    wanted: BTreeMap<usize, FetchPosition>,
    /// The partitions whose position the source doesn't know yet.
    changed: BTreeSet<usize>,
    /// A full request begins here, after the last partition that got records. So none starves without a session.
    first: usize,
}

impl FetchSession {
    /// Replaces the partitions. None of them is wanted yet.
    pub fn set_targets(&mut self, targets: Vec<FetchTarget>) {
        let indexed = targets.iter().enumerate();
        *self = Self {
            id: self.id,
            by_id: indexed
                .clone()
                .map(|(at, target)| ((target.topic_id, target.partition), at))
                .collect(),
            by_name: indexed
                .map(|(at, target)| ((target.topic.clone(), target.partition), at))
                .collect(),
            has_ids: targets.iter().all(|target| !target.topic_id.is_nil()),
            targets,
            ..Self::default()
        };
    }

    /// Makes the source answer for every partition again.
    pub fn start_over(&mut self) {
        self.epoch = 0;
    }

    /// Sets where a partition is fetched, or that it isn't.
    pub fn want(&mut self, at: usize, position: Option<FetchPosition>) {
        let before = match position {
            Some(position) => self.wanted.insert(at, position),
            None => self.wanted.remove(&at),
        };
        // A source that hasn't heard of a partition's removal wouldn't repeat its offsets.
        if before != position && !self.changed.insert(at) && before.is_none() {
            self.start_over();
        }
    }

    /// The partitions that the requests cover.
    pub fn covered(&self) -> impl Iterator<Item = usize> {
        self.wanted.keys().copied()
    }

    /// The newest version of Fetch that can identify all topics.
    pub fn version_max(&self) -> i16 {
        if self.has_ids { i16::MAX } else { FETCH_WITH_NAMES }
    }

    /// The next request, without its wait time. `None` if no partition is wanted.
    pub fn request(&mut self, max_bytes: i32) -> Option<FetchRequest> {
        if self.wanted.is_empty() {
            return None;
        }
        let mut named: Vec<usize> = std::mem::take(&mut self.changed).into_iter().collect();
        if self.epoch == 0 {
            named = self
                .wanted
                .range(self.first..)
                .chain(self.wanted.range(..self.first))
                .map(|(at, _)| *at)
                .collect();
        }
        let mut request = FetchRequest::default()
            .with_session_id(self.id)
            .with_session_epoch(self.epoch);
        for (at, target) in named.into_iter().filter_map(|at| Some((at, self.targets.get(at)?))) {
            let (name, id) = (target.topic.clone(), target.topic_id);
            let Some(position) = self.wanted.get(&at) else {
                let forgotten = ForgottenTopic::default().with_topic(name).with_topic_id(id);
                request
                    .forgotten_topics_data
                    .push(forgotten.with_partitions(vec![target.partition]));
                continue;
            };
            let partition = fetch_partition(target.partition, position.offset.0, max_bytes)
                .with_current_leader_epoch(position.source_epoch.0)
                .with_last_fetched_epoch(position.last_epoch.map_or(-1, |epoch| epoch.0));
            match request.topics.last_mut() {
                Some(last) if last.topic == name => last.partitions.push(partition),
                Some(_) | None => request.topics.push(
                    FetchTopic::default()
                        .with_topic(name)
                        .with_topic_id(id)
                        .with_partitions(vec![partition]),
                ),
            }
        }
        Some(request.with_min_bytes(1).with_max_bytes(max_bytes))
    }

    /// The answers for the wanted partitions, with the positions that were asked for.
    pub fn on_response(&mut self, response: FetchResponse) -> BTreeMap<usize, (FetchPosition, PartitionData)> {
        let goes_on = response.session_id != 0 && (self.epoch == 0 || response.session_id == self.id);
        self.id = response.session_id;
        self.epoch = if goes_on {
            self.epoch.checked_add(1).unwrap_or(1)
        } else {
            0
        };
        let mut answers = BTreeMap::new();
        for topic in response.responses {
            for data in topic.partitions {
                let at = if topic.topic_id.is_nil() {
                    self.by_name.get(&(topic.topic.clone(), data.partition_index))
                } else {
                    self.by_id.get(&(topic.topic_id, data.partition_index))
                };
                let Some((at, position)) = at.and_then(|at| self.wanted.get_key_value(at)) else {
                    continue;
                };
                if data.records.as_ref().is_some_and(|records| !records.is_empty()) {
                    self.first = at + 1;
                }
                answers.insert(*at, (*position, data));
            }
        }
        answers
    }
}
