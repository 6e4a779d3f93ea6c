//! Compares the settings of groups, and the brokers' settings that act on groups.

use std::collections::{BTreeMap, BTreeSet};

use config::BrokerDefaults;
use config::group_keys::group_keys;
use metadata::proto::{Mirror, MirrorFinding, MirrorGroup, MirrorSetting};
use metadata::{ConfigMap, ConfigResource, MetadataImage};
use types::ErrorCode;

use crate::finding::{blocking, note, unchecked};

/// The brokers' settings with which a lower value here costs a group its offsets, or its records their deliveries.
pub const GROUP_DEFAULTS: [&str; 4] = [
    "offsets.retention.minutes",
    "offset.metadata.max.bytes",
    "group.share.delivery.count.limit",
    "group.share.record.lock.duration.ms",
];

/// A note for each of [`GROUP_DEFAULTS`] that is higher on the source.
#[must_use]
pub fn differing_defaults(own: &BrokerDefaults, source: &ConfigMap) -> Vec<MirrorFinding> {
    let findings = GROUP_DEFAULTS.into_iter().filter_map(|key| {
        let (here, there) = (own.number(key)?, source.get(key)?.parse::<i64>().ok()?);
        let text = format!("{key} is {there} on the source and only {here} here, and isn't copied");
        (here < there).then(|| note("brokers", text, "set it on all brokers here before groups move"))
    });
    findings.collect()
}

/// The settings that are made for single groups on a source.
#[derive(Debug, Default)]
pub struct GroupSettings {
    /// By group id.
    pub groups: BTreeMap<String, Result<ConfigMap, ErrorCode>>,
    /// Whether the source has listed the groups with settings. Otherwise `groups` has all groups that exist.
    pub is_listed: bool,
    /// The source's share groups. They are only asked for if it has denied a group's settings.
    pub share_groups: BTreeSet<String>,
}

impl GroupSettings {
    /// Notes that these groups have no settings, if the source's list proves it.
    pub fn complete(&mut self, ids: impl Iterator<Item = String>) {
        if self.is_listed {
            for id in ids {
                self.groups.entry(id).or_insert_with(|| Ok(ConfigMap::new()));
            }
        }
    }

    /// The groups whose settings have changed since the mirror's last copy.
    #[must_use]
    pub fn changed(&self, mirror: &Mirror) -> Vec<MirrorGroup> {
        let copies: BTreeMap<_, _> = mirror
            .groups
            .iter()
            .map(|group| (&group.name, group.settings.as_slice()))
            .collect();
        let changed = self.groups.iter().filter_map(|(name, configs)| {
            let known = configs.as_ref().ok()?.iter().filter(|(key, _)| is_known(key));
            let settings: Vec<_> = known
                .map(|(key, value)| MirrorSetting {
                    key: key.clone(),
                    value: value.clone(),
                })
                .collect();
            (settings != copies.get(name).copied().unwrap_or_default()).then(|| MirrorGroup {
                name: name.clone(),
                settings,
            })
        });
        changed.collect()
    }

    /// Names each setting that differs here. `refused` says why a group's changes weren't copied.
    #[must_use]
    pub fn findings(&self, image: &MetadataImage, refused: &BTreeMap<String, String>) -> Vec<MirrorFinding> {
        let allow = "the mirror's user needs DescribeConfigs on the cluster and on the groups there";
        let mut findings = Vec::new();
        for (id, there) in &self.groups {
            let (subject, here) = (format!("group {id}"), image.config(&ConfigResource::Group(id.clone())));
            let there = match there {
                Ok(there) => there,
                // Only a share group's settings decide which records it gets.
                Err(ErrorCode::GroupAuthorizationFailed) if !self.share_groups.contains(id) => {
                    let subject = if self.is_listed { subject.as_str() } else { "groups" };
                    findings.push(note(
                        subject,
                        "the source hides the settings, so they aren't copied",
                        allow,
                    ));
                    continue;
                }
                Err(code) => {
                    let why = format!("its settings aren't copied: the source answers {}", code.name());
                    findings.push(unchecked(subject, why, allow));
                    continue;
                }
            };
            let keys = there.keys().chain(here.keys().filter(|key| !there.contains_key(*key)));
            for key in keys.filter(|key| here.get(*key) != there.get(*key)) {
                let [own, other] = [here, there].map(|configs| configs.get(key).map_or("not set", String::as_str));
                let text = format!("{key} is {other} on the source, and {own} here");
                findings.push(match refused.get(id) {
                    _ if !is_known(key) => note(&subject, text, "Klamm has no such setting"),
                    Some(reason) if !here.contains_key(key) => blocking(
                        &subject,
                        format!("{text}: {reason}"),
                        "give it a value here with `klamm config alter group`",
                    ),
                    Some(_) | None => note(&subject, text, "`klamm config alter group` changes it"),
                });
            }
        }
        findings
    }
}

fn is_known(key: &str) -> bool {
    group_keys().any(|row| row.name == key)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_longer_retention_of_offsets_on_the_source_is_named() {
        let notes = |minutes: &str| {
            let source = [("offsets.retention.minutes".to_owned(), minutes.to_owned())].into();
            differing_defaults(&BrokerDefaults::default(), &source).len()
        };
        assert_eq!(["525600", "10080", "1"].map(notes), [1, 0, 0]);
    }

    #[test]
    fn settings_are_removed_only_if_the_source_has_shown_that_they_are_gone() {
        let (mut source, mut mirror) = (GroupSettings::default(), Mirror::default());
        let configs = ["share.delivery.count.limit", "unknown"].map(|key| (key.to_owned(), "3".to_owned()));
        source.groups.insert("g".to_owned(), Ok(configs.into()));
        mirror.groups = source.changed(&mirror);
        assert_eq!((mirror.groups[0].settings.len(), source.changed(&mirror).len()), (1, 0));
        source
            .groups
            .insert("g".to_owned(), Err(ErrorCode::GroupAuthorizationFailed));
        assert!(source.changed(&mirror).is_empty());
        source.share_groups.insert("g".to_owned());
        assert!(source.findings(&MetadataImage::default(), &BTreeMap::new())[0].is_unchecked);
        for is_listed in [false, true] {
            let mut source = GroupSettings {
                is_listed,
                ..GroupSettings::default()
            };
            source.complete(["g".to_owned()].into_iter());
            assert_eq!(source.changed(&mirror).len(), usize::from(is_listed));
        }
    }
}
