//! The manifests of the tiered partitions that this broker leads. Retention needs them in every round, also while the
//! bucket is down, and a lost one is written again from here.

use std::collections::BTreeMap;
use std::sync::Arc;

use ::tier::proto::Manifest;
use bucket::BucketError;
use metadata::proto::TierMark;
use parking_lot::Mutex;
use replicas::Partition;
use types::TopicIdPartition;

use super::Tier;

/// The newest known manifest of each partition, with its name.
#[derive(Debug, Default)]
pub(super) struct Manifests(Mutex<BTreeMap<TopicIdPartition, (String, Arc<Manifest>)>>);

impl Manifests {
    pub(super) fn remember(&self, partition: &Partition, mark: &TierMark, manifest: &Arc<Manifest>) {
        if mark.has_remote() && partition.gauges().is_leader {
            self.0
                .lock()
                .insert(partition.id(), (mark.manifest.clone(), Arc::clone(manifest)));
        }
    }

    /// The manifest that `mark` names, if it is known.
    pub(super) fn get(&self, id: TopicIdPartition, mark: &TierMark) -> Option<Arc<Manifest>> {
        let (name, manifest) = self.0.lock().get(&id).cloned()?;
        (name == mark.manifest).then_some(manifest)
    }

    pub(super) fn retain(&self, is_needed: impl Fn(&TopicIdPartition) -> bool) {
        self.0.lock().retain(|id, _| is_needed(id));
    }
}

impl Tier {
    /// The manifest that `mark` names, or an empty one.
    pub(super) async fn manifest_of(
        &self,
        partition: &Partition,
        mark: &TierMark,
    ) -> Result<Arc<Manifest>, BucketError> {
        if mark.manifest.is_empty() {
            return Ok(Arc::default());
        }
        if let Some(manifest) = self.manifests.get(partition.id(), mark) {
            return Ok(manifest);
        }
        let manifest = Arc::new(bucket::load(&*self.bucket, &mark.manifest).await?);
        self.manifests.remember(partition, mark, &manifest);
        Ok(manifest)
    }
}
