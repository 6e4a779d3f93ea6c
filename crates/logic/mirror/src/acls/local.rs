//! This cluster's side of a comparison of ACLs.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use access::{Acl, Acls, Operation, PatternType, WILDCARD};
use metadata::MetadataImage;
use metadata::proto::MirrorState;

use crate::Filter;

pub(super) const EVERYONE: &str = "User:*";

/// This cluster's ACLs and topics, as one mirror sees them.
#[derive(Debug)]
pub struct LocalAcls<'a> {
    pub(super) mirror: &'a str,
    pub(super) principals: &'a Filter,
    pub(super) allows_without_acl: bool,
    pub(super) all: &'a Acls,
    /// The ACLs that the mirror has created.
    pub(super) copied: BTreeSet<&'a Acl>,
    /// The ACLs that no mirror has created.
    pub(super) own: Vec<&'a Acl>,
    /// The topics that took writes here, and follow the source now.
    pub(super) adopted: BTreeSet<&'a str>,
    /// All topics. Only the mirror's have a state.
    pub(super) topics: BTreeMap<&'a str, Option<MirrorState>>,
}

impl<'a> LocalAcls<'a> {
    /// `allows_without_acl` is this cluster's `allow.everyone.if.no.acl.found`.
    #[must_use]
    pub fn of(image: &'a MetadataImage, mirror: &'a str, principals: &'a Filter, allows_without_acl: bool) -> Self {
        let topics = image.topics().map(|topic| {
            let own = image.mirror_topic(topic.id).filter(|state| state.mirror == mirror);
            (topic.name.as_str(), own.map(|state| state.state()))
        });
        let adopted = image
            .topics_of_mirror(mirror)
            .filter(|(_, state)| state.is_adopted && !state.is_stopped());
        Self {
            mirror,
            principals,
            allows_without_acl,
            all: image.acls(),
            copied: image.acls_of_mirror(mirror).collect(),
            own: image
                .acls()
                .iter()
                .filter(|acl| image.mirror_of_acl(acl).is_none())
                .collect(),
            adopted: adopted.map(|(topic, _)| topic.name.as_str()).collect(),
            topics: topics.collect(),
        }
    }

    /// The mirror's topics that match the name of `acl`.
    pub(super) fn topics_of(&self, acl: &Acl) -> impl Iterator<Item = (&'a str, MirrorState)> {
        self.covered_by(acl).filter_map(|(name, state)| Some((name, state?)))
    }

    /// All topics that match the name of `acl`.
    pub(super) fn covered_by(&self, acl: &Acl) -> impl Iterator<Item = (&'a str, Option<MirrorState>)> {
        let first = prefix(acl).unwrap_or(&acl.resource_name);
        let from_first = self.topics.range::<str, _>((Bound::Included(first), Bound::Unbounded));
        from_first
            .take_while(move |(name, _)| covers(acl, name))
            .map(|(name, state)| (*name, *state))
    }
}

/// The start of the names that the ACL matches. `None` if it matches one name.
pub(super) fn prefix(acl: &Acl) -> Option<&str> {
    match acl.pattern_type {
        PatternType::Prefixed => Some(&acl.resource_name),
        PatternType::Literal => (acl.resource_name == WILDCARD).then_some(""),
    }
}

pub(super) fn covers(acl: &Acl, name: &str) -> bool {
    prefix(acl).map_or(acl.resource_name == name, |prefix| name.starts_with(prefix))
}

pub(super) fn is_about(acl: &Acl, operation: Operation) -> bool {
    acl.operation == operation || acl.operation == Operation::All
}

/// The subject of a finding about an ACL.
pub(super) fn subject(acl: &Acl) -> String {
    let star = if acl.pattern_type == PatternType::Prefixed {
        "*"
    } else {
        ""
    };
    format!(
        "ACL {} {} {} on {} {}{star}",
        acl.permission.name(),
        acl.principal,
        acl.operation.name(),
        acl.resource_type.name(),
        acl.resource_name
    )
}
