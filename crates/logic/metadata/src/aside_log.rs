//! A log that a broker has set aside, and what its reason means.

use serde::Serialize;

use crate::proto::{Finding, FindingKind};

/// The reason for setting aside the logs of a topic that a running broker has served. A rescue recognises them by it.
pub const TOPIC_REPLACED: &str = "its topic was replaced in a rescue, or left the metadata without a known deletion";

/// How the reason begins for setting aside records that a follower had and its leader lacked. Such a log may be only the
/// end of a replica, so a rescue prefers the others.
pub const LEADER_LACKED: &str = "the leader lacked committed records";

/// The reason for setting aside a log that the broker deletes by itself, once the remaining replicas have read theirs.
pub const MOVE_UNCHECKED: &str =
    "its replica has moved, and it is deleted once the other replicas have checked their copies";

/// A log that a broker has set aside.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct AsideLog {
    /// The topic's name.
    pub topic: String,
    /// `None` if the log's `partition.metadata` was missing or invalid.
    pub topic_id: Option<String>,
    /// The partition's number.
    pub partition: i32,
    /// The broker that holds the log.
    pub broker: i32,
    /// The log's directory.
    pub path: String,
    /// The log's size.
    pub size_bytes: u64,
    /// Why the broker has set the log aside.
    pub reason: String,
}

impl AsideLog {
    /// `None` for a finding of another kind.
    pub fn of(broker: i32, finding: &Finding) -> Option<Self> {
        (finding.kind() == FindingKind::LogSetAside).then(|| Self {
            topic: finding.topic.clone(),
            topic_id: Some(finding.topic_id.clone()).filter(|id| !id.is_empty()),
            partition: finding.partition,
            broker,
            path: finding.path.clone(),
            size_bytes: finding.size_bytes,
            reason: finding.reason.clone(),
        })
    }

    /// Whether the log only waits for the remaining replicas to check their copies.
    pub fn is_pending(&self) -> bool {
        self.reason.starts_with(MOVE_UNCHECKED)
    }

    /// The topic id as `--id` takes it.
    pub fn id_text(&self) -> &str {
        self.topic_id.as_deref().unwrap_or("unknown")
    }
}
