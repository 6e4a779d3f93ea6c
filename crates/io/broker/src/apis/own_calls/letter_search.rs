//! Finds the dead-letter topics that have copies of a topic's records, for the status of an erasure.
//!
//! The settings of groups don't tell: a group may have been deleted, or have another dead-letter topic now. So the brokers read
//! the letters, whose headers name their topic. Each replica in the ISR reads, so that a change of leader leaves no partition out.
//!
//! The owner of a dead-letter topic must not be able to test which keys another team has erased. So a letter counts whatever its
//! key is, and such a client gets no comparison of the two topics' requests.

use std::collections::HashMap;
use std::ops::ControlFlow;
use std::time::Duration;

use access::{Operation, Resource};
use metadata::proto::{Erasure, ErasureDescription, ErasurePlace, ErasureState};
use metadata::{LETTERS_PLACE, MetadataImage, TopicImage};
use parking_lot::Mutex;
use records::Record;
use replicas::Partition;
use tokio::time::Instant;
use types::{LeaderEpoch, Offset, PartitionIndex, TopicIdPartition};

use super::record_scan::{Visitor, scan};
use crate::apis::access::RequestAccess;
use crate::apis::controller_call::ApiError;
use crate::context::BrokerContext;

const ENABLE_KEY: &str = "errors.deadletterqueue.group.enable";
const DEFAULT_PREFIX: &str = "dlq.";
/// A status answers after this time, and the next one goes on.
const SEARCH_TIME: Duration = Duration::from_secs(2);
/// Beyond this number, all searches begin again. They take about 10 MB.
const POSITIONS_MAX: usize = 100_000;

/// The offsets below which the partitions have no letter of a topic.
#[derive(Debug, Default)]
pub(crate) struct LetterSearches(Mutex<HashMap<Search, Position>>);

#[derive(Debug, PartialEq, Eq, Hash)]
struct Search {
    /// The oldest request of the erased topic, which stands for its name.
    request_id: u64,
    letters: TopicIdPartition,
}

#[derive(Debug, Clone, Copy)]
struct Position {
    /// An unclean election can give the offsets to other records.
    epoch: LeaderEpoch,
    next: Offset,
}

/// Stops at a letter with the key of a record of this topic.
struct CopyOf(String);

impl Visitor for CopyOf {
    fn visit(&mut self, record: Record) -> ControlFlow<()> {
        let mut sources = record.headers.iter().filter(|it| it.key == wire::dead_letter::TOPIC);
        match record.key.is_some() && sources.any(|it| it.value.is_some_and(|value| value == self.0)) {
            true => ControlFlow::Break(()),
            false => ControlFlow::Continue(()),
        }
    }
}

/// Ordered by urgency.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Finding {
    NoLetter,
    Unfinished,
    Unreadable(String),
    Letter,
}

/// The requests of one topic, as one client may see them.
pub(super) struct ErasedTopic<'a> {
    pub(super) broker: &'a BrokerContext,
    pub(super) access: &'a RequestAccess<'a>,
    pub(super) image: &'a MetadataImage,
    pub(super) name: &'a str,
}

