//! The state and progress of a mirror, for `klamm mirror describe` and the console.

use std::collections::BTreeMap;

use anyhow::Result;
use metadata::proto::mirror_call::Call;
use metadata::proto::{MirrorDescription, MirrorPartition, MirrorState, MirrorTopicDescription, NoArguments};
use serde::Serialize;
use types::Check;
use wire::messages::DescribeClusterRequest;

use super::{Finding, MirrorError, Severity, check_of, findings_of, reply_in, request_for};
use crate::brokers::Brokers;

/// A partition with records to copy has caught up if it had all of the source's within this many seconds.
const CAUGHT_UP_SECONDS: f64 = 1.0;

/// The state of a partition, a topic or a mirror. A whole has the last state in this order that a part of it has.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum State {
    /// The mirror has no topics.
    Empty,
    /// The topic takes writes.
    Stopped,
    /// Nothing is copied.
    Paused,
    /// Only the mirror writes.
    Mirroring,
    /// A planned stop waits.
    Stopping,
    /// A partition doesn't follow until the operator acts.
    Failed,
}

impl State {
    /// The state's name, as in JSON.
    pub fn name(self) -> &'static str {
        match self {
            Self::Empty => "EMPTY",
            Self::Stopped => "STOPPED",
            Self::Paused => "PAUSED",
            Self::Mirroring => "MIRRORING",
            Self::Stopping => "STOPPING",
            Self::Failed => "FAILED",
        }
    }
}

/// The progress of one or more partitions. Stopped partitions have no lag and nothing left.
#[derive(Debug, Clone, Copy, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Totals {
    /// The size of the leaders' logs.
    pub bytes_copied: u64,
    /// An estimate of what is still to copy.
    pub bytes_left: u64,
    /// The offsets that are still to copy. `None` while that is unknown for a partition.
    pub lag_records: Option<u64>,
    /// The longest time since a partition had all that its source had.
    pub lag_seconds: f64,
    /// Whether each partition is stopped, or follows at most a second behind its source.
    pub is_caught_up: bool,
    /// The offsets that the source has got after the stop.
    pub records_after_stop: u64,
}

impl Totals {
    const NOTHING: Self = Self {
        bytes_copied: 0,
        bytes_left: 0,
        lag_records: Some(0),
        lag_seconds: 0.0,
        is_caught_up: true,
        records_after_stop: 0,
    };

    /// The copied share of the bytes, from 0 to 1.
    pub fn fraction(&self) -> f64 {
        if self.is_caught_up {
            return 1.0;
        }
        (self.bytes_copied as f64 / self.bytes_copied.saturating_add(self.bytes_left).max(1) as f64).min(0.99)
    }

    fn plus(self, other: Self) -> Self {
        Self {
            bytes_copied: self.bytes_copied.saturating_add(other.bytes_copied),
            bytes_left: self.bytes_left.saturating_add(other.bytes_left),
            lag_records: self
                .lag_records
                .zip(other.lag_records)
                .map(|(one, two)| one.saturating_add(two)),
            lag_seconds: self.lag_seconds.max(other.lag_seconds),
            is_caught_up: self.is_caught_up && other.is_caught_up,
            records_after_stop: self.records_after_stop.saturating_add(other.records_after_stop),
        }
    }
}

/// A mirror.
#[derive(Debug, Clone, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct MirrorStatus {
    /// The mirror's name.
    pub name: String,
    /// The state of its topics together.
    pub state: State,
    /// The source's bootstrap servers.
    pub source: String,
    /// The source's cluster id.
    pub source_cluster_id: String,
    /// The progress of all topics.
    #[serde(flatten)]
    pub totals: Totals,
    /// The rate of the last seconds.
    pub bytes_per_second: u64,
    /// The time for `bytes_left` at that rate. `None` if the mirror has caught up, or copies nothing.
    pub seconds_left: Option<f64>,
    /// The values of secrets are `[hidden]`.
    pub settings: BTreeMap<String, String>,
    /// The problems of the mirror and of its partitions.
    pub findings: Vec<Finding>,
    /// The topics, ordered by name.
    pub topics: Vec<TopicStatus>,
    /// Whether it has caught up or stopped, and has no problem.
    #[serde(flatten)]
    pub check: Check,
}

