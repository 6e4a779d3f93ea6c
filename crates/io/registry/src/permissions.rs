//! Applies the cluster's ACLs to a client of the registry.
//!
//! The settings of the authorizer travel with the request. During a rolling change the leader may have none yet.

use std::net::IpAddr;

use access::{Acls, Action, Operation, Principal, Requester, Resource, ResourceType, StandardAuthorizer};
use config::security::AuthorizerConfig;
use login::HttpUser;
use metadata::proto::TokenGroups;
use rpc::proto::RegistryUser;
use subjects::Permission;

/// The client, unless it may do everything.
pub(crate) fn restricted(
    authorizer: Option<&AuthorizerConfig>,
    HttpUser {
        principal,
        token_groups,
    }: &HttpUser,
    host: IpAddr,
) -> Option<RegistryUser> {
    let authorizer = authorizer.filter(|it| !it.super_users.contains(&principal.name))?;
    Some(RegistryUser {
        name: principal.name.clone(),
        host: host.to_canonical().to_string(),
        allows_without_acl: authorizer.allows_without_acl,
        token_groups: TokenGroups::of(token_groups),
    })
}

/// A function that says whether the client has a permission.
pub(crate) fn permissions(acls: &Acls, user: Option<&RegistryUser>) -> impl Fn(Permission<'_>) -> bool {
    let client = user.map(|user| {
        let authorizer = StandardAuthorizer::new(Vec::new(), user.allows_without_acl);
        (
            authorizer,
            Principal {
                name: user.name.clone(),
            },
            TokenGroups::read(user.token_groups.as_ref()),
            user.host.parse::<IpAddr>().ok(),
        )
    });
    move |permission: Permission<'_>| {
        let Some((authorizer, principal, token_groups, host)) = &client else {
            return true;
        };
        let (operation, resource) = match permission {
            Permission::Describe(topic) => (Operation::Describe, Resource::topic(topic)),
            Permission::ReadAnyTopic => {
                return host.is_some_and(|host| {
                    authorizer.authorize_any(
                        acls,
                        Requester {
                            principal,
                            token_groups,
                            host,
                        },
                        Operation::Read,
                        ResourceType::Topic,
                    )
                });
            }
            Permission::Write(topic) => (Operation::Write, Resource::topic(topic)),
            Permission::AlterConfigs(topic) => (Operation::AlterConfigs, Resource::topic(topic)),
            Permission::AlterClusterConfigs => (Operation::AlterConfigs, Resource::CLUSTER),
        };
        let action = Action { operation, resource };
        host.is_some_and(|host| {
            authorizer
                .decide(
                    acls,
                    Requester {
                        principal,
                        token_groups,
                        host,
                    },
                    action,
                )
                .is_allowed()
        })
    }
}
