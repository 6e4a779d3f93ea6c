//! Compares what a mirror doesn't copy: SCRAM users, whose keys no API gives out, and quotas, which depend on the brokers.
//!
//! The findings are notes, because only the operator knows which users will move.

use std::collections::{BTreeMap, BTreeSet};

use metadata::proto::{MirrorFinding, UserGroups};
use metadata::{MetadataImage, QuotaEntity, QuotaMap};
use types::shell;

use crate::finding::note;

/// A finding for each of the source's SCRAM users that this cluster lacks.
#[must_use]
pub fn missing_users(image: &MetadataImage, source: &[String]) -> Vec<MirrorFinding> {
    let present: BTreeSet<&str> = image.scram_users().collect();
    let missing = source.iter().filter(|user| !present.contains(user.as_str()));
    let findings = missing.map(|user| {
        note(
            format!("user {user}"),
            "it has a SCRAM password on the source, and none here",
            format!(
                "passwords can't be copied: run `klamm user create {} --keep-acls`",
                shell::name(user)
            ),
        )
    });
    findings.collect()
}

/// A finding that names the SCRAM users of this cluster which the source lacks. It may have revoked them.
#[must_use]
pub fn surplus_users(image: &MetadataImage, source: &[String]) -> Option<MirrorFinding> {
    let mut users: BTreeSet<&str> = image.scram_users().collect();
    for user in source {
        users.remove(user.as_str());
    }
    only_here("users", &Vec::from_iter(users).join(", "))
}

/// A finding that names the members of groups which the source lacks.
#[must_use]
pub fn surplus_members(image: &MetadataImage, source: &[UserGroups]) -> Option<MirrorFinding> {
    let source = BTreeMap::from_iter(source.iter().map(|it| (it.user.as_str(), &it.groups)));
    let mut members = Vec::new();
    for (user, groups) in image.acls().memberships().starting_at("") {
        let there = source.get(user);
        let lacked = groups
            .names()
            .iter()
            .filter(|it| there.is_none_or(|there| !there.contains(it)));
        members.extend(lacked.map(|group| format!("{user} in Group:{group}")));
    }
    only_here("members of groups", &members.join(", "))
}

/// A finding that names the quotas of this cluster which the source lacks.
#[must_use]
pub fn surplus_quotas(image: &MetadataImage, source: &BTreeMap<QuotaEntity, QuotaMap>) -> Option<MirrorFinding> {
    let mut quotas = Vec::new();
    for (entity, limits) in image.client_quotas() {
        let parts = entity
            .parts()
            .map(|(kind, name)| format!("{kind} {}", name.unwrap_or("<default>")));
        let (owner, there) = (Vec::from_iter(parts).join(" "), source.get(entity));
        let keys = limits
            .keys()
            .filter(|key| there.is_none_or(|there| !there.contains_key(*key)));
        quotas.extend(keys.map(|key| format!("{key} of {owner}")));
    }
    only_here("quotas", &quotas.join(", "))
}

fn only_here(subject: &str, names: &str) -> Option<MirrorFinding> {
    let hint = "remove those here that were removed on the source";
    (!names.is_empty()).then(|| note(subject, format!("only this cluster has {names}"), hint))
}

/// A finding for each entity with a quota on the source that it doesn't have here.
#[must_use]
pub fn differing_quotas(image: &MetadataImage, source: &BTreeMap<QuotaEntity, QuotaMap>) -> Vec<MirrorFinding> {
    let findings = source
        .iter()
        .filter_map(|(entity, limits)| differing_quota(entity, limits, image.client_quota(entity)));
    findings.collect()
}

fn differing_quota(entity: &QuotaEntity, source: &QuotaMap, own: Option<&QuotaMap>) -> Option<MirrorFinding> {
    let differing = source
        .iter()
        .filter(|(key, value)| own.and_then(|own| own.get(*key)) != Some(*value));
    let limits = Vec::from_iter(differing.map(|(key, value)| format!("{key}={}", value.get()))).join(",");
    let (mut subject, mut command) = (
        "quota of".to_owned(),
        format!("klamm kafka-configs --alter --add-config {}", shell::name(&limits)),
    );
    for (kind, name) in entity.parts() {
        let which = name.map_or_else(|| "default".to_owned(), |name| format!("name {}", shell::name(name)));
        subject += &format!(" {kind} {}", name.unwrap_or("<default>"));
        command += &format!(" --entity-type {}s --entity-{which}", kind.trim_end_matches("-id"));
    }
    (!limits.is_empty()).then(|| {
        note(
            subject,
            format!("only the source has {limits}"),
            format!("`{command}` sets it here"),
        )
    })
}

#[cfg(test)]
mod tests {
    use metadata::{EntityName, QuotaValue};

    use super::*;

    #[test]
    fn a_missing_user_comes_with_a_command_that_can_be_pasted() {
        let findings = missing_users(&MetadataImage::default(), &["app".to_owned(), "o'neil $x".to_owned()]);
        assert!(findings[0].hint.ends_with("`klamm user create app --keep-acls`"));
        assert!(
            findings[1]
                .hint
                .ends_with(r"`klamm user create 'o'\''neil $x' --keep-acls`")
        );
    }

    #[test]
    fn a_member_that_the_source_has_removed_is_named() {
        let ann = |groups: &[&str]| UserGroups {
            user: "ann".to_owned(),
            groups: groups.iter().map(|&group| group.to_owned()).collect(),
        };
        let mut image = MetadataImage::default();
        image.replay(&ann(&["a", "b"]).into()).unwrap();
        assert_eq!(surplus_members(&image, &[ann(&["a", "b", "c"])]), None);
        let finding = surplus_members(&image, &[ann(&["a"])]);
        assert_eq!(finding, only_here("members of groups", "ann in Group:b"));
    }

    #[test]
    fn only_the_limits_that_differ_are_named() {
        let entity = QuotaEntity {
            user: Some(EntityName::Named("app".into())),
            client_id: Some(EntityName::Default),
            ip: None,
        };
        let limits = |rate| {
            QuotaMap::from([
                ("consumer_byte_rate".into(), QuotaValue::new(5.0)),
                ("producer_byte_rate".into(), QuotaValue::new(rate)),
            ])
        };
        assert_eq!(differing_quota(&entity, &limits(9.0), Some(&limits(9.0))), None);
        assert_eq!(
            differing_quota(&entity, &limits(9.0), Some(&limits(1.0))).unwrap().hint,
            "`klamm kafka-configs --alter --add-config producer_byte_rate=9 --entity-type users --entity-name app \
             --entity-type clients --entity-default` sets it here"
        );
    }
}
