//! Disconnects a user on all nodes. The delegation tokens that it owns or has requested end, too.

use access::NAME_BYTES_MAX;
use types::{ErrorCode, TimestampMs};

use crate::control::{ApiError, Decision};
use crate::image::MetadataImage;
use crate::proto::{DisconnectCall, MetadataRecord, RemoveDelegationToken, UserDisconnection};

pub(crate) fn disconnect_user(
    image: &MetadataImage,
    DisconnectCall { name, .. }: &DisconnectCall,
    now: TimestampMs,
) -> Result<Decision<UserDisconnection>, ApiError> {
    if !(1..=NAME_BYTES_MAX).contains(&name.len()) {
        let message = format!("a user's name must have 1 to {NAME_BYTES_MAX} bytes");
        return Err(ApiError::new(ErrorCode::InvalidRequest, message));
    }
    let after_last_ms = image.disconnected_at_ms(name).map_or(0, |last| last.saturating_add(1));
    let response = UserDisconnection {
        name: name.clone(),
        time_ms: now.0.max(after_last_ms),
    };
    let tokens = image
        .delegation_tokens()
        .filter(|token| token.owner == *name || token.requester == *name);
    let removals = tokens.map(|token| {
        let token_id = token.token_id.clone();
        MetadataRecord::from(RemoveDelegationToken { token_id })
    });
    Ok(Decision {
        records: removals.chain([response.clone().into()]).collect(),
        response,
    })
}
