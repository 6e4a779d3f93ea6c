//! Common code of the group APIs: sends requests to the group's coordinator, and converts strings from and to the
//! protocol's types.

use std::sync::atomic::Ordering;

use access::{Operation, Resource};
use coordinator::{CommitOrigin, GroupRequest, LATE_COMMIT, OffsetCommitResponse};
use replicas::ResponseRoom;
use tokio::time::Instant;
use types::{ErrorCode, ProducerId};
use wire::messages::GroupId;
use wire::protocol::StrBytes;

use crate::apis::access::RequestAccess;
use crate::apis::exchange::{ApiFault, text};
use crate::context::BrokerContext;

/// The message for a client that may describe a group, but not all topics that are assigned in it.
pub(crate) const HIDDEN_TOPICS: &str =
    "The group has described topic(s) that the client is not authorized to describe.";

/// Sends a request to the group's coordinator. `pick` extracts the expected kind of reply.
///
/// # Errors
/// The coordinator's error code.
pub(crate) async fn ask<T>(
    broker: &BrokerContext,
    group_id: &str,
    request: GroupRequest,
    pick: fn(coordinator::GroupResponse) -> Option<T>,
) -> Result<T, ErrorCode> {
    let answer = broker.groups.ask(group_id, request).await?;
    pick(answer).ok_or(ErrorCode::UnknownServerError)
}

/// Like [`ask`], for a listing. The coordinator counts its answer towards `room`.
///
/// # Errors
/// As [`ask`].
pub(crate) async fn read<T>(
    broker: &BrokerContext,
    room: &ResponseRoom,
    group_id: &str,
    request: GroupRequest,
    pick: fn(coordinator::GroupResponse) -> Option<T>,
) -> Result<T, ErrorCode> {
    let answer = broker.groups.read(group_id, request, room).await?;
    pick(answer).ok_or(ErrorCode::UnknownServerError)
}

/// Makes a function that extracts one variant of the group coordinator's response.
macro_rules! pick {
    ($kind:ident) => {
        |answer| match answer {
            coordinator::GroupResponse::$kind(response) => Some(response),
            _ => None,
        }
    };
}
pub(crate) use pick;

/// Returns the error code for the `position`-th partition of an offset commit. If the whole commit failed, returns that
/// error.
pub(crate) fn commit_error(answer: &Result<OffsetCommitResponse, ErrorCode>, position: usize) -> ErrorCode {
    match answer.as_ref().map(|answer| answer.partitions.get(position)) {
        Ok(Some(result)) => result.error,
        Ok(None) => ErrorCode::UnknownServerError,
        Err(error) => *error,
    }
}

/// What the coordinator needs to recognise a late copy of a commit.
pub(super) fn commit_origin(broker: &BrokerContext, producer: Option<ProducerId>) -> CommitOrigin {
    CommitOrigin {
        next_connection: broker.apis.next_connection.load(Ordering::Relaxed),
        producer,
    }
}

/// Closes the connection of a commit that may be a late copy.
pub(super) fn check_not_late(answer: &Result<OffsetCommitResponse, ErrorCode>) -> Result<(), ApiFault> {
    if answer.is_ok() && commit_error(answer, 0) == LATE_COMMIT {
        return Err(ApiFault::LateCopy);
    }
    Ok(())
}

/// Logs why a client can't join a group, if no retry helps. Some clients show only the error code, or nothing.
pub(crate) fn log_refused_join(broker: &BrokerContext, group_id: &str, error: ErrorCode, reason: Option<&str>) {
    const LASTING: &[ErrorCode] = &[
        ErrorCode::GroupIdNotFound,
        ErrorCode::GroupMaxSizeReached,
        ErrorCode::InconsistentGroupProtocol,
        ErrorCode::InvalidRegularExpression,
        ErrorCode::InvalidSessionTimeout,
        ErrorCode::UnreleasedInstanceId,
        ErrorCode::UnsupportedAssignor,
        ErrorCode::UnsupportedVersion,
    ];
    // Both texts may come from the client.
    let shortened = |text: &str| text[..text.floor_char_boundary(500)].to_owned();
    if LASTING.contains(&error) {
        let (group, reason) = (shortened(group_id), reason.map(shortened));
        if broker
            .apis
            .join_warnings
            .is_due(&format!("{error:?} {group}"), Instant::now())
        {
            tracing::warn!(group, ?error, reason, "refused a client that tries to join a group");
        }
    }
}

/// Converts optional text from the wire.
pub(crate) fn owned(text: Option<StrBytes>) -> Option<String> {
    text.map(|text| text.to_string())
}

/// Converts optional text for the wire.
pub(crate) fn wire_text(value: Option<&str>) -> Option<StrBytes> {
    value.map(text)
}

/// Converts a group id for the wire.
pub(crate) fn wire_group(group_id: &str) -> GroupId {
    GroupId(text(group_id))
}

/// Checks that the client may perform `operation` on the group, and that the group id isn't empty. An empty group id is
/// valid only for storing offsets.
///
/// # Errors
/// GROUP_AUTHORIZATION_FAILED without the permission, or INVALID_GROUP_ID if the group id is empty.
pub(crate) fn check_group(
    access: &RequestAccess<'_>,
    operation: Operation,
    group_id: &GroupId,
) -> Result<(), ErrorCode> {
    access.check(operation, Resource::group(&group_id.0))?;
    if group_id.0.is_empty() {
        Err(ErrorCode::InvalidGroupId)
    } else {
        Ok(())
    }
}
