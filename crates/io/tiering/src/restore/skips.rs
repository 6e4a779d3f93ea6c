//! `klamm log skip` for partitions that a lost object keeps from being restored.
//!
//! The consent is kept only in memory. After a restart the partition waits again, and its finding is back.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ::tier::proto::{Block, Piece};
use metadata::proto::{Finding, SkipDamageRequest, SkipDamageResponse};
use parking_lot::Mutex;
use replicas::Partition;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep};
use types::{ErrorCode, TopicIdPartition};

use super::task::SUBJECT;
use crate::Tier;
use crate::marks::PAUSE;
use crate::rounds::FINDINGS_MAX;

/// The longest time that a reply waits for the load.
const WAIT_MAX: Duration = Duration::from_secs(600);

/// The partitions whose restore has met a lost object.
#[derive(Debug, Default)]
pub(crate) struct Skips {
    /// `None` until the operator agrees. Then it has what the last load has left out.
    stopped: Mutex<BTreeMap<TopicIdPartition, Option<Vec<Finding>>>>,
    findings: Mutex<BTreeMap<TopicIdPartition, Finding>>,
    /// The block, or else the index, at which a download has stopped. The next attempt reads it first, so that a
    /// partition which waits for the operator isn't downloaded again and again.
    pub(super) bad_pieces: Mutex<BTreeMap<TopicIdPartition, (Piece, Option<Block>)>>,
    /// The same for journals: names with the positions of blocks.
    pub(super) bad_journals: Mutex<BTreeSet<(String, u64)>>,
    /// Ends the pause between two attempts.
    pub(super) agreed: Notify,
}

impl Skips {
    pub(super) fn on_stopped(&self, id: TopicIdPartition, finding: Finding) {
        self.findings.lock().insert(id, finding);
        self.stopped.lock().entry(id).or_default();
    }

    pub(super) fn is_allowed(&self, id: TopicIdPartition) -> bool {
        matches!(self.stopped.lock().get(&id), Some(Some(_)))
    }

    pub(super) fn on_loaded(&self, id: TopicIdPartition, skipped: Vec<Finding>) {
        self.stopped.lock().insert(id, Some(skipped));
    }
}

impl Tier {
    /// Lets the requested partitions do without their lost objects, and waits until they are restored.
    pub async fn skip_in_restore(&self, request: &SkipDamageRequest) -> SkipDamageResponse {
        let deadline = Instant::now() + WAIT_MAX.min(Duration::from_millis(request.restore_wait_ms().into()));
        let mut meant = self.replicas_that(|partition| {
            let is_named =
                partition.topic().as_str() == request.topic && partition.id().partition.0 == request.partition;
            (is_named || request.topic.is_empty()) && self.skips.stopped.lock().contains_key(&partition.id())
        });
        let mut response = SkipDamageResponse::default();
        let image = self.image();
        let mirrored = meant
            .iter()
            .find(|it| self.is_unrestored(it) && image.is_mirrored(it.id().topic_id));
        if let Some(partition) = mirrored.filter(|_| !request.force) {
            response.error_code = ErrorCode::PolicyViolation.code().into();
            response.error_message = format!(
                "the mirror's source may have the records of {}: delete that topic to copy it again, or add --force",
                partition.topic()
            );
            return response;
        }
        for id in meant.iter().map(|partition| partition.id()) {
            self.skips.stopped.lock().entry(id).or_default().get_or_insert_default();
        }
        self.skips.agreed.notify_one();
        while meant.iter().any(|partition| self.is_unrestored(partition)) {
            if Instant::now() >= deadline {
                response.error_code = ErrorCode::RequestTimedOut.code().into();
                "the broker still loads the other records, and will log the skipped offsets"
                    .clone_into(&mut response.error_message);
                break;
            }
            sleep(PAUSE).await;
        }
        meant.retain(|partition| !self.is_unrestored(partition));
        for partition in meant {
            let skipped = self.skips.stopped.lock().remove(&partition.id());
            response.skipped.extend(skipped.flatten().unwrap_or_default());
        }
        response
    }

    /// Shows the partitions that still wait because of a lost object.
    pub(super) fn report_stopped(&self) {
        let mut findings = self.skips.findings.lock().clone();
        findings.retain(|id, _| self.replicas.partition(*id).is_some_and(|it| self.is_unrestored(&it)));
        if let Some(first) = findings.values().next() {
            tracing::warn!(
                partition_count = findings.len(),
                topic = first.topic,
                reason = first.reason,
                hint = "put the object back, or give its records up with `klamm log skip --restore`",
                "partitions can't be restored"
            );
        }
        self.report_all(SUBJECT, &Vec::from_iter(findings.into_values().take(FINDINGS_MAX)));
    }

    fn is_unrestored(&self, partition: &Partition) -> bool {
        let image = self.replicas.shared().image.load();
        let mark = image.partition(partition.id()).and_then(|known| known.tier.as_ref());
        mark.is_some_and(|mark| mark.is_restoring)
    }
}
