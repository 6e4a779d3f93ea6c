//! The bucket in `klamm cluster describe`: its size, the upload lag, the last restore point, and its problems.

use std::collections::{BTreeMap, BTreeSet};

use metadata::proto::{Finding, FindingKind};
use serde::Serialize;

use super::care::{Care, CareKind};
use super::description::NodeDescription;
use crate::mirrors::{bytes_text, seconds_text};
use crate::words::join_ids;

/// A restore point is late after two intervals and this time. A change of leaders costs a point.
const POINT_PATIENCE_MS: u64 = 60_000;
/// The most lost objects that are listed.
const LOST_MAX: usize = 20;

/// The sums over the brokers that have answered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct BucketHealth {
    /// The size of the partitions' pieces.
    pub size_bytes: u64,
    /// The bytes that are due for an upload.
    pub upload_lag_bytes: u64,
    /// Whether `klamm.bucket.copy` is on.
    pub copy: bool,
    /// The age of the newest restore point that a running broker has made.
    pub last_point_age_ms: Option<u64>,
    /// The age of the newest restore point that a running broker has read whole.
    pub read_point_age_ms: Option<u64>,
    /// The verified share of the restore point that backup verification has last worked on, rounded down.
    pub verified_percent: Option<u32>,
    /// The age of that restore point.
    pub verified_point_age_ms: Option<u64>,
    /// Whether there should be a newer one.
    #[serde(skip)]
    pub is_point_late: bool,
}

impl BucketHealth {
    /// `None` if no broker has a bucket.
    pub fn of(nodes: &[NodeDescription]) -> Option<Self> {
        let all = || nodes.iter().filter_map(|node| node.bucket.as_ref());
        // The broker with the lowest id makes the points. The restarts of the others excuse nothing.
        let uptimes = nodes
            .iter()
            .filter_map(|node| Some((node.id, node.bucket.as_ref()?.uptime_ms)));
        let (_, uptime_ms) = uptimes.min()?;
        let interval_ms = all().filter_map(|it| it.point_interval_ms).max();
        let last_point_age_ms = all().filter_map(|it| it.point_age_ms).min();
        // A broker that has restarted no longer knows its points, and one that is down can't tell them.
        let at_least_ms = last_point_age_ms.map_or(uptime_ms, |age| age.min(uptime_ms));
        let verifier = all().find(|it| it.verified_percent.is_some());
        Some(Self {
            size_bytes: all().map(|it| it.remote_bytes).fold(0, u64::saturating_add),
            upload_lag_bytes: all().map(|it| it.upload_lag_bytes).fold(0, u64::saturating_add),
            copy: interval_ms.is_some(),
            last_point_age_ms,
            read_point_age_ms: all().filter_map(|it| it.read_point_age_ms).min(),
            verified_percent: verifier.and_then(|it| it.verified_percent),
            verified_point_age_ms: verifier.and_then(|it| it.verified_point_age_ms),
            is_point_late: interval_ms.is_some_and(|it| is_point_late(at_least_ms, it)),
        })
    }

    /// The figures in one line.
    pub fn summary(&self) -> String {
        let point = match self.last_point_age_ms {
            Some(age) => format!("last restore point {} ago", seconds_text(age as f64 / 1e3)),
            None if self.copy => "no restore point from a running broker".to_owned(),
            None => "copy is off".to_owned(),
        };
        let read = match self.read_point_age_ms {
            Some(age) => format!(", the one of {} ago was read whole", seconds_text(age as f64 / 1e3)),
            None if self.copy => ", none read whole".to_owned(),
            None => String::new(),
        };
        let share = self.verified_share().map(|it| format!(", {it}")).unwrap_or_default();
        let (size, lag) = (bytes_text(self.size_bytes), bytes_text(self.upload_lag_bytes));
        format!("{size} in pieces, upload lag {lag}, {point}{read}{share}")
    }

    /// The verified share in words. `None` if it is unknown, or says no more than `read_point_age_ms`.
    pub fn verified_share(&self) -> Option<String> {
        let percent = self
            .verified_percent
            .filter(|it| *it < 100 || self.read_point_age_ms.is_none())?;
        let age = seconds_text(self.verified_point_age_ms? as f64 / 1e3);
        Some(format!("{percent}% of the backup as of {age} ago is verified"))
    }
}

/// Whether a running cluster should have a newer restore point than one of this age.
pub fn is_point_late(age_ms: u64, interval_ms: u64) -> bool {
    age_ms.saturating_sub(POINT_PATIENCE_MS) / 2 > interval_ms
}

