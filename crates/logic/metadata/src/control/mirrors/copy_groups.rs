//! Copies the settings of groups. The mirror's record has their last copy, and only what the source has changed since
//! then is applied. So a setting that the operator makes here stays. Only in a failback does a first copy replace it.

use std::collections::BTreeMap;

use prost::Message as _;

use crate::control::{ControlContext, Decision};
use crate::image::{ConfigResource, MetadataImage, config_record};
use crate::proto::{ChangeMirrorResponse, CopyGroups, MetadataRecord, Mirror, MirrorGroup, RefusedTopic};

/// The copies of all groups are in one record.
const BYTES_MAX: usize = 512 << 10;

/// Each group succeeds or fails by itself. The mirror keeps its version, so that this refuses no other change.
pub(super) fn copy_groups(
    image: &MetadataImage,
    mirror: &Mirror,
    request: &CopyGroups,
    context: &ControlContext<'_>,
) -> Decision<ChangeMirrorResponse> {
    let mut decision = Decision::unchanged(ChangeMirrorResponse::default());
    let mut copies: BTreeMap<_, _> = mirror.groups.iter().map(|group| (&group.name, group)).collect();
    let mut bytes: usize = mirror.groups.iter().map(MirrorGroup::encoded_len).sum();
    let is_failback = image.topics_of_mirror(&mirror.name).any(|(_, topic)| topic.is_adopted);
    for group in &request.groups {
        let last = copies.get(&group.name).copied();
        let grown = bytes + group.encoded_len() - last.map_or(0, MirrorGroup::encoded_len);
        let decided = if grown > BYTES_MAX {
            Err(format!(
                "a mirror copies at most {} KiB of groups' settings",
                BYTES_MAX >> 10
            ))
        } else {
            changes(image, last, group, is_failback, context)
        };
        match decided {
            Ok(records) => {
                decision.records.extend(records);
                copies.insert(&group.name, group);
                bytes = grown;
            }
            Err(reason) => decision.response.refused.push(RefusedTopic {
                name: group.name.clone(),
                reason,
            }),
        }
    }
    let groups: Vec<MirrorGroup> = copies
        .into_values()
        .filter(|group| !group.settings.is_empty())
        .cloned()
        .collect();
    if groups != mirror.groups {
        decision.records.push(
            Mirror {
                groups,
                ..mirror.clone()
            }
            .into(),
        );
    }
    decision
}

fn changes(
    image: &MetadataImage,
    last: Option<&MirrorGroup>,
    group: &MirrorGroup,
    is_failback: bool,
    context: &ControlContext<'_>,
) -> Result<Vec<MetadataRecord>, String> {
    let (last, source) = (last.map(MirrorGroup::configs).unwrap_or_default(), group.configs());
    let resource = ConfigResource::Group(group.name.clone());
    let (mut configs, mut records) = (image.config(&resource).clone(), Vec::new());
    for (key, value) in &last {
        if !source.contains_key(key) && configs.get(key) == Some(value) {
            configs.remove(key);
            records.push(config_record(&resource, key, None));
        }
    }
    for (key, value) in source.iter().filter(|(key, value)| last.get(*key) != Some(*value)) {
        if configs.contains_key(key) && !last.contains_key(key) && !is_failback {
            continue;
        }
        configs.insert(key.clone(), value.clone());
        records.push(config_record(&resource, key, Some(value)));
    }
    context
        .config_rules
        .validate(&resource, &configs)
        .map_err(|error| error.to_string())?;
    Ok(records)
}
