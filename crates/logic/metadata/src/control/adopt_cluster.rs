//! Brings the metadata of a cluster from an earlier release into the state that all other decisions assume.
//!
//! The format level becomes at least [`Level::OLDEST`]. Also, a cluster that is older than undo or the balancer keeps
//! them off. Release 0.5 concludes that from a missing founding mark. The adoption stores it as ordinary settings, and
//! adds the marks. Both releases then see the same settings, and a setting that the operator deletes doesn't return.

use super::balance::founding_record;
use super::{ControlDefaults, Decision};
use crate::balance::settings::POLICY;
use crate::image::{ConfigResource, MetadataImage, config_record};
use crate::levels::Level;
use crate::proto::{AdoptClusterRequest, AdoptClusterResponse, ClusterLevel, FeatureLevel, MetadataRecord};
use crate::undo::KEEP_MS;

/// The founding mark of undo, a feature level that clients don't see.
const UNDO_MARK: &str = "klamm.undo";

impl MetadataImage {
    /// Whether the cluster exists, and its format level is too low for this release to serve it.
    #[must_use]
    pub fn has_old_level(&self) -> bool {
        self.cluster_id().is_some() && self.level() < Level::OLDEST
    }

    /// Whether the cluster is older than undo, and hasn't been adopted yet.
    pub(crate) fn predates_undo(&self) -> bool {
        self.cluster_id().is_some() && self.finalized_level(UNDO_MARK).is_none()
    }

    /// Whether the cluster must be adopted before any other decision.
    #[must_use]
    pub fn needs_adoption(&self) -> bool {
        let has_marks = self.finalized_level(UNDO_MARK).is_some() && self.is_founded_with_balancer();
        self.has_old_level() || (self.cluster_id().is_some() && !has_marks)
    }
}

/// Adopts the cluster. The caller has checked that no running node is too old for [`Level::OLDEST`].
pub(super) fn adopt_cluster(
    image: &MetadataImage,
    _: &AdoptClusterRequest,
    defaults: &ControlDefaults,
) -> Decision<AdoptClusterResponse> {
    let mut records = Vec::new();
    if image.has_old_level() {
        records.push(ClusterLevel { level: Level::OLDEST.0 }.into());
    }
    records.extend(former_defaults(image, defaults));
    if image.finalized_level(UNDO_MARK).is_none() {
        records.push(undo_mark());
    }
    if !image.is_founded_with_balancer() {
        records.push(founding_record(image));
    }
    Decision {
        records,
        response: AdoptClusterResponse {},
    }
}

/// The settings that stand for the missing marks. A stored value would override the file's, so a key in the file gets none.
pub(super) fn former_defaults(image: &MetadataImage, file: &ControlDefaults) -> Vec<MetadataRecord> {
    let stored = image.broker_config(None);
    let unless_stored = |key: &str, value: &str| {
        (!stored.contains_key(key)).then(|| config_record(&ConfigResource::DefaultBroker, key, Some(value)))
    };
    let mut records = Vec::new();
    if image.finalized_level(UNDO_MARK).is_none() && file.undo.keep_ms.is_none() {
        records.extend(unless_stored(KEEP_MS, "0"));
    }
    if !image.is_founded_with_balancer() && file.balance.policy.is_none() {
        records.extend(unless_stored(POLICY, "leaders"));
    }
    records
}

/// Both founding marks, for a cluster that has no balancer state yet.
pub(super) fn founding_marks() -> [MetadataRecord; 2] {
    [founding_record(&MetadataImage::new()), undo_mark()]
}

fn undo_mark() -> MetadataRecord {
    FeatureLevel {
        name: UNDO_MARK.to_owned(),
        level: 1,
    }
    .into()
}
