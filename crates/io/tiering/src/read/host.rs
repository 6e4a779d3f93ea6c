//! Connects downloads with the broker: byte rate, waiting fetches, metrics and findings.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::{Arc, Weak};
use std::time::Duration;

use ::tier::proto::Manifest;
use async_trait::async_trait;
use bucket::BucketError;
use metadata::proto::{Finding, FindingKind};
use parking_lot::Mutex;
use replicas::Partition;
use tokio::time::sleep;
use types::{Backoff, Offset, TopicIdPartition};

use super::downloads::{Downloads, Host, Source};
use super::remote::source_of;
use crate::Tier;

/// The first and the longest pause before a failed download is tried again, to see whether its finding still holds.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(500), Duration::from_secs(30));

#[derive(Debug, Clone)]
pub(super) struct BrokerHost {
    /// Weak, because the tier reaches the reader through the queues.
    pub(super) tier: Weak<Tier>,
    /// The subjects of the open findings: one for a bucket that fails, and one for each partition with a lost object.
    pub(super) reported: Arc<Mutex<BTreeSet<String>>>,
}

#[async_trait]
impl Host for BrokerHost {
    fn known_manifest(&self, source: &Source) -> Option<Arc<Manifest>> {
        self.tier.upgrade()?.manifests.get(source.id, &source.mark)
    }

    async fn throttle(&self, bytes: u64) {
        if let Some(tier) = self.tier.upgrade() {
            tier.replicas
                .throttle_bucket_fetch(usize::try_from(bytes).unwrap_or(usize::MAX))
                .await;
        }
    }

    fn wake(&self, id: TopicIdPartition) {
        if let Some(partition) = self.partition(id) {
            partition.wake_readers();
        }
    }

    fn on_download(&self, source: &Source, bytes: u64) {
        if let Some(tier) = self.tier.upgrade() {
            tier.metrics.on_fetch(&source.topic, Some(bytes));
        }
    }

    fn on_failure(&self, downloads: &Arc<Downloads>, source: &Source, offsets: Range<Offset>, error: &BucketError) {
        let Some(tier) = self.tier.upgrade() else { return };
        tier.metrics.on_fetch(&source.topic, None);
        let lost = error.lost_object();
        let (kind, subject) = match lost {
            Some(_) => (
                FindingKind::BucketObjectLost,
                format!("reads of {}-{}", source.topic, source.id.partition),
            ),
            None => (FindingKind::BucketFails, "reads".to_owned()),
        };
        if !self.reported.lock().insert(subject.clone()) {
            return;
        }
        let finding = Finding {
            kind: kind.into(),
            topic: source.topic.to_string(),
            partition: source.id.partition.0,
            path: lost.unwrap_or_default().to_owned(),
            start_offset: offsets.start.0,
            end_offset: offsets.end.0,
            reason: error.to_string(),
            ..Finding::default()
        };
        tracing::warn!(topic = %source.topic, partition = source.id.partition.0, offset = %offsets.start, %error,
            "failed to read records from the bucket");
        tier.report_all(&subject, &[finding]);
        let (host, downloads, id, is_lost) = (self.clone(), Arc::clone(downloads), source.id, lost.is_some());
        if let BucketError::Damaged { name, .. } = error {
            tier.note_damaged(id, name);
        }
        if is_lost {
            tier.suspect(id);
        }
        tokio::spawn(async move {
            host.await_recovery(&downloads, id, offsets, is_lost).await;
            tier.report(&subject, None);
            host.reported.lock().remove(&subject);
        });
    }
}

impl BrokerHost {
    fn partition(&self, id: TopicIdPartition) -> Option<Arc<Partition>> {
        self.tier.upgrade()?.replicas.partition(id)
    }

    /// Returns when the failure is over, or this broker no longer needs the records. The consumer may be long gone.
    async fn await_recovery(
        &self,
        downloads: &Arc<Downloads>,
        id: TopicIdPartition,
        offsets: Range<Offset>,
        is_lost: bool,
    ) {
        let mut backoff = BACKOFF;
        loop {
            sleep(backoff.next_pause()).await;
            match self.try_again(downloads, id, &offsets).await {
                Err(error) if is_lost || !error.is_loss() => {}
                _ => return,
            }
        }
    }

    async fn try_again(
        &self,
        downloads: &Arc<Downloads>,
        id: TopicIdPartition,
        offsets: &Range<Offset>,
    ) -> Result<(), BucketError> {
        let partition = self.partition(id);
        let Some(mut source) = partition.and_then(|it| Some(source_of(&it, &it.remote_records()?))) else {
            return Ok(());
        };
        // A read-ahead also downloads records that are still local.
        source.end = Offset(source.mark.tiered_end);
        let from = offsets.start.max(Offset(source.mark.start_offset));
        if from < offsets.end.min(source.end) {
            let (catalog, located) = downloads.locate(&source, from).await?;
            downloads.look_at(&source, &catalog, located).await?;
        }
        Ok(())
    }
}
