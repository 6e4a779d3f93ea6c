//! Code shared by the delegation token APIs (KIP-48). A token's HMAC is derived from its id, and is never stored.

use std::time::Duration;

use config::security::TokenConfig;
use metadata::DelegationToken;
use metadata::proto::control_request::Request;
use metadata::proto::control_response::Response;
use sasl::scram::token_hmac;
use subtle::ConstantTimeEq;
use tokio::task::coop::consume_budget;
use tokio::time::Instant;
use types::ErrorCode;

use super::change::change;
use crate::clients::ClientConnection;
use crate::context::BrokerContext;

/// The only type of principal that can log in.
pub(super) const USER: &str = "User";
/// From this version on, responses include a token's requester (KIP-373).
pub(super) const REQUESTER_SINCE: i16 = 3;

/// The delegation token settings, if the client may manage tokens.
pub(super) fn settings<'a>(broker: &'a BrokerContext, client: &ClientConnection) -> Result<&'a TokenConfig, ErrorCode> {
    if !client.may_use_tokens {
        return Err(ErrorCode::DelegationTokenRequestNotAllowed);
    }
    broker
        .config
        .security
        .tokens
        .as_ref()
        .ok_or(ErrorCode::DelegationTokenAuthDisabled)
}

/// Caps the token duration that a client requests at the configured duration. A request of zero or less gets the
/// configured duration.
pub(super) fn limited_ms(asked_ms: i64, configured: Duration) -> i64 {
    let configured_ms = i64::try_from(configured.as_millis()).unwrap_or(i64::MAX);
    if asked_ms > 0 {
        asked_ms.min(configured_ms)
    } else {
        configured_ms
    }
}

/// Finds the id of the token with this HMAC. The user's own tokens are tried first. The search computes one HMAC per
/// token, so it regularly yields to other tasks.
pub(super) async fn find(
    broker: &BrokerContext,
    settings: &TokenConfig,
    user: &str,
    hmac: &[u8],
) -> Result<String, ErrorCode> {
    let image = broker.shared.image.load_full();
    let (own, others): (Vec<_>, Vec<_>) = image.delegation_tokens().partition(|token| token.names(user));
    for token in own.into_iter().chain(others) {
        if token_hmac(&settings.secret_key, &token.token_id).ct_eq(hmac).into() {
            return Ok(token.token_id.clone());
        }
        consume_budget().await;
    }
    Err(ErrorCode::DelegationTokenNotFound)
}

/// Sends a token change to the controller, and returns the changed token.
pub(super) async fn change_token(
    broker: &BrokerContext,
    client: &ClientConnection,
    request: Request,
) -> Result<DelegationToken, ErrorCode> {
    match change(broker, client, request).await {
        Ok(Response::CreateToken(token) | Response::RenewToken(token) | Response::ExpireToken(token)) => Ok(token),
        Ok(_) => Err(ErrorCode::UnknownServerError),
        Err(refused) => {
            // The reason is logged, because these error codes don't explain it and the response has no message field.
            if matches!(refused.code, ErrorCode::PolicyViolation | ErrorCode::UnsupportedVersion)
                && broker.apis.creation_warnings.is_due(&refused.message, Instant::now())
            {
                tracing::warn!(reason = refused.message, "refused a delegation token request");
            }
            Err(refused.code)
        }
    }
}

/// The value of the timestamps in an error response. Kafka sends -1 if a broker refuses, and 0 if the controller does.
pub(super) fn error_timestamp(error: ErrorCode) -> i64 {
    match error {
        ErrorCode::DelegationTokenRequestNotAllowed
        | ErrorCode::DelegationTokenAuthorizationFailed
        | ErrorCode::InvalidPrincipalType => -1,
        _ => 0,
    }
}