/// A topic of a mirror.
#[derive(Debug, Clone, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct TopicStatus {
    /// The topic's name.
    pub name: String,
    /// The topic's state.
    pub state: State,
    /// The number of its partitions.
    pub partition_count: u32,
    /// The progress of all partitions.
    #[serde(flatten)]
    pub totals: Totals,
    /// The partitions whose leader has answered.
    pub partitions: Vec<PartitionStatus>,
}

/// A partition, as its leader sees it.
#[derive(Debug, Clone, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct PartitionStatus {
    /// The partition's index.
    pub partition: i32,
    /// The partition's state.
    pub state: State,
    /// The broker that fetches it.
    pub leader: i32,
    /// The log start offset in this cluster.
    pub log_start_offset: i64,
    /// The log end offset in this cluster.
    pub log_end_offset: i64,
    /// All in-sync replicas have the records below it.
    pub replicated_offset: Option<i64>,
    /// The source's high watermark, when it was last heard of.
    pub source_end_offset: Option<i64>,
    /// After the stop: the end of the mirrored records.
    pub stop_offset: Option<i64>,
    /// The mirrored transactions that have no marker yet.
    pub open_transactions: u32,
    /// The partition's progress.
    #[serde(flatten)]
    pub totals: Totals,
    /// Why it doesn't follow.
    pub problem: Option<Finding>,
}

/// Describes all mirrors with one request, on a connection that stays open. `None` if the cluster can't mirror.
pub async fn describe_mirrors(brokers: &mut Brokers) -> Result<Option<Vec<MirrorStatus>>> {
    if brokers.version_of_any::<DescribeClusterRequest>().await?.is_none() {
        return Ok(None);
    }
    let request = request_for("", "", Call::Describe(NoArguments {}));
    match reply_in(&brokers.call_any(&request).await?) {
        Ok(reply) => Ok(Some(reply.mirrors.into_iter().map(MirrorStatus::from).collect())),
        Err(error) if error.downcast_ref() == Some(&MirrorError::Unsupported) => Ok(None),
        Err(error) => Err(error),
    }
}

impl From<MirrorDescription> for MirrorStatus {
    fn from(mirror: MirrorDescription) -> Self {
        let topics: Vec<TopicStatus> = mirror.topics.into_iter().map(TopicStatus::of).collect();
        let totals = topics
            .iter()
            .map(|topic| topic.totals)
            .fold(Totals::NOTHING, Totals::plus);
        let settings: BTreeMap<_, _> = mirror
            .settings
            .into_iter()
            .map(|setting| (setting.key, setting.value))
            .collect();
        let findings = findings_of(mirror.findings);
        let mut check = check_of(&findings);
        if topics.is_empty() {
            check.fail("it has no topics");
        }
        for topic in topics.iter().filter(|topic| !topic.totals.is_caught_up) {
            if topic.state == State::Paused || topic.totals.lag_records > Some(0) {
                check.fail(format_args!("topic {} hasn't caught up", topic.name));
            } else {
                check.miss(
                    format_args!("topic {}", topic.name),
                    "its end on the source isn't known",
                );
            }
        }
        let is_copying = !totals.is_caught_up && totals.bytes_left > 0 && mirror.bytes_per_second > 0;
        Self {
            name: mirror.name,
            state: topics.iter().map(|topic| topic.state).max().unwrap_or(State::Empty),
            source: settings.get("bootstrap.servers").cloned().unwrap_or_default(),
            source_cluster_id: mirror.source_cluster_id,
            totals,
            bytes_per_second: mirror.bytes_per_second,
            seconds_left: is_copying.then(|| totals.bytes_left as f64 / mirror.bytes_per_second as f64),
            settings,
            findings,
            check,
            topics,
        }
    }
}

impl TopicStatus {
    /// The end of a stopped partition's mirrored records. The partitions are ordered by index.
    pub(super) fn stop_offset(&self, index: i32) -> Option<i64> {
        let at = self.partitions.binary_search_by_key(&index, |one| one.partition).ok()?;
        self.partitions.get(at)?.stop_offset
    }

    fn of(topic: MirrorTopicDescription) -> Self {
        let stored = match topic.state() {
            MirrorState::Mirroring => State::Mirroring,
            MirrorState::Paused => State::Paused,
            MirrorState::Stopping => State::Stopping,
            MirrorState::Stopped => State::Stopped,
        };
        let partitions: Vec<_> = topic
            .partitions
            .into_iter()
            .map(|one| PartitionStatus::of(one, stored))
            .collect();
        let mut totals = partitions
            .iter()
            .map(|one| one.totals)
            .fold(Totals::NOTHING, Totals::plus);
        if stored != State::Stopped && partitions.len() < topic.partition_count as usize {
            (totals.lag_records, totals.is_caught_up) = (None, false);
        }
        Self {
            name: topic.name,
            state: partitions.iter().map(|one| one.state).max().unwrap_or(stored),
            partition_count: topic.partition_count,
            totals,
            partitions,
        }
    }
}

