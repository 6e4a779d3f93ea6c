//! Copies the settings of groups. The rules are in `mirror::GroupSettings`, and in the controller's `copy_groups`.

use std::collections::BTreeMap;

use metadata::proto::change_mirror_request::Change;
use metadata::proto::{ConfigResourceType, CopyGroups, MirrorFinding};
use mirror::differing_defaults;
use mirror::finding::{note, unchecked};

use crate::Mirrors;
use crate::refusal::Refusal;
use crate::running::{Setup, change_mirror};
use crate::source::Source;

/// The groups in one request to the controller.
const GROUPS_AT_ONCE: usize = 500;

/// Copies the settings of the groups `only`, or of all. Returns those that still differ.
pub(crate) async fn copy_group_settings(mirrors: &Mirrors, setup: &Setup, only: &[String]) -> Vec<MirrorFinding> {
    // A test copy has this cluster's own settings of an earlier time.
    if setup.source.settings.groups.excludes_all() || setup.source.is_test_copy() {
        return Vec::new();
    }
    let findings = copy(mirrors, setup, only).await;
    findings.unwrap_or_else(|refusal| vec![unchecked("settings of groups", refusal, "")])
}

async fn copy(mirrors: &Mirrors, setup: &Setup, only: &[String]) -> Result<Vec<MirrorFinding>, Refusal> {
    let (source, name) = (&setup.source, &setup.record.name);
    let takes =
        |id: &str| source.settings.groups.takes(id) && (only.is_empty() || only.iter().any(|named| named == id));
    // A copy doesn't change the mirror's version, so `setup` may lack the last one.
    let image = mirrors.image();
    let record = image.mirror(name).unwrap_or(&setup.record);
    let mut known = only.to_vec();
    known.extend(record.groups.iter().map(|group| group.name.clone()));
    if image.topics_of_mirror(name).any(|(_, state)| state.is_adopted) {
        // In a failback, a group may still have a setting that was removed on the other side.
        let own = image
            .configs()
            .filter(|(resource, _)| resource.resource_type() == ConfigResourceType::Group);
        known.extend(own.map(|(resource, _)| resource.name()));
    }
    let mut settings = source.group_settings(&known, &takes).await?;
    settings.complete(known.into_iter().filter(|id| takes(id)));
    let (changed, mut refused) = (settings.changed(record), BTreeMap::new());
    let obstacle = if !setup.is_active(&image) {
        Some("the mirror copies nothing now")
    } else if !changed.is_empty() && source.metadata(None).await?.has_lost_topics(&image, name) {
        Some("the source has lost its topics")
    } else {
        None
    };
    for groups in changed.chunks(GROUPS_AT_ONCE) {
        if let Some(reason) = obstacle {
            refused.extend(groups.iter().map(|group| (group.name.clone(), reason.to_owned())));
            continue;
        }
        let change = Change::CopyGroups(CopyGroups {
            groups: groups.to_vec(),
        });
        let answer = change_mirror(mirrors, &setup.record, change, None).await?;
        refused.extend(answer.into_iter().map(|group| (group.name, group.reason)));
    }
    Ok(settings.findings(&mirrors.image(), &refused))
}

/// Names the brokers' settings for groups that don't come along.
pub(crate) async fn compare_group_defaults(mirrors: &Mirrors, source: &Source) -> Vec<MirrorFinding> {
    if source.settings.groups.excludes_all() {
        return Vec::new();
    }
    match source.group_defaults().await {
        Ok(configs) => differing_defaults(&mirrors.replicas.configs(&mirrors.image()), &configs),
        Err(refusal) => vec![note(
            "brokers of the source",
            format!("offsets.retention.minutes isn't compared: {refusal}"),
            "the mirror's user needs DescribeConfigs on the cluster there",
        )],
    }
}
