//! Finds the clients that could read records only because these get another topic name, or go to another cluster.
//!
//! The ACLs of both names divide all clients into few classes: by the users that they name, and by the edges of their
//! address ranges. So one client of each class is enough to try.
//!
//! A token can have any groups. But at most two principals make a client a new reader: one that is allowed the new name,
//! and one that is denied the old name. So single principals and such pairs are enough to try.

use core::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::collections::{BTreeMap, BTreeSet};

use crate::host::HostPattern;
use crate::{
    Acl, AclFilter, Acls, Action, Groups, Operation, PatternFilter, Permission, Principal, Requester, Resource,
    ResourceType, StandardAuthorizer, WILDCARD,
};

const EVERYONE: &str = "User:*";

impl StandardAuthorizer {
    /// The principals that may read the topic `new` from an address from which they may not read `old`. `User:*` stands
    /// for all users that no ACL of these topics names. A group is listed if a member could be such a reader.
    #[must_use]
    pub fn new_readers(&self, acls: &Acls, old: &str, new: &str) -> Vec<String> {
        self.new_readers_on(acls, old, (self, acls), new)
    }

    /// Like [`Self::new_readers`], for a topic `new` on a cluster with the `other` authorizer and ACLs.
    #[must_use]
    pub fn new_readers_on(&self, acls: &Acls, old: &str, other: (&Self, &Acls), new: &str) -> Vec<String> {
        let [of_old, of_new] = [old, new].map(|name| AclFilter {
            resource_type: Some(ResourceType::Topic),
            resource_name: Some(name.to_owned()),
            pattern: PatternFilter::Match,
            ..AclFilter::default()
        });
        let [on_old, on_new] =
            [(acls, &of_old), (other.1, &of_new)].map(|(acls, filter)| Vec::from_iter(acls.matching(filter)));
        let mut hosts_of: BTreeMap<&str, Vec<HostPattern>> = BTreeMap::from([(EVERYONE, vec![HostPattern::Any])]);
        for acl in on_old.iter().chain(&on_new).filter(|acl| is_of_clients(acl)) {
            let hosts = hosts_of.entry(acl.principal.as_str()).or_default();
            hosts.extend(HostPattern::parse(&acl.host));
        }
        // Tries the client that has just these principals, of which at most one is a user.
        let gains = |principals: &[&str]| {
            let user = principals.iter().find_map(|it| it.strip_prefix("User:"));
            let principal = &Principal {
                name: user.unwrap_or(WILDCARD).to_owned(),
            };
            let groups = principals.iter().filter_map(|it| it.strip_prefix("Group:"));
            let token_groups = &Groups::new(groups.map(str::to_owned), false);
            let may_read = |(authorizer, acls): (&Self, &Acls), host, name| {
                let action = Action {
                    operation: Operation::Read,
                    resource: Resource::topic(name),
                };
                let requester = Requester {
                    principal,
                    token_groups,
                    host,
                };
                authorizer.decide(acls, requester, action).is_allowed()
            };
            let stored = acls.memberships().of(&principal.name).names();
            let stored = stored
                .iter()
                .filter_map(|name| hosts_of.get(format!("Group:{name}").as_str()));
            let own = principals.iter().chain([&EVERYONE]).filter_map(|it| hosts_of.get(*it));
            own.chain(stored)
                .flatten()
                .copied()
                .flat_map(edges)
                .any(|host| may_read(other, host, new) && !may_read((self, acls), host, old))
        };
        let mut readers = BTreeSet::from_iter(hosts_of.keys().copied().filter(|principal| gains(&[*principal])));
        let (allowed, kept) = (
            about_reading(&on_new, Permission::Allow),
            about_reading(&on_new, Permission::Deny),
        );
        for deny in about_reading(&on_old, Permission::Deny) {
            let is_kept = |it: &&Acl| (&it.principal, &it.host) == (&deny.principal, &deny.host);
            let escapes_by = |allow: &&Acl| {
                deny.group().or(allow.group()).is_some() && gains(&[deny.principal.as_str(), allow.principal.as_str()])
            };
            if !kept.iter().any(is_kept) && allowed.iter().any(escapes_by) {
                readers.insert(deny.principal.as_str());
            }
        }
        readers.into_iter().map(str::to_owned).collect()
    }
}