impl PartitionStatus {
    fn of(own: MirrorPartition, mut state: State) -> Self {
        let lag_records = mirror::known_lag(&own);
        let problem = own.problem.map(Finding::from);
        let mut totals = Totals {
            bytes_copied: own.size_bytes,
            records_after_stop: own.records_after_stop.try_into().unwrap_or(0),
            ..Totals::NOTHING
        };
        if state != State::Stopped {
            totals.bytes_left = own.bytes_left;
            totals.lag_records = lag_records.map(|lag| lag.try_into().unwrap_or(0));
            totals.lag_seconds = own.lag_ms as f64 / 1e3;
            // The lag in seconds is also short just after the start, when most bytes are still to come.
            let is_close = totals.lag_seconds <= CAUGHT_UP_SECONDS && own.bytes_left < own.size_bytes / 100;
            let follows = own.is_following && problem.is_none() && state != State::Paused;
            totals.is_caught_up = follows && totals.lag_records.is_some_and(|lag| lag == 0 || is_close);
            if problem
                .as_ref()
                .is_some_and(|problem| problem.severity == Severity::Blocking)
            {
                state = State::Failed;
            }
        }
        Self {
            partition: own.partition,
            state,
            leader: own.leader,
            log_start_offset: own.log_start_offset,
            log_end_offset: own.log_end_offset,
            replicated_offset: own.replicated_offset,
            source_end_offset: own.source_end_offset,
            stop_offset: own.stop_offset,
            open_transactions: own.open_transactions,
            totals,
            problem,
        }
    }
}

#[cfg(test)]
mod tests {
    use mirror::finding::blocking;

    use super::*;

    fn status(state: MirrorState, partitions: Vec<MirrorPartition>) -> MirrorStatus {
        let topic = MirrorTopicDescription {
            name: "t".into(),
            state: state.into(),
            partition_count: 2,
            partitions,
            ..MirrorTopicDescription::default()
        };
        MirrorStatus::from(MirrorDescription {
            topics: vec![topic],
            bytes_per_second: 100,
            ..MirrorDescription::default()
        })
    }

    fn behind(records: i64) -> MirrorPartition {
        MirrorPartition {
            is_following: true,
            size_bytes: 500,
            lag_records: Some(records),
            bytes_left: records.unsigned_abs() * 10,
            ..MirrorPartition::default()
        }
    }

    #[test]
    fn the_time_left_follows_from_the_bytes_and_the_rate() {
        let copying = status(MirrorState::Mirroring, vec![behind(0), behind(300)]);
        assert_eq!((copying.seconds_left, copying.totals.fraction()), (Some(30.0), 0.25));
        assert!(
            status(MirrorState::Mirroring, vec![behind(0), behind(0)])
                .totals
                .is_caught_up
        );
    }

    #[test]
    fn an_old_answer_of_a_throttling_source_is_no_proof() {
        let throttled = MirrorPartition {
            lag_ms: 10_000,
            ..behind(0)
        };
        let MirrorStatus { totals, check, .. } = status(MirrorState::Mirroring, vec![behind(0), throttled]);
        assert_eq!((totals.lag_records, totals.is_caught_up), (None, false));
        assert_eq!(check.answer(), types::Answer::Unchecked);
    }

    #[test]
    fn a_partition_without_a_leader_makes_the_lag_unknown() {
        let totals = status(MirrorState::Mirroring, vec![behind(0)]).totals;
        assert_eq!((totals.lag_records, totals.is_caught_up), (None, false));
    }

    #[test]
    fn one_failed_partition_fails_the_mirror_until_the_stop() {
        let partitions = vec![
            behind(0),
            MirrorPartition {
                problem: Some(blocking("", "", "")),
                ..behind(0)
            },
        ];
        assert_eq!(status(MirrorState::Mirroring, partitions.clone()).state, State::Failed);
        assert_eq!(status(MirrorState::Stopped, partitions).state, State::Stopped);
    }
}
