//! Makes a mirror's ACLs equal to the source's, except where that would lock out what already runs here.

use std::collections::BTreeSet;

use access::{Acl, Operation, Permission, ResourceType};
use metadata::proto::{MirrorFinding, MirrorState};

use super::local::{EVERYONE, LocalAcls, is_about, prefix, subject};
use super::narrowing::SourceGroups;
use crate::finding::{blocking, note};

/// The changes, in an order in which no step allows more than the state before or after them.
#[derive(Debug, Default)]
pub struct AclChanges {
    /// The ACLs to create first.
    pub created: Vec<Acl>,
    /// The ACLs to remove then.
    pub removed: Vec<Acl>,
    /// The differences that stay.
    pub findings: Vec<MirrorFinding>,
}

impl AclChanges {
    /// Removes nothing, because the source has lost its topics. The absence of an ACL is no proof of its removal then.
    pub fn keep_after_loss(&mut self) {
        if bugs::is_planted(bugs::Bug::AclsFollowEmptySource) {
            return;
        }
        let count = std::mem::take(&mut self.removed).len();
        self.findings.push(blocking(
            "ACLs of the source",
            format!("it may have lost its metadata with its oldest topics, so {count} ACLs that it lacks stay here"),
            "`klamm mirror stop` with --force fails over with them. If those topics were deleted on purpose, \
             delete them here, too, or remove the ACLs with `klamm acl remove`",
        ));
    }
}

impl LocalAcls<'_> {
    /// The changes for a source with exactly these ACLs. `groups` may be empty unless [`Self::needs_groups`].
    #[must_use]
    pub fn changes(&self, source: &BTreeSet<Acl>, groups: &SourceGroups) -> AclChanges {
        let (mut changes, present) = (AclChanges::default(), BTreeSet::from_iter(self.all.iter()));
        let source = &self.narrowed(source, groups, &mut changes.findings);
        for acl in source.iter().filter(|acl| !present.contains(acl) && self.follows(acl)) {
            if let Err(error) = acl.validate() {
                changes.findings.push(blocking(
                    subject(acl),
                    format!("it can't be copied: {error}"),
                    "remove it on the source, or add its principal to the mirror's acls.exclude",
                ));
            } else if acl.permission == Permission::Allow || !self.is_in_use(acl) {
                changes.created.push(acl.clone());
            }
        }
        for acl in self
            .copied
            .iter()
            .copied()
            .filter(|acl| !source.contains(acl) && self.follows(acl))
        {
            if acl.permission == Permission::Allow && self.is_in_use(acl) {
                changes.findings.push(note(
                    subject(acl),
                    "the source no longer has it. It stays here, because the cutover has begun",
                    "`klamm acl remove` removes it",
                ));
            } else {
                changes.removed.push(acl.clone());
            }
        }
        let created = BTreeSet::from_iter(changes.created.clone());
        for deny in source
            .iter()
            .filter(|acl| acl.permission == Permission::Deny && !present.contains(acl) && !created.contains(*acl))
        {
            self.pair(deny, &mut changes);
        }
        self.keep_limits(source, &mut changes);
        self.protect_cluster(&mut changes);
        changes.created.sort_by_key(|acl| acl.permission == Permission::Allow);
        changes.removed.sort_by_key(|acl| acl.permission == Permission::Deny);
        changes
    }

    /// Whether the ACL may be about clients that have moved here.
    pub(super) fn is_in_use(&self, acl: &Acl) -> bool {
        if acl.resource_type == ResourceType::Topic {
            self.topics_of(acl).any(|(_, state)| has_moved(state))
        } else {
            self.topics.values().flatten().copied().any(has_moved)
        }
    }

    /// Whether the source decides about this ACL.
    pub(super) fn follows(&self, acl: &Acl) -> bool {
        let is_of_own_topic = acl.resource_type == ResourceType::Topic
            && prefix(acl).is_none()
            && matches!(
                self.topics.get(acl.resource_name.as_str()),
                Some(None | Some(MirrorState::Stopped))
            );
        // The source's brokers are no nodes of this cluster.
        let is_for_nodes = acl.operation == Operation::ClusterAction && acl.permission == Permission::Allow;
        self.principals.takes(&acl.principal) && !is_of_own_topic && !is_for_nodes
    }

    /// Creates no ACL of the cluster resource if one could lock out nodes or operators. An ALLOW without its DENY would
    /// allow too much.
    fn protect_cluster(&self, changes: &mut AclChanges) {
        let is_of_cluster = |acl: &Acl| acl.resource_type == ResourceType::Cluster;
        let present: Vec<&Acl> = self.all.iter().filter(|acl| is_of_cluster(acl)).collect();
        let is_open = self.allows_without_acl && present.is_empty();
        let locks_out = |new: &Acl| {
            let mut own = present
                .iter()
                .filter(|acl| acl.permission == Permission::Allow && !self.copied.contains(*acl));
            new.permission == Permission::Deny
                && [Operation::ClusterAction, Operation::Alter, Operation::Describe]
                    .into_iter()
                    .any(|needed| is_about(new, needed))
                && (new.principal == EVERYONE || own.any(|acl| acl.may_share_client(new)))
        };
        if let Some(harmful) = changes
            .created
            .iter()
            .find(|acl| is_of_cluster(acl) && (is_open || locks_out(acl)))
        {
            changes.findings.push(note(
                subject(harmful),
                "it could lock out this cluster's nodes or operators, so the ACLs of the cluster resource aren't copied",
                "create those that you need with `klamm acl`, first for the operators and nodes that aren't super users",
            ));
            changes.created.retain(|acl| !is_of_cluster(acl));
        }
    }
}

/// Operators close the source to clients that have moved. That must not close this cluster to them.
fn has_moved(state: MirrorState) -> bool {
    matches!(state, MirrorState::Stopping | MirrorState::Stopped)
}
