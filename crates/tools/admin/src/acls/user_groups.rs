//! The groups that a cluster stores for users.

use anyhow::{Context as _, Result};
use metadata::proto::{AlterUserGroupsRequest, UserGroups, UserGroupsCall, UserGroupsReply};
use wire::OwnCall as _;

use super::text::{group_name, user_name};
use crate::connection::Cluster;
use crate::error_advice::accepted;

const UNKNOWN_CALL: &str = "the broker doesn't know groups of users: they need Klamm 0.6 or later";

/// What is known about the groups of one client.
#[derive(Debug, Clone, Default)]
pub struct Membership {
    /// Its groups, without `Group:`.
    pub groups: Vec<String>,
    /// Whether an OAuth token could give it further groups.
    pub may_have_token_groups: bool,
}

/// The groups of a user. A cluster that doesn't know groups has none. `Group:NAME` stands for a member of only that group.
pub async fn membership(cluster: &mut Cluster, principal: &str) -> Result<Membership> {
    if let Some(group) = group_name(principal) {
        return Ok(Membership {
            groups: vec![group.to_owned()],
            may_have_token_groups: false,
        });
    }
    let call = change(user_name(principal), &[], &[]);
    let reply = ask(cluster, "reading the user's groups", &call)
        .await?
        .unwrap_or_default();
    Ok(Membership {
        groups: reply.users.into_iter().flat_map(|it| it.groups).collect(),
        may_have_token_groups: reply.may_have_token_groups,
    })
}

/// Adds the user to some groups, and removes it from others. Returns the user with the groups that it has then.
pub async fn change_groups(
    cluster: &mut Cluster,
    user: &str,
    add: &[String],
    remove: &[String],
) -> Result<Vec<UserGroups>> {
    let reply = ask(cluster, "the request for the user's groups", &change(user, add, remove)).await?;
    Ok(reply.context(UNKNOWN_CALL)?.users)
}

/// All users that have groups, sorted by name.
pub async fn list_groups(cluster: &mut Cluster) -> Result<Vec<UserGroups>> {
    known_groups(cluster).await?.context(UNKNOWN_CALL)
}

/// The same, or `None` if the broker doesn't know groups.
pub(crate) async fn known_groups(cluster: &mut Cluster) -> Result<Option<Vec<UserGroups>>> {
    let (mut call, mut users) = (UserGroupsCall::default(), Vec::new());
    loop {
        let Some(reply) = ask(cluster, "listing the groups of users", &call).await? else {
            return Ok(None);
        };
        users.extend(reply.users);
        if reply.next_user <= call.first_user {
            return Ok(Some(users));
        }
        call.first_user = reply.next_user;
    }
}

fn change(user: &str, add: &[String], remove: &[String]) -> UserGroupsCall {
    UserGroupsCall {
        change: Some(AlterUserGroupsRequest {
            user: user.to_owned(),
            add: add.to_vec(),
            remove: remove.to_vec(),
        }),
        ..UserGroupsCall::default()
    }
}

/// `None` if the broker doesn't know the call.
async fn ask(cluster: &mut Cluster, what: &str, call: &UserGroupsCall) -> Result<Option<UserGroupsReply>> {
    let reply = UserGroupsCall::reply_in(&cluster.call(&call.request()).await?)?;
    if let Some(reply) = &reply {
        accepted(
            what,
            i16::try_from(reply.error_code).unwrap_or(-1),
            Some(&reply.error_message),
        )?;
    }
    Ok(reply)
}
