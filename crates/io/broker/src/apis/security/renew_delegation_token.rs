//! RenewDelegationToken (39): the owner or a renewer extends a token's validity, up to its maximum lifetime.

use std::sync::Arc;

use metadata::proto;
use metadata::proto::control_request::Request;
use wire::messages::{RenewDelegationTokenRequest, RenewDelegationTokenResponse};

use super::tokens::{change_token, error_timestamp, find, limited_ms, settings};
use crate::apis::exchange::{Handled, decode, respond};
use crate::context::{ApiRequest, BrokerContext};

pub(crate) async fn handle(broker: Arc<BrokerContext>, request: ApiRequest) -> Handled {
    let body: RenewDelegationTokenRequest = decode(&request.header, request.body.clone())?;
    let changed = async {
        let (settings, user) = (settings(&broker, &request.client)?, &request.client.principal.name);
        let asked = proto::RenewTokenRequest {
            token_id: find(&broker, settings, user, &body.hmac).await?,
            user: user.clone(),
            period_ms: limited_ms(body.renew_period_ms, settings.expiry_time),
        };
        change_token(&broker, &request.client, Request::RenewToken(asked)).await
    };
    let response = RenewDelegationTokenResponse::default();
    let response = match changed.await {
        Ok(token) => response.with_expiry_timestamp_ms(token.expiry_timestamp_ms),
        Err(error) => response
            .with_error_code(error.code())
            .with_expiry_timestamp_ms(error_timestamp(error)),
    };
    respond(&request.header, &response)
}
