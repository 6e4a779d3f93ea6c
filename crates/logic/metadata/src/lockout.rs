//! Decides whether a restore would lock the operator out. Without a seal key, a restore point has no SCRAM users.

use core::net::{IpAddr, Ipv4Addr};
use std::collections::BTreeSet;

use access::{Action, Groups, Operation, Principal, Requester, Resource, StandardAuthorizer};
use config::ServerConfig;
use config::security::Verifier;
use sasl::scram::ScramMechanism;

use crate::image::MetadataImage;

/// An administrator among the `omitted` users of `lost`, unless one of the node's first users can create it again.
#[must_use]
pub fn locked_out_admin<'a>(
    lost: &MetadataImage,
    omitted: &'a [String],
    node: &ServerConfig,
    authorizer: Option<&StandardAuthorizer>,
) -> Option<&'a str> {
    let on_cluster = lost
        .acls()
        .iter()
        .filter(|acl| acl.resource_type == Resource::CLUSTER.resource_type);
    let mut hosts: BTreeSet<IpAddr> = on_cluster
        .filter_map(|acl| acl.host.split('/').next()?.parse().ok())
        .collect();
    hosts.insert(Ipv4Addr::UNSPECIFIED.into());
    let is_admin_at = |name: &str, host| {
        let requester = Requester {
            principal: &Principal { name: name.to_owned() },
            token_groups: Groups::none(),
            host,
        };
        let action = Action {
            operation: Operation::Alter,
            resource: Resource::CLUSTER,
        };
        authorizer.is_none_or(|it| it.decide(lost.acls(), requester, action).is_allowed())
    };
    let is_admin = |name: &str| hosts.iter().any(|host| is_admin_at(name, *host));
    let mut first_users = node.security.first_users.iter();
    let has_admin = first_users.any(|user| is_admin(&user.name) && may_offer(node, Some(user.mechanism)));
    if has_admin || !may_offer(node, None) {
        return None;
    }
    omitted.iter().map(String::as_str).find(|name| is_admin(name))
}

/// Whether the brokers may accept this SCRAM mechanism, or any. A node without the broker role doesn't know their listeners.
fn may_offer(node: &ServerConfig, mechanism: Option<ScramMechanism>) -> bool {
    let listeners = node
        .listeners
        .broker
        .iter()
        .filter_map(|it| node.security.listeners.get(&it.name));
    let mut enabled = listeners.flat_map(|it| &it.mechanisms);
    !node.roles.broker
        || enabled.any(|it| matches!(it.verifier, Verifier::Scram(own) if mechanism.is_none_or(|it| it == own)))
}
