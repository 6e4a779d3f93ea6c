//! A log that a broker has set aside, and what its reason means.
//!
//! The reason is stored beside the log and sent to commands as a sentence. The three sentences here are therefore a
//! format, and must not be reworded. Only `AsideCause::parse` reads them.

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

/// The reasons that rules tell apart.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum AsideCause {
    TopicReplaced,
    LeaderLacked,
    MoveUnchecked,
    /// A whole log that waits for the operator.
    Other,
}

impl AsideCause {
    pub(crate) fn parse(reason: &str) -> Self {
        match reason {
            TOPIC_REPLACED => Self::TopicReplaced,
            _ if reason.starts_with(LEADER_LACKED) => Self::LeaderLacked,
            _ if reason.starts_with(MOVE_UNCHECKED) => Self::MoveUnchecked,
            _ => Self::Other,
        }
    }
}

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

    /// Whether an undelete or a rescue has replaced the log's topic, or the metadata has lost it.
    pub fn is_of_replaced_topic(&self) -> bool {
        self.reason == TOPIC_REPLACED
    }

    /// Whether the log only waits for the remaining replicas to check their copies.
    pub fn is_pending(&self) -> bool {
        AsideCause::parse(&self.reason) == AsideCause::MoveUnchecked
    }

    /// Whether the log's topic was deleted on purpose. Its directory keeps that name, whatever happens to the metadata.
    pub fn is_of_deleted_topic(&self) -> bool {
        self.path.ends_with("-kept-stray")
    }

    /// The topic id as `--id` takes it.
    pub fn id_text(&self) -> &str {
        self.topic_id.as_deref().unwrap_or("unknown")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Releases 0.1 and 0.2 stored no reasons.
    #[test]
    fn the_reasons_that_release_0_3_has_stored_keep_their_meaning() {
        let replaced = "its topic was replaced in a rescue, or left the metadata without a known deletion";
        assert_eq!(AsideCause::parse(replaced), AsideCause::TopicReplaced);
        let lacked = "the leader lacked committed records (broker 1, offsets 50 to 59)";
        assert_eq!(AsideCause::parse(lacked), AsideCause::LeaderLacked);
        // The commands of that release look for this beginning.
        assert_eq!(LEADER_LACKED, "the leader lacked committed records");
        for reason in [
            "the partition belongs to other brokers, but the log is newer than that assignment",
            "the topic has no such partition",
            "the topic of this name has another id",
            "the metadata has neither the topic nor its deletion",
            "the controllers lost metadata that the broker had seen",
            "its partition.metadata is missing or invalid",
            "it is an unfinished copy of a log that is missing",
            "a new log needed the name of its directory",
            "another log directory has a newer log of the partition",
            "the reason is unknown",
        ] {
            assert_eq!(AsideCause::parse(reason), AsideCause::Other, "{reason}");
        }
    }

    #[test]
    fn a_moved_log_is_pending_only_until_its_check_ends() {
        let stored = "its replica has moved, and it is deleted once the other replicas have checked their copies";
        assert_eq!(MOVE_UNCHECKED, stored);
        for reason in [stored.to_owned(), format!("{stored} (waits for broker 1)")] {
            assert_eq!(AsideCause::parse(&reason), AsideCause::MoveUnchecked);
        }
        for reason in [
            "its replica has moved, and its topic has left the metadata",
            "its replica has moved, but the other replicas lack records at or after offset 7",
        ] {
            assert_eq!(AsideCause::parse(reason), AsideCause::Other, "{reason}");
        }
    }
}
