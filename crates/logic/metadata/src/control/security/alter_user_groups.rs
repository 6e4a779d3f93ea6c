//! Adds a user to groups, and removes it from groups. The user needs no credential, because it may log in with a
//! certificate or a Kerberos ticket.

use std::collections::BTreeSet;

use access::{GROUP_NAME_BYTES_MAX, GROUPS_MAX, NAME_BYTES_MAX, WILDCARD};
use types::ErrorCode;

use super::limits::check_count;
use crate::control::{ApiError, Decision};
use crate::image::MetadataImage;
use crate::proto::{AlterUserGroupsRequest, UserGroups};

/// The maximum number of pairs of a user and a group. Every node keeps all of them in memory.
const MEMBERSHIPS_MAX: usize = 250_000;

pub(crate) fn alter_user_groups(
    image: &MetadataImage,
    request: &AlterUserGroupsRequest,
) -> Result<Decision<UserGroups>, ApiError> {
    check_name("user", &request.user, NAME_BYTES_MAX)?;
    let memberships = image.acls().memberships();
    let old = memberships.of(&request.user).names();
    let mut groups = BTreeSet::from_iter(old);
    for name in &request.add {
        check_name("group", name, GROUP_NAME_BYTES_MAX)?;
        groups.insert(name);
    }
    for name in &request.remove {
        groups.remove(name);
    }
    check_count(groups.len(), GROUPS_MAX, "groups of a user")?;
    let count = memberships.count() - old.len() + groups.len();
    check_count(count, MEMBERSHIPS_MAX, "members of groups in a cluster")?;
    let response = UserGroups {
        user: request.user.clone(),
        groups: groups.into_iter().cloned().collect(),
    };
    Ok(Decision {
        records: Vec::from_iter((response.groups != old).then(|| response.clone().into())),
        response,
    })
}

fn check_name(kind: &str, name: &str, bytes_max: usize) -> Result<(), ApiError> {
    if (1..=bytes_max).contains(&name.len()) && name != WILDCARD {
        return Ok(());
    }
    let message = format!("the name of a {kind} has 1 to {bytes_max} bytes, and isn't '*'");
    Err(ApiError::new(ErrorCode::InvalidRequest, message))
}
