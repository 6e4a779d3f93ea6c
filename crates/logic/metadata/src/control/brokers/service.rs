//! What follows when the operator takes a broker out of service, or puts it back.

use types::{BrokerId, TopicIdPartition};

use crate::balance::settings::{BROKER_REPLACEMENT, SERVICE_KEYS};
use crate::control::ControlDefaults;
use crate::control::partitions::partition_change::{Election, Liveness, PartitionChangeBuilder};
use crate::image::{ConfigMap, ConfigResource, MetadataImage, config_record};
use crate::proto::MetadataRecord;

/// Checks the dynamic configuration that a broker would have after a change.
pub(crate) fn check_change(image: &MetadataImage, id: BrokerId, after: &ConfigMap) -> Result<(), String> {
    let before = image.broker_config(Some(id));
    let changed = |key: &str| after.get(key).filter(|value| before.get(key) != Some(*value));
    match changed(BROKER_REPLACEMENT)
        .and_then(|value| value.trim().parse().ok())
        .map(BrokerId)
    {
        Some(other) if other == id => Err(format!("broker {id} can't replace itself")),
        Some(other) if other.0 >= 0 && image.broker(other).is_none() => Err(format!(
            "broker {other} can't replace broker {id}, because it isn't registered: start it first"
        )),
        _ => Ok(()),
    }
}

/// The elections that follow `records`, if these begin or end the broker's maintenance. A replica that is out of sync at
/// the end gets its leadership back from the regular election of preferred leaders.
pub(crate) fn elections(
    image: &MetadataImage,
    id: BrokerId,
    records: &[MetadataRecord],
    defaults: &ControlDefaults,
) -> Vec<MetadataRecord> {
    let mut after = image.clone();
    // The controller refuses the whole decision if one of its records doesn't apply.
    if after.replay_all(records).is_err() || after.accepts_leaders(id) == image.accepts_leaders(id) {
        return Vec::new();
    }
    let resumes = after.accepts_leaders(id);
    let elect = |partition: TopicIdPartition| {
        let state = after.partition(partition)?;
        if after.accepts_leaders(state.leader?) && !(resumes && state.preferred_leader() == Some(id)) {
            return None;
        }
        PartitionChangeBuilder::new(Liveness::of(&after), partition, defaults)?
            .election(Election::Preferred)
            .build()
    };
    after.partitions_of(id).filter_map(elect).collect()
}

/// Removes the keys that take the broker out of service. A later broker with the same id must not inherit them.
pub(crate) fn forget(image: &MetadataImage, id: BrokerId) -> Vec<MetadataRecord> {
    let set = SERVICE_KEYS
        .into_iter()
        .filter(|key| image.broker_config(Some(id)).contains_key(*key));
    set.map(|key| config_record(&ConfigResource::Broker(id), key, None))
        .collect()
}
