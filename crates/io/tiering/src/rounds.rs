//! Runs one kind of work for many partitions, and reports what has failed.

use std::collections::BTreeMap;
use std::sync::Arc;

use bucket::BucketError;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use metadata::proto::{Finding, FindingKind};
use replicas::Partition;
use tokio::time::Instant;

use super::{Tier, gaps};

/// The partitions that one task works on at a time. An upload holds up to 40 MiB.
const AT_ONCE: usize = 8;
/// The replicas that one job on a disk's threads looks at.
const SELECTED_AT_ONCE: usize = 256;
/// A round ends after this many failed requests in a row. Each may have taken half a minute.
const FAILURES_MAX: usize = 16;
/// The findings that one round reports.
pub(super) const FINDINGS_MAX: usize = 100;

/// Why the work on a partition has ended early. The next round tries again.
#[derive(Debug, thiserror::Error)]
pub(super) enum Stop {
    #[error(transparent)]
    Bucket(#[from] BucketError),
    /// The replica reports the faults of its disk itself.
    #[error("the leader, the mark or the log has changed, or the disk has failed")]
    Overtaken,
}

impl Tier {
    /// The replicas for which `is_wanted` holds, in the order of their ids.
    pub(super) fn replicas_that(&self, is_wanted: impl Fn(&Partition) -> bool) -> Vec<Arc<Partition>> {
        let mut partitions = self.replicas.partitions();
        partitions.retain(|partition| is_wanted(partition));
        partitions.sort_by_cached_key(|partition| partition.id());
        partitions
    }

    /// The replicas of tiered partitions. It takes no partition's lock.
    pub(super) fn tiered_replicas(&self) -> Vec<Arc<Partition>> {
        let image = self.image();
        self.replicas_that(|partition| {
            let mark = image.partition(partition.id()).and_then(|known| known.tier.as_ref());
            partition.settings().tier.enabled || mark.is_some_and(|mark| mark.has_remote())
        })
    }

    /// The partitions for which `has_work` holds. It may block on the disk. Most partitions are idle, and a job for each
    /// would cost much more than the look at it.
    pub(super) async fn select(
        self: &Arc<Self>,
        partitions: &[Arc<Partition>],
        has_work: impl Fn(&Self, &Partition) -> bool + Clone + Send + 'static,
    ) -> Vec<Arc<Partition>> {
        let mut selected = Vec::new();
        for some in partitions.chunks(SELECTED_AT_ONCE) {
            let mut jobs = BTreeMap::new();
            for partition in some {
                let (_, job) = jobs.entry(partition.directory()).or_insert((partition, Vec::new()));
                job.push(Arc::clone(partition));
            }
            for (first, mut job) in jobs.into_values() {
                let (tier, has_work) = (Arc::clone(self), has_work.clone());
                let kept = self.replicas.on_disk_of(first, move |_| {
                    job.retain(|partition| has_work(&tier, partition));
                    job
                });
                selected.extend(kept.await.unwrap_or_default());
            }
        }
        selected
    }

    /// Runs `work` for each partition, and returns the results of those that succeed. The failures replace the findings
    /// of `task`.
    pub(super) async fn round<T, F: Future<Output = Result<T, Stop>>>(
        &self,
        task: &'static str,
        partitions: Vec<Arc<Partition>>,
        work: impl Fn(Arc<Partition>) -> F,
    ) -> Vec<T> {
        let (mut waiting, mut running) = (partitions.into_iter(), FuturesUnordered::new());
        let (mut done, mut findings, mut failures) = (Vec::new(), Vec::new(), 0);
        loop {
            while running.len() < AT_ONCE
                && failures < FAILURES_MAX
                && let Some(partition) = waiting.next()
            {
                let job = work(Arc::clone(&partition));
                running.push(async move { (partition, job.await) });
            }
            match running.next().await {
                None => break,
                Some((_, Ok(result))) => {
                    done.push(result);
                    failures = 0;
                }
                Some((_, Err(Stop::Overtaken))) => {}
                Some((partition, Err(Stop::Bucket(error)))) => {
                    failures += usize::from(!error.is_loss());
                    self.note_failure(task, &partition, &error, &mut findings);
                }
            }
        }
        self.report_all(task, &findings);
        done
    }

    fn note_failure(
        &self,
        task: &'static str,
        partition: &Partition,
        error: &BucketError,
        findings: &mut Vec<Finding>,
    ) {
        let (topic, id) = (partition.topic(), partition.id());
        let mut finding = Finding {
            kind: FindingKind::BucketFails.into(),
            reason: format!("{task} waits, because {error}"),
            ..Finding::default()
        };
        if let Some(name) = error.lost_object() {
            self.suspect(id);
            finding.set_kind(FindingKind::BucketObjectLost);
            (finding.topic, finding.partition, finding.path) = (topic.to_string(), id.partition.0, name.to_owned());
        } else if let BucketError::Gap(gap) = error {
            let reason = format!("broker {} still has them", self.replicas.shared().local);
            finding = gaps::finding(partition, gap, reason);
        }
        if self
            .warnings
            .is_due(error.lost_object().unwrap_or(task), Instant::now())
        {
            tracing::warn!(task, %topic, partition = %id.partition, %error, effect = "the broker keeps its records, and retries",
                "a request to the bucket has failed");
        }
        let is_new = error.is_loss() || findings.iter().all(|known| known.kind != finding.kind);
        if findings.len() < FINDINGS_MAX && is_new {
            findings.push(finding);
            self.report_all(task, findings);
        }
    }

    /// Runs work that blocks on the replica's disk.
    pub(super) async fn with_log<T: Send + 'static, E>(
        &self,
        partition: &Arc<Partition>,
        work: impl FnOnce(&Partition) -> Result<T, E> + Send + 'static,
    ) -> Result<T, Stop> {
        let done = self
            .replicas
            .on_disk_of(partition, move |partition| work(partition).ok());
        done.await.flatten().ok_or(Stop::Overtaken)
    }
}
