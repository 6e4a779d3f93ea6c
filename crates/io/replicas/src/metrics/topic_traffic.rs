//! Counters for each topic: Kafka's `BrokerTopicMetrics`.

use std::collections::HashMap;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Weak};

use parking_lot::RwLock;
use types::{ErrorCode, TopicId};

/// The clients' traffic of one topic on this broker. A request counts once for each of its partitions, as in Kafka.
#[derive(Debug, Default)]
pub struct TopicTraffic {
    /// Bytes appended by producers.
    pub bytes_in: AtomicU64,
    /// The number of records that producers have appended.
    pub records_in: AtomicU64,
    /// Bytes read by consumers.
    pub bytes_out: AtomicU64,
    /// The number of Produce requests, counted once for each partition.
    pub produces: AtomicU64,
    /// Produce requests whose batch was refused.
    pub failed_produces: AtomicU64,
    /// The number of Fetch requests, counted once for each partition.
    pub fetches: AtomicU64,
    /// Fetch requests whose read failed.
    pub failed_fetches: AtomicU64,
}

impl TopicTraffic {
    /// Counts one partition of a Produce request.
    pub fn on_produce(&self, error: ErrorCode) {
        add(&self.produces, 1);
        add(&self.failed_produces, u64::from(is_failure(error)));
    }

    /// Counts a batch that a producer has appended.
    pub fn on_append(&self, bytes: usize, records: u32) {
        add(&self.bytes_in, bytes as u64);
        add(&self.records_in, u64::from(records));
    }

    /// Counts the partitions of a Fetch request, each given with its error and the bytes of its records.
    pub fn on_fetch(&self, answers: impl Iterator<Item = (ErrorCode, usize)>) {
        let (mut fetches, mut failed, mut bytes) = (0, 0, 0);
        for (error, records_bytes) in answers {
            fetches += 1;
            failed += u64::from(is_failure(error));
            bytes += records_bytes as u64;
        }
        add(&self.fetches, fetches);
        add(&self.failed_fetches, failed);
        add(&self.bytes_out, bytes);
    }
}

fn add(counter: &AtomicU64, amount: u64) {
    if amount > 0 {
        counter.fetch_add(amount, Relaxed);
    }
}

/// Whether an error counts as a failed request. Errors that only redirect the client to another leader or offset aren't
/// failures.
fn is_failure(error: ErrorCode) -> bool {
    !matches!(
        error,
        ErrorCode::None
            | ErrorCode::NotLeaderOrFollower
            | ErrorCode::UnknownTopicOrPartition
            | ErrorCode::FencedLeaderEpoch
            | ErrorCode::UnknownLeaderEpoch
            | ErrorCode::OffsetNotAvailable
            | ErrorCode::OffsetOutOfRange
    )
}

/// The counters of each topic, by topic id. The topic's replicas own the counters, which are dropped with the last
/// replica.
#[derive(Debug, Default)]
pub struct TrafficByTopic(RwLock<HashMap<TopicId, Weak<TopicTraffic>>>);

impl TrafficByTopic {
    /// The topic's counters, or `None` if it has no replica on this broker.
    pub fn get(&self, topic: TopicId) -> Option<Arc<TopicTraffic>> {
        self.0.read().get(&topic)?.upgrade()
    }

    /// The bytes that producers have appended to the topics that still have a replica here.
    pub fn bytes_in(&self) -> u64 {
        let topics = self.0.read();
        topics
            .values()
            .filter_map(Weak::upgrade)
            .map(|traffic| traffic.bytes_in.load(Relaxed))
            .sum()
    }

    pub(crate) fn get_or_create(&self, topic: TopicId) -> Arc<TopicTraffic> {
        let mut topics = self.0.write();
        if let Some(traffic) = topics.get(&topic).and_then(Weak::upgrade) {
            return traffic;
        }
        // When the map is at capacity, the entries of deleted topics are removed first, so that the map grows only if
        // it must.
        if topics.len() == topics.capacity() {
            topics.retain(|_, traffic| traffic.strong_count() > 0);
        }
        let traffic = Arc::default();
        topics.insert(topic, Arc::downgrade(&traffic));
        traffic
    }
}
