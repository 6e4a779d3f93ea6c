//! The result of a diagnosis, as the command and the console show it.

use serde::Serialize;
use types::shell;

/// Why a group is behind. It is empty for a group that keeps up.
#[derive(Debug, Clone, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Diagnosis {
    /// The causes, in the order of their kinds.
    pub causes: Vec<Cause>,
    /// What couldn't be checked, and why. Each entry follows the words "Not checked:".
    pub unchecked: Vec<String>,
    /// Whether a record is known to have waited longer than a commit interval explains.
    pub is_behind: bool,
}

/// One finding.
#[derive(Debug, Clone, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Cause {
    /// What was found.
    pub kind: CauseKind,
    /// The finding in whole sentences.
    pub problem: String,
    /// What to do. Commands and settings stand between backticks.
    #[serde(serialize_with = "crate::advice::serialize")]
    pub next: String,
    /// The group's offsets in the partitions concerned. `problem` names the first.
    pub partitions: Vec<RecordPlace>,
    /// For [`CauseKind::CatchingUp`]: the time until the lag is gone.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub catch_up_ms: Option<u64>,
}

/// An offset in a partition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct RecordPlace {
    /// The topic's name.
    pub topic: String,
    /// The partition's number.
    pub partition: i32,
    /// The offset.
    pub offset: i64,
}

/// The kinds of causes. The more specific ones come first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum CauseKind {
    /// An offset doesn't move, although records wait.
    StuckPartition,
    /// The group has read up to the last stable offset.
    OpenTransaction,
    /// An offset doesn't move, and an open transaction has sent offsets for the same consumer.
    PendingOffsets,
    /// A committed offset is above the high watermark.
    OffsetBeyondLog,
    /// The group rebalances again and again.
    Rebalances,
    /// Records wait, and no consumer runs.
    NoMembers,
    /// A quota delays a member's fetches.
    Quota,
    /// A committed offset is below the log start offset.
    RecordsDeleted,
    /// Records arrive faster than the group reads.
    TooSlow,
    /// The group reads about as fast as records arrive.
    StaysBehind,
    /// The group reads faster than records arrive.
    CatchingUp,
    /// A running group has old offsets in a topic that no member is assigned.
    TopicNotRead,
}

impl CauseKind {
    /// The kind in a few words.
    pub fn label(self) -> &'static str {
        match self {
            Self::StuckPartition => "stuck",
            Self::OpenTransaction => "open transaction",
            Self::PendingOffsets => "pending offsets",
            Self::OffsetBeyondLog => "beyond the log",
            Self::Rebalances => "rebalances often",
            Self::NoMembers => "no members",
            Self::Quota => "throttled",
            Self::RecordsDeleted => "missed records",
            Self::TooSlow => "falling behind",
            Self::StaysBehind => "stays behind",
            Self::CatchingUp => "catching up",
            Self::TopicNotRead => "no longer read",
        }
    }

    pub(super) fn next(self) -> &'static str {
        match self {
            Self::StuckPartition => {
                "The consumer may fail at this record or at one shortly after it, or need that long for one poll. \
                 Look at its log."
            }
            Self::OpenTransaction => {
                "A `read_committed` consumer waits until the transaction ends. See `klamm transaction list` and \
                 `klamm transaction find-hanging`."
            }
            Self::PendingOffsets => {
                "A consumer that starts waits until that transaction ends, so don't skip the record. \
                 `klamm transaction list` shows the transactions, and `klamm transaction abort ID` ends one."
            }
            Self::OffsetBeyondLog => {
                "A consumer that starts there follows `auto.offset.reset`, and may skip records. Stop the members, and \
                 choose an offset with `klamm group reset-offsets GROUP`."
            }
            Self::Rebalances => {
                "Look for members that restart, or that exceed `max.poll.interval.ms` or `session.timeout.ms`."
            }
            Self::NoMembers => {
                "Start its consumers, or remove an unused group with `klamm group delete GROUP`. A consumer that assigns its \
                 own partitions is no member, and may be stuck."
            }
            Self::Quota => "`klamm quota list` shows the limit, and `klamm quota set` raises it.",
            Self::RecordsDeleted => {
                "A consumer that starts there follows `auto.offset.reset`. A longer retention gives it more time."
            }
            Self::TooSlow | Self::StaysBehind => {
                "Make the consumers faster, or add more, up to one for each partition."
            }
            Self::CatchingUp => "The forecast holds while both rates stay as they are.",
            Self::TopicNotRead => {
                "If that is intended, `klamm group delete-offsets GROUP --topic TOPIC` removes these offsets."
            }
        }
    }
}

impl Cause {
    /// Puts the names of the group and of the first topic into the commands of [`Self::next`].
    pub(super) fn name(&mut self, group: &str) {
        let topic = self.partitions.first().map_or("", |place| &place.topic);
        let parts = Vec::from_iter(
            self.next
                .split("GROUP")
                .map(|part| part.replace("TOPIC", &shell::name(topic))),
        );
        self.next = parts.join(&shell::name(group));
    }
}

impl Diagnosis {
    /// The first cause that won't pass by itself. Rebalances do no harm while the group keeps up, and a
    /// scheduled job has no members between its runs.
    pub fn needs_care(&self) -> Option<&Cause> {
        self.causes.iter().find(|cause| match cause.kind {
            CauseKind::CatchingUp | CauseKind::NoMembers => false,
            CauseKind::Rebalances => self.is_behind,
            _ => true,
        })
    }

    /// The first cause that concerns this partition.
    pub fn cause_in(&self, topic: &str, partition: i32) -> Option<CauseKind> {
        let is_it = |place: &RecordPlace| place.partition == partition && place.topic == topic;
        let found = self.causes.iter().find(|cause| cause.partitions.iter().any(is_it));
        found.map(|cause| cause.kind)
    }
}
