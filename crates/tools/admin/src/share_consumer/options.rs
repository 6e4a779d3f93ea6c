//! The settings of a share consumer.

use std::time::Duration;

use crate::connection::CLIENT_ID;

/// How strictly a leader keeps [`ShareOptions::max_records`] (KIP-1206).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AcquireMode {
    /// The leader hands out whole batches, so it may exceed the limit.
    BatchOptimized = 0,
    /// The leader never exceeds the limit.
    RecordLimit = 1,
}

/// What a share consumer reads, and how much at a time.
#[derive(Debug, Clone)]
pub struct ShareOptions {
    /// The share group.
    pub group: String,
    /// The topics to subscribe to.
    pub topics: Vec<String>,
    /// Whether the member asks for missing topics to be created (`allow.auto.create.topics`).
    pub creates_topics: bool,
    /// The member's `client.id`.
    pub client_id: String,
    /// The member's `client.rack`.
    pub rack: Option<String>,
    /// How strictly `max_records` is kept.
    pub mode: AcquireMode,
    /// The number of records to acquire with one request to one leader.
    pub max_records: i32,
    /// The size of one response.
    pub max_bytes: i32,
    /// How long a leader may wait for records. A partition that moves to this leader meanwhile waits as long.
    pub max_wait: Duration,
}

impl ShareOptions {
    /// The defaults of Kafka's Java client, with half its wait, and without creating topics.
    pub fn new(group: &str, topics: Vec<String>) -> Self {
        Self {
            group: group.to_owned(),
            topics,
            creates_topics: false,
            client_id: CLIENT_ID.to_owned(),
            rack: None,
            mode: AcquireMode::BatchOptimized,
            max_records: 500,
            max_bytes: 50 * 1024 * 1024,
            max_wait: Duration::from_millis(250),
        }
    }
}
