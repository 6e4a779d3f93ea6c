//! The manifests of the tiered partitions that this broker leads. Retention needs them in every round, also while the
//! bucket is down, and a lost one is written again from here.

use std::collections::BTreeMap;
use std::sync::Arc;

use ::tier::points::spare_name;
use ::tier::proto::Manifest;
use bucket::BucketError;
use metadata::proto::TierMark;
use parking_lot::Mutex;
use replicas::Partition;
use types::TopicIdPartition;

use super::Tier;
use super::marks::mark_of;

/// At most two manifests of each partition: that of its mark, and that of a proposed mark. Readers see a new mark before
/// its proposal returns, so its manifest must be here by then.
#[derive(Debug, Default)]
pub(super) struct Manifests(Mutex<BTreeMap<TopicIdPartition, Vec<Known>>>);

#[derive(Debug)]
struct Known {
    name: String,
    manifest: Arc<Manifest>,
}

impl Manifests {
    /// Keeps the manifest of `mark`, and forgets all others but that of the partition's current mark.
    pub(super) fn remember(&self, partition: &Partition, mark: &TierMark, manifest: &Arc<Manifest>) {
        if !mark.has_remote() || !partition.gauges().is_leader {
            return;
        }
        let current = mark_of(partition, &partition.tier_status()).manifest;
        let mut partitions = self.0.lock();
        let known = partitions.entry(partition.id()).or_default();
        known.retain(|it| it.name == current && it.name != mark.manifest);
        known.push(Known {
            name: mark.manifest.clone(),
            manifest: Arc::clone(manifest),
        });
    }

    /// The manifest that `mark` names, if it is known.
    pub(super) fn get(&self, id: TopicIdPartition, mark: &TierMark) -> Option<Arc<Manifest>> {
        let partitions = self.0.lock();
        let known = partitions.get(&id)?.iter().find(|it| it.name == mark.manifest)?;
        Some(Arc::clone(&known.manifest))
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
        let mut loaded = bucket::load_exact::<Manifest>(&*self.bucket, &mark.manifest).await;
        if loaded.as_ref().is_err_and(BucketError::is_loss) {
            self.suspect(partition.id());
            loaded = bucket::load(&*self.bucket, &mark.manifest).await;
        }
        if loaded.as_ref().is_err_and(BucketError::is_loss) {
            self.lost_manifests.lock().insert(partition.id(), mark.manifest.clone());
        }
        let manifest = Arc::new(loaded?);
        // The manifest of tiered records is read once by each leader. An older release has written no spare.
        if mark.has_remote() && partition.gauges().is_leader && self.lacks_spare(mark).await {
            self.suspect(partition.id());
        }
        self.lost_manifests.lock().remove(&partition.id());
        self.manifests.remember(partition, mark, &manifest);
        Ok(manifest)
    }

    /// Whether the spare of the mark's manifest is known to be missing or damaged.
    pub(super) async fn lacks_spare(&self, mark: &TierMark) -> bool {
        let Some(spare) = spare_name(&mark.manifest) else {
            return false;
        };
        let loaded = bucket::load_exact::<Manifest>(&*self.bucket, &spare).await;
        loaded.is_err_and(|error| error.is_loss())
    }

    /// Whether this broker has found neither the manifest of `mark` nor its spare.
    pub(super) fn misses_manifest(&self, id: TopicIdPartition, mark: &TierMark) -> bool {
        if bugs::is_planted(bugs::Bug::LostManifestStaysComplete) {
            return false;
        }
        self.lost_manifests.lock().get(&id) == Some(&mark.manifest)
    }

    /// Writes a manifest and its spare. Nothing else says which pieces belong to a partition.
    pub(super) async fn store_manifest(&self, name: &str, manifest: &Manifest) -> Result<(), BucketError> {
        let content = ::tier::encode(manifest);
        if let Some(spare) = spare_name(name) {
            self.bucket.put(&spare, content.clone()).await?;
        }
        self.bucket.put(name, content).await
    }
}
