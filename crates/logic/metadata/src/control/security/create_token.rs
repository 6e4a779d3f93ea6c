//! Creates a delegation token (KIP-48). Any user may do so without an ACL, so the number and size of tokens are
//! limited.

use types::{ErrorCode, TimestampMs};

use super::limits::check_count;
use crate::control::{ApiError, Decision};
use crate::image::MetadataImage;
use crate::proto::{CreateTokenRequest, DelegationToken, Message};

/// The maximum number of delegation tokens, including expired ones that aren't removed yet. Every node keeps them in
/// memory.
const TOKENS_MAX: usize = 50_000;
/// The maximum number of tokens that one user may request, so that a single user can't use up `TOKENS_MAX`.
const TOKENS_OF_REQUESTER_MAX: usize = 10_000;
const RENEWERS_MAX: usize = 100;
const TOKEN_BYTES_MAX: usize = 4_096;

pub(crate) fn create_token(
    image: &MetadataImage,
    request: &CreateTokenRequest,
    now: TimestampMs,
) -> Result<Decision<DelegationToken>, ApiError> {
    // A request that was on its way during a disconnection would leave the user a login.
    if image.disconnected_at_ms(&request.requester) > Some(request.disconnected_at_ms) {
        let message = "an operator has disconnected the user";
        return Err(ApiError::new(ErrorCode::DelegationTokenRequestNotAllowed, message));
    }
    check_count(request.renewers.len(), RENEWERS_MAX, "renewers of a token")?;
    check_count(request.encoded_len(), TOKEN_BYTES_MAX, "bytes for the names in a token")?;
    let own = image
        .delegation_tokens()
        .filter(|token| token.requester == request.requester);
    check_count(
        own.count() + 1,
        TOKENS_OF_REQUESTER_MAX,
        "tokens that one user has requested",
    )?;
    check_count(image.delegation_tokens().count() + 1, TOKENS_MAX, "tokens in a cluster")?;
    let token = DelegationToken {
        token_id: request.token_id.clone(),
        owner: request.owner.clone(),
        requester: request.requester.clone(),
        renewers: request.renewers.clone(),
        issue_timestamp_ms: now.0,
        max_timestamp_ms: now.0.saturating_add(request.max_lifetime_ms),
        expiry_timestamp_ms: now.0.saturating_add(request.period_ms.min(request.max_lifetime_ms)),
    };
    Ok(Decision {
        records: vec![token.clone().into()],
        response: token,
    })
}
