//! The outcomes of transactions whose markers couldn't reach a log, because its topic was deleted or set aside.
//!
//! A log that is out of service gets no further batch. So each producer has at most one open transaction in it, and the
//! topic's id and the producer identify that transaction. This also holds for clients that keep their epoch (KIP-98).

use imbl::{OrdMap, Vector};
use types::{ProducerIdAndEpoch, TopicId};

use super::MetadataImage;
use crate::proto::{MetadataRecord, StoredOutcome};
use crate::record::{ReplayError, uuid_bytes, uuid_from};

/// The image keeps this many, because it can't know how long a log stays aside. They take about 2 MB.
const OUTCOMES_MAX: usize = 20_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Key {
    topic: TopicId,
    producer_id: i64,
    producer_epoch: i32,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Outcomes {
    committed: OrdMap<Key, bool>,
    oldest_first: Vector<Key>,
}

impl Key {
    fn of(record: &StoredOutcome) -> Result<Self, ReplayError> {
        Ok(Self {
            topic: TopicId(uuid_from(&record.topic_id)?),
            producer_id: record.producer_id,
            producer_epoch: record.producer_epoch,
        })
    }
}

impl Outcomes {
    /// The first outcome stays. A later transaction can name the topic only through outdated metadata.
    pub(super) fn add(&mut self, record: &StoredOutcome) -> Result<(), ReplayError> {
        let key = Key::of(record)?;
        if !self.committed.contains_key(&key) {
            self.committed.insert(key, record.committed);
            self.oldest_first.push_back(key);
        }
        if self.oldest_first.len() > OUTCOMES_MAX
            && let Some(oldest) = self.oldest_first.pop_front()
        {
            self.committed.remove(&oldest);
        }
        Ok(())
    }

    pub(super) fn to_records(&self) -> impl Iterator<Item = MetadataRecord> + '_ {
        self.oldest_first.iter().map(|key| {
            MetadataRecord::from(StoredOutcome {
                topic_id: uuid_bytes(key.topic.0),
                producer_id: key.producer_id,
                producer_epoch: key.producer_epoch,
                committed: self.committed.get(key) == Some(&true),
            })
        })
    }
}

impl MetadataImage {
    /// Whether the producer's open transaction in a log of this former topic is committed. `None` if that isn't stored.
    #[must_use]
    pub fn stored_outcome(&self, topic: TopicId, producer: ProducerIdAndEpoch) -> Option<bool> {
        let at = |raise: i32| {
            let key = Key {
                topic,
                producer_id: producer.id.0,
                producer_epoch: i32::from(producer.epoch.0) + raise,
            };
            self.history.outcomes.committed.get(&key).copied()
        };
        // An abort that fences the producer has the next epoch.
        at(0).or_else(|| at(1).filter(|committed| !committed))
    }

    /// A cheap comparison. It may return false although no outcome differs.
    #[must_use]
    pub fn has_same_outcomes(&self, other: &Self) -> bool {
        self.history
            .outcomes
            .committed
            .ptr_eq(&other.history.outcomes.committed)
    }
}