impl ErasedTopic<'_> {
    /// The dead-letter topics that may still have the records.
    pub(super) async fn letter_places(&self) -> Vec<ErasurePlace> {
        let (deadline, mut places) = (Instant::now() + SEARCH_TIME, Vec::new());
        for topic in self.letter_topics().filter(|it| !self.is_requested(it.name.as_str())) {
            let name = self.shown(topic.name.as_str());
            places.push(match self.search_topic(topic, deadline).await {
                Finding::NoLetter => continue,
                Finding::Unfinished => place(ErasureState::Pending, format!("searching {name}")),
                Finding::Unreadable(why) if self.is_visible(topic.name.as_str()) => {
                    place(ErasureState::Unchecked, format!("{name} can't be read: {why}"))
                }
                // The reason may have a path with the topic's name.
                Finding::Unreadable(_) => place(ErasureState::Unchecked, format!("{name} can't be read")),
                Finding::Letter => {
                    let detail = format!("{name} has copies of this topic's records: erase the keys there");
                    place(ErasureState::Unchecked, detail)
                }
            });
        }
        for kept in self.image.kept_topics().filter(|it| !it.is_undeleted) {
            let has_setting = kept.configs.iter().any(|config| config.key == ENABLE_KEY);
            if self.may_have_letters(&kept.name, has_setting) && !self.is_requested(&kept.name) {
                let detail = format!("{} is deleted, but kept for an undelete", self.shown(&kept.name));
                places.push(ErasurePlace {
                    until_ms: Some(kept.deadline_ms),
                    ..place(ErasureState::Expiring, detail)
                });
            }
        }
        places
    }

    /// Adds the dead-letter topics in which the keys were erased later. Their status is part of this topic's.
    pub(super) fn add_follow_ups(&self, description: &mut ErasureDescription) {
        let erasures = self.image.erasures();
        let mut later = HashMap::new();
        for request in erasures.requests_for(self.name) {
            let others = request.keys().flat_map(|digest| erasures.with_key(digest));
            later.extend(others.filter(|it| it.id > request.id).map(|it| (it.id, it)));
        }
        for request in later.values() {
            let topic = self.image.topic(&request.topic);
            let has_setting = topic.is_some_and(|it| self.has_setting(it));
            if !self.may_have_letters(&request.topic, has_setting) || !self.may_compare(&request.topic) {
                continue;
            }
            if self.is_visible(&request.topic) {
                description.letter_topics.push(request.topic.clone());
            } else {
                description.has_hidden_letters |= request.settled_ms == 0;
            }
        }
    }

    fn letter_topics(&self) -> impl Iterator<Item = &TopicImage> {
        let topics = self.image.topics().map(|topic| &**topic);
        topics.filter(|topic| self.may_have_letters(topic.name.as_str(), self.has_setting(topic)))
    }

    fn has_setting(&self, topic: &TopicImage) -> bool {
        self.image.topic_config(&topic.name).contains_key(ENABLE_KEY)
    }

    /// A topic that takes no letters now may have earlier ones.
    fn may_have_letters(&self, topic: &str, has_setting: bool) -> bool {
        topic != self.name && (has_setting || topic.starts_with(DEFAULT_PREFIX))
    }

    /// Whether `topic` has later requests for all keys.
    fn is_requested(&self, topic: &str) -> bool {
        let erasures = self.image.erasures();
        let is_repeated = |request: &Erasure| {
            let has_later = |digest| {
                erasures
                    .with_key(digest)
                    .any(|it| it.topic == topic && it.id > request.id)
            };
            request.keys().all(has_later)
        };
        self.may_compare(topic) && erasures.requests_for(self.name).all(is_repeated)
    }

    fn may_compare(&self, topic: &str) -> bool {
        let may_erase = |topic| self.access.may_see(Operation::Delete, Resource::topic(topic));
        may_erase(self.name) || !may_erase(topic)
    }

    fn is_visible(&self, topic: &str) -> bool {
        self.access.may_see(Operation::Describe, Resource::topic(topic))
    }

    fn shown<'a>(&self, topic: &'a str) -> &'a str {
        match self.is_visible(topic) {
            true => topic,
            false => "a topic that you may not describe",
        }
    }

    async fn search_topic(&self, topic: &TopicImage, deadline: Instant) -> Finding {
        let (me, mut worst) = (self.broker.shared.local, Finding::NoLetter);
        for (index, registration) in (0..).zip(&topic.partitions) {
            let found = match registration.leader {
                None => Finding::Unreadable("a partition has no leader".to_owned()),
                Some(_) if !registration.isr.contains(&me) => continue,
                Some(leader) => {
                    let id = TopicIdPartition {
                        topic_id: topic.id,
                        partition: PartitionIndex(index),
                    };
                    let searched = match self.broker.replicas.partition(id) {
                        Some(partition) => self.search(&partition, deadline).await.map_err(|it| it.message),
                        None => Err("its leader hasn't opened a log".to_owned()),
                    };
                    match searched {
                        Ok(found) => found,
                        Err(why) if leader == me => Finding::Unreadable(why),
                        Err(_) => continue,
                    }
                }
            };
            worst = worst.max(found);
            if worst == Finding::Letter {
                break;
            }
        }
        worst
    }

    async fn search(&self, partition: &Partition, deadline: Instant) -> Result<Finding, ApiError> {
        let (positions, epoch) = (&self.broker.apis.letter_searches.0, partition.read_view().leader_epoch);
        let oldest = self.image.erasures().requests_for(self.name).next();
        let search = Search {
            request_id: oldest.map_or(0, |request| request.id),
            letters: partition.id(),
        };
        let known = positions.lock().get(&search).copied().filter(|it| it.epoch == epoch);
        let (from, visitor) = (known.map_or(Offset(0), |it| it.next), CopyOf(self.name.to_owned()));
        let scan = scan(self.broker, partition, from, deadline, visitor).await?;
        let mut positions = positions.lock();
        if positions.len() >= POSITIONS_MAX {
            positions.clear();
        }
        positions.insert(search, Position { epoch, next: scan.next });
        Ok(match scan.is_stopped {
            true => Finding::Letter,
            false if scan.next < scan.end => Finding::Unfinished,
            false => Finding::NoLetter,
        })
    }
}

fn place(state: ErasureState, detail: String) -> ErasurePlace {
    ErasurePlace {
        name: LETTERS_PLACE.to_owned(),
        state: state.into(),
        detail,
        until_ms: None,
    }
}
