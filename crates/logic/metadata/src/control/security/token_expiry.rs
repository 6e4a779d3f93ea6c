//! Changes the expiry time of delegation tokens, and removes expired ones. The checks run in the same order as Kafka's.

use types::{ErrorCode, TimestampMs};

use crate::control::{ApiError, Decision};
use crate::image::MetadataImage;
use crate::proto::{
    DelegationToken, ExpireTokenRequest, MetadataRecord, RemoveDelegationToken, RemoveExpiredTokensRequest,
    RemoveExpiredTokensResponse, RenewTokenRequest,
};

pub(crate) fn renew_token(
    image: &MetadataImage,
    request: &RenewTokenRequest,
    now: TimestampMs,
) -> Result<Decision<DelegationToken>, ApiError> {
    let token = find(image, &request.token_id)?;
    let renewed = expire_after(token, request.period_ms, now)?;
    check_renewer(token, &request.user)?;
    Ok(renewed)
}

pub(crate) fn expire_token(
    image: &MetadataImage,
    request: &ExpireTokenRequest,
    now: TimestampMs,
) -> Result<Decision<DelegationToken>, ApiError> {
    let token = find(image, &request.token_id)?;
    check_renewer(token, &request.user)?;
    if request.period_ms >= 0 {
        return expire_after(token, request.period_ms, now);
    }
    Ok(Decision {
        records: vec![removal(token)],
        response: DelegationToken {
            expiry_timestamp_ms: now.0,
            ..token.clone()
        },
    })
}

pub(crate) fn remove_expired_tokens(
    image: &MetadataImage,
    _: &RemoveExpiredTokensRequest,
    now: TimestampMs,
) -> Decision<RemoveExpiredTokensResponse> {
    let expired = image.delegation_tokens().filter(|token| token.is_expired(now));
    Decision {
        records: expired.map(removal).collect(),
        response: RemoveExpiredTokensResponse {},
    }
}

fn find<'a>(image: &'a MetadataImage, id: &str) -> Result<&'a DelegationToken, ApiError> {
    image
        .delegation_token(id)
        .ok_or_else(|| ApiError::new(ErrorCode::DelegationTokenNotFound, "the token doesn't exist"))
}

fn check_renewer(token: &DelegationToken, user: &String) -> Result<(), ApiError> {
    if token.owner == *user || token.renewers.contains(user) {
        return Ok(());
    }
    Err(ApiError::new(
        ErrorCode::DelegationTokenOwnerMismatch,
        "the user is neither the token's owner nor a renewer",
    ))
}

fn expire_after(
    token: &DelegationToken,
    period_ms: i64,
    now: TimestampMs,
) -> Result<Decision<DelegationToken>, ApiError> {
    if token.is_expired(now) {
        return Err(ApiError::new(
            ErrorCode::DelegationTokenExpired,
            "the token has expired",
        ));
    }
    let token = DelegationToken {
        expiry_timestamp_ms: now.0.saturating_add(period_ms).min(token.max_timestamp_ms),
        ..token.clone()
    };
    Ok(Decision {
        records: vec![token.clone().into()],
        response: token,
    })
}

fn removal(token: &DelegationToken) -> MetadataRecord {
    RemoveDelegationToken {
        token_id: token.token_id.clone(),
    }
    .into()
}
