//! Why a partition doesn't follow its source, and what the operator can do.

use metadata::proto::MirrorFinding;
use records::BatchError;
use thiserror::Error;
use types::{ErrorCode, Offset};

use crate::finding::{blocking, waiting};

/// Why a partition doesn't follow its source. It keeps its records, and tries again.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum Problem {
    /// The connection or the login failed.
    #[error("{0}")]
    Unreachable(String),
    /// The source has no leader for the partition.
    #[error("it has no leader on the source")]
    NoLeader,
    /// The source has answered with an error.
    #[error("the source answers {}", .0.name())]
    Refused(ErrorCode),
    /// This cluster can't take the records now.
    #[error("{0}")]
    Local(String),
    /// The source's topic is deleted.
    #[error("the source no longer has the topic")]
    Deleted,
    /// The source's topic has another id.
    #[error("the topic was deleted on the source, and created again")]
    Recreated,
    /// The source's topic has a successor, which the mirror doesn't follow yet.
    #[error("the topic was undeleted or rescued on the source")]
    Returned,
    /// The logs differ.
    #[error("the log has records that the source lacks")]
    Diverged,
    /// The source has returned with a higher log start offset.
    #[error("the source seems restored, and lacks the records below offset {0}")]
    Restored(Offset),
    /// An audit runs.
    #[error("the source has compacted records that aren't copied yet, so the keys of both logs are being compared")]
    Auditing,
    /// The source has removed a tombstone that this log needs.
    #[error("it has missed tombstones: the source no longer has the key of offset {0}")]
    MissedTombstone(Offset),
    /// The source may have removed the marker of a transaction that is open here.
    #[error("it may have missed the marker of the transaction at offset {0}")]
    MissedMarker(Offset),
    /// The source has batches from before Kafka 0.11.
    #[error("the records from offset {0} on have a format from before Kafka 0.11")]
    OldFormat(Offset),
    /// The source's answer can't be right.
    #[error("the source's response is invalid: {0}")]
    Invalid(String),
}

impl From<BatchError> for Problem {
    fn from(error: BatchError) -> Self {
        match error {
            BatchError::NeedsMemory { .. } => Self::Local(error.to_string()),
            _ => Self::Invalid(error.to_string()),
        }
    }
}

impl Problem {
    /// Whether the partition is FAILED: it won't follow again by itself.
    #[must_use]
    pub fn is_failure(&self) -> bool {
        match self {
            Self::Unreachable(_) | Self::NoLeader | Self::Local(_) | Self::Auditing => false,
            Self::Refused(code) => *code == ErrorCode::TopicAuthorizationFailed,
            Self::Deleted
            | Self::Recreated
            | Self::Returned
            | Self::Diverged
            | Self::Restored(_)
            | Self::MissedTombstone(_)
            | Self::MissedMarker(_)
            | Self::OldFormat(_)
            | Self::Invalid(_) => true,
        }
    }

    /// The problem of a partition, with the next step.
    #[must_use]
    pub fn finding(&self, mirror: &str, topic: &str, partition: i32) -> MirrorFinding {
        self.finding_for(mirror, topic, None, partition)
    }

    /// Like [`Self::finding`]. With the id of this cluster's topic, a suggested deletion can't hit a later one.
    #[must_use]
    pub fn finding_for(&self, mirror: &str, topic: &str, id: Option<types::TopicId>, partition: i32) -> MirrorFinding {
        let subject = format!("partition {topic}-{partition}");
        if !self.is_failure() {
            let is_unchecked = !matches!(self, Self::Local(_));
            let hint = if *self == Self::Refused(ErrorCode::KafkaStorageError) {
                "if this lasts, check the source's disks and tiered storage. The mirror skips no gap there: to give up \
                 lost records, delete them on the source"
            } else {
                ""
            };
            return MirrorFinding {
                is_unchecked,
                ..waiting(subject, self, hint)
            };
        }
        let which = format!("{mirror} --topics '{}'", regex::escape(topic));
        let keep = format!("`klamm mirror stop {which} --force` keeps the records here");
        let anew = crate::finding::deletion(topic, id);
        let hint = match self {
            Self::Refused(_) => "give the mirror's user Read on the topic, on the source".to_owned(),
            Self::Deleted => format!("{keep}, and {anew} deletes them"),
            Self::Recreated => format!("{keep}. After {anew}, the mirror copies the new topic"),
            Self::Returned => {
                "the mirror follows it by itself, unless a finding about the topic says otherwise".to_owned()
            }
            Self::Restored(_) => format!("{keep}. After {anew}, the mirror copies what the source has"),
            Self::Diverged => {
                format!("{keep}. `klamm mirror start {which} --truncate` drops those that differ, and {anew} all")
            }
            Self::MissedMarker(_) => format!(
                "after {anew}, the mirror copies it again. The source's delete.retention.ms and min.compaction.lag.ms \
                 should cover that copy"
            ),
            Self::MissedTombstone(_) => {
                format!(
                    "after {anew}, the mirror copies it again. The source's delete.retention.ms must cover that copy"
                )
            }
            Self::OldFormat(_) => "delete those records on the source, or copy the topic with a consumer".to_owned(),
            Self::Invalid(_) | Self::Unreachable(_) | Self::NoLeader | Self::Local(_) | Self::Auditing => {
                "check the leader's log on the source, or elect another leader there".to_owned()
            }
        };
        blocking(subject, self, hint)
    }
}