fn is_of_clients(acl: &Acl) -> bool {
    acl.user().or(acl.group()).is_some()
}

fn about_reading<'a>(acls: &[&'a Acl], permission: Permission) -> Vec<&'a Acl> {
    let is_about =
        |acl: &&Acl| acl.permission == permission && matches!(acl.operation, Operation::Read | Operation::All);
    acls.iter()
        .copied()
        .filter(|acl| is_about(acl) && is_of_clients(acl))
        .collect()
}

/// The first address of a range, and the first one after it.
fn edges(pattern: HostPattern) -> [IpAddr; 2] {
    match pattern {
        HostPattern::Any => [Ipv4Addr::UNSPECIFIED.into(), Ipv6Addr::UNSPECIFIED.into()],
        HostPattern::Range {
            network: IpAddr::V4(network),
            free_bits,
        } => {
            let (bits, fixed) = (network.to_bits(), u32::MAX.unbounded_shl(free_bits));
            [bits & fixed, (bits | !fixed).wrapping_add(1)].map(|bits| Ipv4Addr::from_bits(bits).into())
        }
        HostPattern::Range {
            network: IpAddr::V6(network),
            free_bits,
        } => {
            let (bits, fixed) = (network.to_bits(), u128::MAX.unbounded_shl(free_bits));
            [bits & fixed, (bits | !fixed).wrapping_add(1)].map(|bits| Ipv6Addr::from_bits(bits).into())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::PatternType;

    /// Each line has a permission, a user, a topic and a host.
    fn new_readers(allows_without_acl: bool, lines: &[&str]) -> String {
        let mut acls = Acls::default();
        for line in lines {
            let words = Vec::from_iter(line.split(' '));
            acls.insert(Acl {
                permission: if words[0] == "allow" {
                    Permission::Allow
                } else {
                    Permission::Deny
                },
                principal: if words[1].contains(':') {
                    words[1].to_owned()
                } else {
                    format!("User:{}", words[1])
                },
                resource_name: words[2].to_owned(),
                host: words[3].to_owned(),
                resource_type: ResourceType::Topic,
                pattern_type: PatternType::Literal,
                operation: Operation::Read,
            });
        }
        StandardAuthorizer::new(Vec::new(), allows_without_acl)
            .new_readers(&acls, "old", "new")
            .join(" ")
    }

    #[test]
    fn a_new_name_can_escape_a_denial_an_address_range_or_all_acls() {
        assert_eq!(new_readers(false, &["allow ann * *", "allow bob old *"]), "");
        assert_eq!(new_readers(false, &["allow * * *", "deny ann old *"]), "User:ann");
        assert_eq!(
            new_readers(false, &["allow ann old 10.0.0.0/24", "allow ann new 10.0.0.0/16"]),
            "User:ann"
        );
        assert_eq!(
            new_readers(false, &["allow ann old 10.0.0.0/16", "allow ann new 10.0.0.0/24"]),
            ""
        );
        assert_eq!(new_readers(true, &["allow ann old *"]), "User:*");
    }

    #[test]
    fn a_member_of_a_group_can_be_a_new_reader() {
        for (lines, expected) in [
            (&["allow Group:a * *", "deny Group:b * *"][..], ""),
            (&["allow Group:a old *", "allow Group:b new *"], "Group:b"),
            (&["allow Group:a * *", "deny Group:b old *"], "Group:b"),
            (&["allow Group:a * *", "deny Group:b old *", "deny Group:b new *"], ""),
            (&["allow Group:a * *", "deny ann old 10.0.0.0/8"], "User:ann"),
            (&["allow ann * *", "deny Group:b old *"], "Group:b"),
            (&["allow ann * *", "deny bob old *"], ""),
        ] {
            assert_eq!(new_readers(false, lines), expected, "{lines:?}");
        }
    }
}
