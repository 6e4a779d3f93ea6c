//! ExpireDelegationToken (40): the owner or a renewer removes a token, or sets its expiry time.

use std::sync::Arc;

use metadata::proto;
use metadata::proto::control_request::Request;
use wire::messages::{ExpireDelegationTokenRequest, ExpireDelegationTokenResponse};

use super::tokens::{change_token, error_timestamp, find, settings};
use crate::apis::exchange::{Handled, decode, respond};
use crate::context::{ApiRequest, BrokerContext};

pub(crate) async fn handle(broker: Arc<BrokerContext>, request: ApiRequest) -> Handled {
    let body: ExpireDelegationTokenRequest = decode(&request.header, request.body.clone())?;
    let changed = async {
        let (settings, user) = (settings(&broker, &request.client)?, &request.client.principal.name);
        let asked = proto::ExpireTokenRequest {
            token_id: find(&broker, settings, user, &body.hmac).await?,
            user: user.clone(),
            period_ms: body.expiry_time_period_ms,
        };
        change_token(&broker, &request.client, Request::ExpireToken(asked)).await
    };
    let response = ExpireDelegationTokenResponse::default();
    let response = match changed.await {
        Ok(token) => response.with_expiry_timestamp_ms(token.expiry_timestamp_ms),
        Err(error) => response
            .with_error_code(error.code())
            .with_expiry_timestamp_ms(error_timestamp(error)),
    };
    respond(&request.header, &response)
}
