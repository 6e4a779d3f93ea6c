//! Common code of the share groups' handlers: whether they are served, and the messages of their errors.

use coordinator::ShareRefusal;
use metadata::features::serves_share_groups;
use types::ErrorCode;
use wire::protocol::StrBytes;

use crate::apis::exchange::text;
use crate::context::BrokerContext;

/// Fails with UNSUPPORTED_VERSION while `share.version` is 0.
pub(super) fn check_served(broker: &BrokerContext) -> Result<(), ErrorCode> {
    let is_served = serves_share_groups(&broker.shared.image.load());
    is_served.then_some(()).ok_or(ErrorCode::UnsupportedVersion)
}

/// The message for an error of the APIs 90 to 92. Kafka's tools print it, so every error has one.
pub(super) fn message_of(error: ErrorCode) -> Option<StrBytes> {
    Some(text(match error {
        ErrorCode::None => return None,
        ErrorCode::UnsupportedVersion => "Share groups are disabled: share.version is 0.",
        ErrorCode::GroupAuthorizationFailed => "Group authorization failed.",
        ErrorCode::TopicAuthorizationFailed => "Topic authorization failed.",
        ErrorCode::InvalidGroupId => "The group id is invalid.",
        ErrorCode::UnknownTopicOrPartition => "This server does not host this topic-partition.",
        other => return Some(text(&other.name())),
    }))
}

/// The message for the refusal of a whole request of the APIs 91 and 92.
pub(super) fn reason_for(refusal: &ShareRefusal) -> Option<StrBytes> {
    refusal
        .message
        .as_deref()
        .map(text)
        .or_else(|| message_of(refusal.error))
}
