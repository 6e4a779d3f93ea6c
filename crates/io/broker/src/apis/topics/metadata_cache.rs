//! Keeps the encoded topics of Metadata responses for all topics. A request encodes only the topics that have changed.
//!
//! The cache holds no permission: each request selects the topics that its client may see.

use std::collections::{BTreeSet, HashMap, VecDeque};
use std::sync::{Arc, Weak};

use bytes::Bytes;
use metadata::{BrokerRegistration, TopicImage};
use parking_lot::Mutex;
use types::{BrokerId, TopicId};

/// The number of formats that are kept, the most recently used ones. Each takes about 42 bytes for a partition with
/// three replicas.
const FORMATS_MAX: usize = 4;

/// What a request decides about the bytes of a topic.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Format {
    pub(super) listener: String,
    pub(super) version: i16,
    pub(super) with_operations: bool,
}

/// What the brokers decide about the bytes of a topic: which leaders are named, and which replicas are offline.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct BrokerStates {
    pub(super) registered: Vec<Arc<BrokerRegistration>>,
    pub(super) lost: BTreeSet<BrokerId>,
    pub(super) departed: BTreeSet<BrokerId>,
}

/// The encoded topics of one broker.
#[derive(Debug, Default)]
pub(crate) struct MetadataCache(Mutex<Formats>);

#[derive(Debug, Default)]
struct Formats {
    brokers: BrokerStates,
    /// The most recently used format is the first.
    recent: VecDeque<(Format, Arc<EncodedTopics>)>,
}

impl MetadataCache {
    /// The topics that are encoded for this format and these brokers. A change of a broker empties the cache. A new
    /// format leaves the others `kept_bytes_max`.
    pub(super) fn topics(&self, format: Format, brokers: BrokerStates, kept_bytes_max: usize) -> Arc<EncodedTopics> {
        let mut formats = self.0.lock();
        if formats.brokers != brokers {
            formats.recent.clear();
        }
        formats.brokers = brokers;
        let at = formats.recent.iter().position(|(known, _)| *known == format);
        if at.is_none() {
            let mut kept_bytes = 0;
            formats.recent.retain(|(_, topics)| {
                kept_bytes += topics.0.lock().values().map(|it| it.bytes.len()).sum::<usize>();
                kept_bytes <= kept_bytes_max
            });
        }
        let topics = at
            .and_then(|at| formats.recent.remove(at))
            .map(|(_, topics)| topics)
            .unwrap_or_default();
        formats.recent.push_front((format, Arc::clone(&topics)));
        formats.recent.truncate(FORMATS_MAX);
        drop(formats);
        topics.0.lock().retain(|_, encoded| encoded.topic.strong_count() > 0);
        topics
    }
}

/// The encoded topics of one format.
#[derive(Debug, Default)]
pub(super) struct EncodedTopics(Mutex<HashMap<TopicId, Encoded>>);

#[derive(Debug)]
struct Encoded {
    /// A topic that changes gets a new address while a weak pointer to it exists.
    topic: Weak<TopicImage>,
    /// The authorized operations of the client for which it was encoded.
    operations: i32,
    bytes: Bytes,
}

impl EncodedTopics {
    pub(super) fn get(&self, topic: &Arc<TopicImage>, operations: i32) -> Option<Bytes> {
        let topics = self.0.lock();
        let encoded = topics.get(&topic.id)?;
        let is_same = encoded.topic.as_ptr() == Arc::as_ptr(topic) && encoded.operations == operations;
        is_same.then(|| encoded.bytes.clone())
    }

    pub(super) fn insert(&self, topic: &Arc<TopicImage>, operations: i32, bytes: Bytes) {
        let encoded = Encoded {
            topic: Arc::downgrade(topic),
            operations,
            bytes,
        };
        self.0.lock().insert(topic.id, encoded);
    }
}
