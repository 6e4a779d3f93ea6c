//! Finds the clients that could read records only because these get another topic name, or go to another cluster.
//!
//! The ACLs of both names divide all clients into few classes: by the users that they name, and by the edges of their
//! address ranges. So one client of each class is enough to try.

use core::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::collections::BTreeSet;

use crate::host::HostPattern;
use crate::{
    Acl, AclFilter, Acls, Action, Operation, PatternFilter, Principal, Requester, Resource, ResourceType,
    StandardAuthorizer, WILDCARD,
};

impl StandardAuthorizer {
    /// The principals that may read the topic `new` from an address from which they may not read `old`. `User:*` stands
    /// for all users that no ACL of these topics names.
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
        let relevant: Vec<&Acl> = acls.matching(&of_old).chain(other.1.matching(&of_new)).collect();
        let users: BTreeSet<&str> = relevant.iter().filter_map(|acl| acl.user()).chain([WILDCARD]).collect();
        let gains = |user: &&str| {
            let principal = &Principal {
                name: (*user).to_owned(),
            };
            let may_read = |(authorizer, acls): (&Self, &Acls), host, name| {
                let action = Action {
                    operation: Operation::Read,
                    resource: Resource::topic(name),
                };
                authorizer
                    .decide(acls, Requester { principal, host }, action)
                    .is_allowed()
            };
            let own = relevant
                .iter()
                .filter(|acl| acl.user().is_some_and(|name| name == *user || name == WILDCARD));
            let patterns = own
                .filter_map(|acl| HostPattern::parse(&acl.host))
                .chain([HostPattern::Any]);
            patterns
                .flat_map(edges)
                .any(|host| may_read(other, host, new) && !may_read((self, acls), host, old))
        };
        users
            .into_iter()
            .filter(gains)
            .map(|user| format!("User:{user}"))
            .collect()
    }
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
    use crate::{PatternType, Permission};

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
                principal: format!("User:{}", words[1]),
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
}
