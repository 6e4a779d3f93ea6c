//! Offsets of a tiered partition that the leader has lost before their upload, with segments or with metadata.
//!
//! A gap first lies between the tiered end and the leader's log. Uploads go on, and then it lies between two pieces. Reads
//! fail there (REMOTE-2). A replica that has the records keeps them, and uploads them when it leads.

use std::ops::Range;
use std::sync::Arc;

use ::tier::lookup::gaps;
use ::tier::proto::Manifest;
use bucket::BucketError;
use metadata::proto::{Finding, FindingKind};
use replicas::{Partition, TierStatus};
use tokio::time::Instant;
use types::Offset;

use super::Tier;
use super::rounds::FINDINGS_MAX;

const SUBJECT: &str = "gaps";
const REASON: &str = "neither the tier nor the leader has them";

/// Fails if the manifest has a gap among `offsets`.
pub(super) fn check(manifest: &Manifest, offsets: Range<Offset>) -> Result<(), BucketError> {
    gaps(&manifest.pieces, offsets)
        .next()
        .map_or(Ok(()), |gap| Err(BucketError::Gap(gap)))
}

/// The first offset in a gap of the manifest that the local log has.
pub(super) fn first_fillable(manifest: &Manifest, status: &TierStatus) -> Option<Offset> {
    let start = Offset(status.mark.as_ref()?.start_offset).max(status.local_start);
    Some(gaps(&manifest.pieces, start..status.last_stable_offset).next()?.start)
}

/// A finding with offsets, but without an object.
pub(super) fn finding(partition: &Partition, gap: &Range<Offset>, reason: String) -> Finding {
    Finding {
        kind: FindingKind::BucketObjectLost.into(),
        topic: partition.topic().to_string(),
        partition: partition.id().partition.0,
        start_offset: gap.start.0,
        end_offset: gap.end.0,
        reason,
        ..Finding::default()
    }
}

/// Whether [`report`] may have something to do for this replica.
pub(super) fn has_any(tier: &Tier, partition: &Partition) -> bool {
    let status = partition.tier_status();
    let manifest = status.mark.and_then(|mark| tier.manifests.get(partition.id(), &mark));
    status.gap.is_some() || manifest.is_some_and(|known| check(&known, status.log_start..Offset(i64::MAX)).is_err())
}

/// Reports the gaps of the partitions that this broker leads, and has those filled whose records it has. Retention has just
/// loaded the manifests.
pub(super) fn report(tier: &Tier, led: &[Arc<Partition>]) {
    let mut findings = Vec::new();
    for partition in led {
        let status = partition.tier_status();
        let Some(mark) = status.mark.as_ref().filter(|_| status.leader_epoch.is_some()) else {
            continue;
        };
        let manifest = tier.manifests.get(partition.id(), mark).unwrap_or_default();
        if first_fillable(&manifest, &status).is_some() {
            tier.suspect(partition.id());
        }
        let remote = status.log_start..status.local_start.min(Offset(mark.tiered_end));
        let all = gaps(&manifest.pieces, remote).chain(status.gap);
        findings.extend(all.map(|gap| finding(partition, &gap, REASON.to_owned())));
    }
    if let Some(first) = findings
        .first()
        .filter(|_| tier.warnings.is_due(SUBJECT, Instant::now()))
    {
        tracing::error!(
            topic = first.topic,
            partition = first.partition,
            first_offset = first.start_offset,
            end_offset = first.end_offset,
            gap_count = findings.len(),
            effect = "consumers wait there",
            hint = "run `klamm cluster describe`",
            "neither the tier nor the leader has these records"
        );
    }
    findings.truncate(FINDINGS_MAX);
    tier.report_all(SUBJECT, &findings);
}
