//! The call of `proto/user_groups.proto`, in a tagged field of DescribeCluster.

use access::{Operation, Resource, ResourceType};
use bytes::Bytes;
use metadata::MetadataImage;
use metadata::levels::Level;
use metadata::proto::control_request::Request;
use metadata::proto::control_response::Response;
use metadata::proto::{Message, UserGroups, UserGroupsCall, UserGroupsReply};
use types::ErrorCode;
use wire::OwnCall as _;
use wire::messages::DescribeClusterResponse;

use crate::apis::access::{RequestAccess, denied};
use crate::apis::controller_call::{ApiError, DEFAULT_TIMEOUT_MS, ask_controller, mismatched};
use crate::clients::ClientConnection;
use crate::context::NodeContext;

/// It bounds the decoded names.
const CALL_BYTES_MAX: usize = 128 << 10;
/// A reply takes no further user after this size.
const PAGE_BYTES: usize = 256 << 10;

pub(crate) async fn handle(
    node: &NodeContext,
    client: &ClientConnection,
    access: RequestAccess<'_>,
    call: Bytes,
) -> DescribeClusterResponse {
    let reply = answer(node, client, access, call).await;
    UserGroupsCall::response(&reply_or_error!(UserGroupsReply, reply))
}

async fn answer(
    node: &NodeContext,
    client: &ClientConnection,
    access: RequestAccess<'_>,
    call: Bytes,
) -> Result<UserGroupsReply, ApiError> {
    let check = |operation| {
        access
            .check(operation, Resource::CLUSTER)
            .map_err(|_| denied(ResourceType::Cluster))
    };
    // Alter implies Describe.
    check(Operation::Describe)?;
    let Some(Ok(call)) = (call.len() <= CALL_BYTES_MAX).then(|| UserGroupsCall::decode(call)) else {
        let message = format!("the call is malformed, or has more than {CALL_BYTES_MAX} bytes");
        return Err(ApiError::new(ErrorCode::InvalidRequest, message));
    };
    let image = node.shared.image.load_full();
    let Some(change) = call.change else {
        return Ok(page(&image, &call.first_user));
    };
    let may_have_token_groups = node.security.may_have_token_groups(&change.user, &image);
    let groups = if change.add.is_empty() && change.remove.is_empty() {
        UserGroups::new(&change.user, image.acls().memberships().of(&change.user))
    } else {
        check(Operation::Alter)?;
        if image.level() < Level::USER_GROUPS {
            let message = "groups need a finished upgrade: run `klamm cluster upgrade finish`";
            return Err(ApiError::new(ErrorCode::UnsupportedVersion, message));
        }
        match ask_controller(node, client, Request::AlterUserGroups(change), DEFAULT_TIMEOUT_MS).await? {
            Response::AlterUserGroups(groups) => groups,
            _ => return Err(mismatched()),
        }
    };
    Ok(UserGroupsReply {
        users: vec![groups],
        may_have_token_groups,
        ..UserGroupsReply::default()
    })
}

fn page(image: &MetadataImage, first_user: &str) -> UserGroupsReply {
    let (mut reply, mut bytes) = (UserGroupsReply::default(), 0);
    for (user, groups) in image.acls().memberships().starting_at(first_user) {
        if bytes >= PAGE_BYTES {
            reply.next_user = user.to_owned();
            break;
        }
        let groups = UserGroups::new(user, groups);
        bytes += groups.encoded_len();
        reply.users.push(groups);
    }
    reply
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_pages_have_each_user_once() {
        let (mut image, users) = (
            MetadataImage::new(),
            Vec::from_iter((1_000..2_200).map(|it| it.to_string())),
        );
        for user in users.clone() {
            let groups = vec!["g".repeat(500)];
            image.replay(&UserGroups { user, groups }.into()).unwrap();
        }
        let mut pages = vec![page(&image, "")];
        while let Some(last) = pages.last().filter(|last| !last.next_user.is_empty()) {
            pages.push(page(&image, &last.next_user));
        }
        assert_eq!(pages.len(), 3);
        assert!(pages.into_iter().flat_map(|it| it.users).map(|it| it.user).eq(users));
    }
}
