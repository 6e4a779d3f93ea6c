//! The values of mirrors in a scrape. They are sums over a topic's partitions, and hold no text of the source (MIR-11).

use std::sync::atomic::Ordering;

use metadata::MetadataImage;
use metadata::proto::{MirrorPartition, MirrorSeverity, MirrorState};

use super::running::Running;
use crate::Mirrors;

/// This broker's part in one mirror.
#[derive(Debug)]
pub struct MirrorSnapshot {
    /// The mirror's name.
    pub name: String,
    /// The bytes that this process has copied.
    pub copied_bytes: u64,
    /// The problems that this broker has with the source, or with copying topics, ACLs and offsets.
    pub problems: usize,
    /// The topics of which this broker leads a partition.
    pub topics: Vec<MirrorTopicSnapshot>,
}

/// The partitions of a mirror's topic that this broker leads.
#[derive(Debug)]
pub struct MirrorTopicSnapshot {
    /// The topic's name.
    pub name: String,
    /// The topic's state, in lower case.
    pub state: &'static str,
    /// The number of partitions.
    pub partitions: usize,
    /// Those that won't follow again by themselves.
    pub failed_partitions: usize,
    /// The largest lag.
    pub lag_ms: i64,
    /// The offsets to copy. `None` until the source has answered for each partition.
    pub lag_records: Option<f64>,
    /// An estimate of their size.
    pub bytes_left: Option<f64>,
    /// The offsets that the source has deleted before they were copied.
    pub skipped_records: f64,
    /// The offsets that the source has beyond the stop.
    pub records_after_stop: f64,
    /// Whether the source has answered for each stopped partition, so that a 0 there is known.
    pub is_counted: bool,
}

/// The mirrors, ordered by name. It takes no partition's lock (SCRAPE-1).
pub fn mirror_snapshots(mirrors: &Mirrors, image: &MetadataImage) -> Vec<MirrorSnapshot> {
    let all = mirrors.all();
    all.iter().map(|mirror| snapshot(mirrors, image, mirror)).collect()
}

fn snapshot(mirrors: &Mirrors, image: &MetadataImage, mirror: &Running) -> MirrorSnapshot {
    let (progress, findings) = (mirror.progress(mirrors), mirror.findings());
    let topics = progress
        .chunk_by(|one, next| one.topic == next.topic)
        .filter_map(|partitions| {
            let name = &partitions.first()?.topic;
            let state = image.mirror_topic(image.topic(name)?.id)?.state();
            Some(MirrorTopicSnapshot::of(name, state, partitions))
        });
    let problems = findings
        .iter()
        .filter(|finding| finding.severity() > MirrorSeverity::Note);
    MirrorSnapshot {
        name: mirror.name.clone(),
        copied_bytes: mirror.fetching.bytes.load(Ordering::Relaxed),
        problems: problems.count(),
        topics: topics.collect(),
    }
}

impl MirrorTopicSnapshot {
    /// The sums are floats, because the source chooses the offsets, and integers could overflow.
    fn of(name: &str, state: MirrorState, partitions: &[MirrorPartition]) -> Self {
        let following = || partitions.iter().filter(|_| state != MirrorState::Stopped);
        let problems = following().filter_map(|one| one.problem.as_ref());
        let lag_records: Option<f64> = following().map(|one| Some(mirror::known_lag(one)? as f64)).sum();
        Self {
            name: name.to_owned(),
            state: match state {
                MirrorState::Mirroring => "mirroring",
                MirrorState::Paused => "paused",
                MirrorState::Stopping => "stopping",
                MirrorState::Stopped => "stopped",
            },
            partitions: partitions.len(),
            failed_partitions: problems.filter(|it| it.severity() == MirrorSeverity::Blocking).count(),
            skipped_records: partitions
                .iter()
                .map(|one| one.skipped.unwrap_or_default().count as f64)
                .sum(),
            lag_ms: following().map(|one| one.lag_ms).max().unwrap_or(0),
            lag_records,
            bytes_left: lag_records.map(|_| following().map(|one| one.bytes_left as f64).sum()),
            is_counted: partitions.iter().all(|one| one.uncounted.is_empty()),
            records_after_stop: partitions.iter().map(|one| one.records_after_stop as f64).sum(),
        }
    }
}

#[cfg(test)]
mod tests {
    use mirror::Problem;

    use super::*;

    fn partition(lag_records: Option<i64>, lag_ms: i64, problem: Problem) -> MirrorPartition {
        MirrorPartition {
            lag_records,
            lag_ms,
            bytes_left: 100,
            problem: Some(problem.finding("old", "orders", 0)),
            ..MirrorPartition::default()
        }
    }

    #[test]
    fn a_topic_has_the_sum_of_records_and_the_largest_time() {
        let partitions = [
            partition(Some(3), 900, Problem::NoLeader),
            partition(Some(4), 200, Problem::Diverged),
        ];
        let topic = MirrorTopicSnapshot::of("orders", MirrorState::Stopping, &partitions);
        assert_eq!(
            (topic.state, topic.partitions, topic.failed_partitions),
            ("stopping", 2, 1)
        );
        assert_eq!(
            (topic.lag_ms, topic.lag_records, topic.bytes_left),
            (900, Some(7.0), Some(200.0))
        );
    }

    #[test]
    fn a_silent_source_gives_a_lag_in_time_and_none_in_records() {
        let partitions = [
            partition(Some(0), 0, Problem::NoLeader),
            partition(None, 5_000, Problem::NoLeader),
        ];
        let topic = MirrorTopicSnapshot::of("orders", MirrorState::Mirroring, &partitions);
        assert_eq!((topic.lag_ms, topic.lag_records, topic.bytes_left), (5_000, None, None));
        let outdated = [partition(Some(0), 5_000, Problem::NoLeader)];
        assert_eq!(
            MirrorTopicSnapshot::of("orders", MirrorState::Mirroring, &outdated).lag_records,
            None
        );
    }

    #[test]
    fn a_stopped_topic_reports_only_late_records() {
        let mut late = partition(None, 5_000, Problem::Deleted);
        late.records_after_stop = i64::MAX;
        let topic = MirrorTopicSnapshot::of("orders", MirrorState::Stopped, &[late.clone(), late]);
        assert_eq!(
            (topic.lag_ms, topic.lag_records, topic.failed_partitions),
            (0, Some(0.0), 0)
        );
        assert_eq!(topic.records_after_stop, 2.0 * i64::MAX as f64);
    }
}
