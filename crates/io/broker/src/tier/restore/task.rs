//! The task that repeats the restore until no partition waits.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ::tier::points::is_restoring;
use ::tier::proto::Point;
use metadata::proto::{Finding, FindingKind};
use replicas::Partition;
use tokio::time::timeout;

use super::replica::RestoredReplica;
use super::wave;
use crate::context::BrokerContext;
use crate::tier::Tier;
use crate::tier::marks::PAUSE;

/// The subject of the findings about lost objects.
pub(super) const SUBJECT: &str = "the restore";
/// The pause after an attempt doubles up to this time. A lost object may be put back.
const PAUSE_MAX: Duration = Duration::from_secs(30);
const FINDINGS_MAX: usize = 100;

/// Ends when no partition of the cluster waits for its records.
pub(in crate::tier) async fn run(context: Arc<BrokerContext>, tier: Arc<Tier>) {
    let (mut changes, mut pause) = (tier.publisher.subscribe(), PAUSE);
    // The publisher owns the sender, so waiting can't fail.
    let _ = changes
        .wait_for(|_| context.shared.image.load().cluster_id().is_some())
        .await;
    loop {
        let image = context.shared.image.load_full();
        let Some(restore) = image
            .restore()
            .filter(|restore| restore.is_unfinished || is_restoring(&image))
        else {
            return tier.report(SUBJECT, None);
        };
        if !image.acls().is_empty() && context.authorizer.is_none() {
            let reason = "the restored cluster has ACLs, which this broker wouldn't enforce: set authorizer.class.name";
            return context.faults.report(reason.to_owned());
        }
        let waiting =
            tier.replicas_that(|partition| partition.awaited_recovery().is_some_and(|(_, mark)| mark.is_restoring));
        if waiting.is_empty() {
            tier.report(SUBJECT, None);
            // A replica's log may be opened without a change of the metadata.
            let _ = timeout(PAUSE * 10, changes.changed()).await;
            continue;
        }
        let mut findings = attempt(&tier, &restore.point, waiting).await;
        if let Some(first) = findings.first() {
            tracing::warn!(
                partition_count = findings.len(),
                topic = first.topic,
                reason = first.reason,
                hint = "put the object back, or give its records up with `klamm log skip --restore`",
                "partitions can't be restored"
            );
        }
        findings.truncate(FINDINGS_MAX);
        tier.report_all(SUBJECT, &findings);
        let _ = timeout(pause, tier.skips.agreed.notified()).await;
        pause = (pause * 2).min(PAUSE_MAX);
    }
}

/// Restores the partitions, and returns the findings of those that lack an object.
async fn attempt(tier: &Tier, name: &str, waiting: Vec<Arc<Partition>>) -> Vec<Finding> {
    let point: Point = match tier.until_answered(|| bucket::load(&*tier.bucket, name)).await {
        Ok(point) => point,
        Err(error) => {
            return vec![Finding {
                kind: FindingKind::BucketFails.into(),
                reason: format!("{SUBJECT} waits, because {error}"),
                ..Finding::default()
            }];
        }
    };
    let mut waves: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for partition in waiting {
        if let Some(replica) = RestoredReplica::new(tier, partition, &point) {
            waves.entry(replica.urgency()).or_default().push(replica);
        }
    }
    let mut findings = Vec::new();
    for replicas in waves.into_values() {
        findings.extend(wave::restore(tier, &point, replicas).await);
    }
    findings
}
