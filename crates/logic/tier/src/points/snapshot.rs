//! The metadata as the bucket stores it, with or without its secrets.

use bytes::Bytes;
use config::ConfigKey;
use config::broker_keys::broker_key;
use metadata::MetadataImage;
use metadata::proto::metadata_record::Record;
use metadata::proto::{Config, ConfigResourceType, MetadataBatch, MetadataRecord, TierMark};
use prost::Message;
use types::TopicIdPartition;

use super::chain::partition_id;
use crate::proto::{MarkedManifest, Snapshot};

impl MarkedManifest {
    /// The id of the manifest's partition.
    #[must_use]
    pub fn id(&self) -> TopicIdPartition {
        partition_id(&self.topic_id, self.index)
    }
}

/// The manifests of all marks.
#[must_use]
pub fn marked_manifests(image: &MetadataImage) -> Vec<MarkedManifest> {
    let partitions = image.topics().flat_map(|topic| topic.partitions.iter());
    let marks = partitions.filter_map(|partition| partition.tier.as_deref());
    marks.filter_map(|mark| manifest_of(&mark.topic_id, mark)).collect()
}

/// The manifests that an undelete would need. No restore point needs them.
#[must_use]
pub fn kept_manifests(image: &MetadataImage) -> Vec<MarkedManifest> {
    let of_topics = image
        .kept_topics()
        .flat_map(|kept| kept.marks.iter().filter_map(|mark| manifest_of(&kept.topic_id, mark)));
    of_topics.collect()
}

fn manifest_of(topic_id: &Bytes, mark: &TierMark) -> Option<MarkedManifest> {
    (!mark.manifest.is_empty()).then(|| MarkedManifest {
        topic_id: topic_id.clone(),
        index: mark.index,
        name: mark.manifest.clone(),
        size_bytes: mark.size_bytes,
    })
}

/// The snapshot of an image. With `keeps_secrets`, the caller must seal its records.
#[must_use]
pub fn snapshot_of(image: &MetadataImage, keeps_secrets: bool) -> Snapshot {
    let mut snapshot = Snapshot {
        manifests: marked_manifests(image),
        ancestors: image.bucket().map(|state| state.ancestors.clone()).unwrap_or_default(),
        ..Snapshot::default()
    };
    let mut records: Vec<MetadataRecord> = image.to_records().collect();
    // A restore doesn't take the events, and they name users and their addresses.
    records.retain(|record| !matches!(record.record, Some(Record::ClusterEvent(_))));
    if !keeps_secrets {
        records.retain_mut(|record| omit_secrets(record, &mut snapshot));
    }
    for omitted in [&mut snapshot.omitted_users, &mut snapshot.omitted_secrets] {
        omitted.sort_unstable();
        omitted.dedup();
    }
    let base_offset = image.offset().0;
    snapshot.records = MetadataBatch { base_offset, records }.encode_to_vec().into();
    snapshot
}

/// Removes a record's secrets, and names them in `snapshot`. Returns whether anything is left of the record.
fn omit_secrets(record: &mut MetadataRecord, snapshot: &mut Snapshot) -> bool {
    let omitted = &mut snapshot.omitted_secrets;
    match &mut record.record {
        Some(Record::UserScramCredential(credential)) => snapshot.omitted_users.push(credential.name.clone()),
        Some(Record::DelegationToken(token)) => omitted.push(format!("the delegation tokens of {}", token.owner)),
        Some(Record::Config(config)) if is_secret(config) => omitted.push(format!("the broker config {}", config.key)),
        Some(Record::Mirror(stored)) => {
            let shown = mirror::shown_settings(&stored.settings);
            stored.settings.retain(|setting| shown.contains(setting));
            if stored.settings.len() < shown.len() {
                omitted.push(format!("the security settings of the mirror {}", stored.name));
            }
            return true;
        }
        _ => return true,
    }
    false
}

/// An unknown key counts as a secret, as in DescribeConfigs.
fn is_secret(config: &Config) -> bool {
    config.resource_type() == ConfigResourceType::Broker && broker_key(&config.key).is_none_or(ConfigKey::is_sensitive)
}

#[cfg(test)]
mod tests {
    use metadata::proto::KeptTopic;

    use super::*;

    #[test]
    fn the_sweeper_needs_the_manifest_of_a_kept_topic_and_a_restore_point_does_not() {
        let kept = KeptTopic {
            topic_id: vec![1; 16].into(),
            successor_id: vec![2; 16].into(),
            marks: vec![TierMark {
                manifest: "m".to_owned(),
                ..TierMark::default()
            }],
            ..KeptTopic::default()
        };
        let (id, mut image) = (kept.id(), MetadataImage::new());
        image.replay(&kept.into()).unwrap();
        let needed = kept_manifests(&image).remove(0);
        assert_eq!((needed.id().topic_id, needed.name.as_str()), (id, "m"));
        assert!(snapshot_of(&image, false).manifests.is_empty());
    }
}