/// The problems with the bucket. What several brokers have found is one problem.
pub(super) fn care_for_bucket(nodes: &[NodeDescription]) -> Vec<Care> {
    let of_kind = |kind| {
        let all = nodes
            .iter()
            .flat_map(|node| node.findings.iter().map(|finding| (node.id, finding)));
        all.filter(move |(_, finding)| finding.kind() == kind)
    };
    let mut lost = BTreeMap::new();
    for (_, finding) in of_kind(FindingKind::BucketObjectLost) {
        let gap = is_gap(finding).then_some((finding.start_offset, &finding.reason));
        let known = lost
            .entry((&finding.topic, finding.partition, &finding.path, gap))
            .or_insert(finding);
        if finding.end_offset > known.end_offset {
            *known = finding;
        }
    }
    let mut care: Vec<Care> = lost
        .values()
        .take(LOST_MAX)
        .map(|finding| lost_object(finding))
        .collect();
    if let Some(last) = care.last_mut().filter(|_| lost.len() > LOST_MAX) {
        last.problem = format!("{}; {} more objects are lost", last.problem, lost.len() - LOST_MAX);
    }
    if let Some((_, loss)) = of_kind(FindingKind::CopyKeepsLoss).next() {
        care.push(Care {
            kind: CareKind::CopyKeepsLoss,
            problem: loss.reason.clone(),
            next: "restore that point with klamm.bucket.restore, here or on a test copy, or give the records up with \
                   `klamm bucket accept-loss`; until then the bucket deletes nothing, and new points are incomplete"
                .to_owned(),
        });
    }
    if let Some((_, first)) = of_kind(FindingKind::BucketFails).next() {
        let brokers: BTreeSet<i32> = of_kind(FindingKind::BucketFails).map(|(id, _)| id).collect();
        care.push(Care {
            kind: CareKind::BucketFails,
            problem: format!("broker {} has a problem with the bucket: {}", join_ids(&Vec::from_iter(brokers)), first.reason),
            next: "run `klamm bucket check` with that node's settings; tiered topics stay on the disks until it works again"
                .to_owned(),
        });
    }
    if let Some(health) = BucketHealth::of(nodes).filter(|health| health.is_point_late) {
        care.push(Care {
            kind: CareKind::RestorePointLate,
            problem: match health.last_point_age_ms {
                Some(age) => format!(
                    "the last restore point of a running broker is {} old",
                    seconds_text(age as f64 / 1e3)
                ),
                None => "no running broker has made a restore point".to_owned(),
            },
            next: "the log of the broker with the lowest id has the cause; `klamm bucket describe` lists the points"
                .to_owned(),
        });
    }
    care
}

/// Whether the finding is about offsets that never reached the bucket.
fn is_gap(finding: &Finding) -> bool {
    finding.path.is_empty() && finding.start_offset < finding.end_offset
}

/// Only a read tells the object's offsets.
fn lost_object(finding: &Finding) -> Care {
    let Finding {
        topic,
        partition,
        start_offset,
        end_offset,
        reason,
        ..
    } = finding;
    if is_gap(finding) {
        return Care {
            kind: CareKind::BucketObjectLost,
            problem: format!(
                "{topic}-{partition} has a gap at offsets {start_offset} to {}: {reason}",
                end_offset - 1
            ),
            next: format!(
                "make a replica that has these records the leader; if none has, move the consumers to offset {end_offset}, \
                 or delete all records below it with `klamm kafka-delete-records`"
            ),
        };
    }
    let (problem, otherwise) = if finding.stops_restore {
        (
            format!("{topic}-{partition} is offline: {reason}"),
            format!(
                "if it is gone for good, `klamm log skip {topic}/{partition}` gives its records up, or \
                 `klamm log skip --restore` in all partitions"
            ),
        )
    } else if finding.path.contains("/manifests/") {
        (
            format!("the bucket lacks the list of the pieces of {topic}-{partition}: {reason}"),
            "otherwise the leader replaces it, at the latest after the partition's next record".to_owned(),
        )
    } else if start_offset < end_offset {
        (
            format!(
                "offsets {start_offset} to {} of {topic}-{partition} can't be read: {reason}",
                end_offset - 1
            ),
            format!("if it is gone for good, move the consumers to offset {end_offset}"),
        )
    } else if topic.is_empty() {
        (
            format!("the latest restore point can't be restored: {reason}"),
            "the next point does without it".to_owned(),
        )
    } else {
        (
            format!("the bucket lacks a part of {topic}-{partition}: {reason}"),
            "a leader that still has the records uploads them again".to_owned(),
        )
    };
    Care {
        kind: CareKind::BucketObjectLost,
        problem,
        next: format!("put the object back from the store's versions or a backup; {otherwise}"),
    }
}

#[cfg(test)]
mod tests {
    use metadata::proto::BucketProgress;

    use super::*;

    fn broker(id: i32, point_age_ms: Option<u64>, uptime_ms: u64) -> NodeDescription {
        let bucket = Some(BucketProgress {
            remote_bytes: 100,
            upload_lag_bytes: 7,
            point_interval_ms: Some(10_000),
            point_age_ms,
            uptime_ms,
            ..BucketProgress::default()
        });
        NodeDescription {
            id,
            bucket,
            ..NodeDescription::default()
        }
    }

    fn kinds(nodes: &[NodeDescription]) -> Vec<CareKind> {
        care_for_bucket(nodes).iter().map(|care| care.kind).collect()
    }

    #[test]
    fn the_newest_point_counts_and_a_restart_makes_none_late() {
        let stale = || broker(2, Some(500_000), 900_000);
        let nodes = [broker(1, Some(4_000), 900_000), stale()];
        assert_eq!(
            BucketHealth::of(&nodes).unwrap().summary(),
            "200 B in pieces, upload lag 14 B, last restore point 4.0 s ago, none read whole"
        );
        assert_eq!(kinds(&nodes), []);
        assert_eq!(kinds(&[broker(1, None, 3_000), stale()]), []);
        assert_eq!(kinds(&[stale(), broker(3, None, 3_000)]), [CareKind::RestorePointLate]);
        assert_eq!(kinds(&[stale()]), [CareKind::RestorePointLate]);
        assert_eq!(kinds(&[broker(1, None, 90_000)]), [CareKind::RestorePointLate]);
        assert_eq!(BucketHealth::of(&[NodeDescription::default()]), None);
    }

    #[test]
    fn what_several_brokers_have_found_is_one_problem() {
        let finding = |kind: FindingKind| Finding {
            kind: kind.into(),
            ..Finding::default()
        };
        let nodes = [1, 2].map(|id| NodeDescription {
            findings: [FindingKind::BucketFails, FindingKind::BucketObjectLost]
                .map(finding)
                .into(),
            ..broker(id, None, 0)
        });
        assert_eq!(kinds(&nodes), [CareKind::BucketObjectLost, CareKind::BucketFails]);
    }
}
