//! CreateDelegationToken (38): creates a token for the client. With the CREATE_TOKENS permission, the owner may be
//! another user (KIP-373).

use std::sync::Arc;

use access::{Operation, Resource, ResourceType};
use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine as _};
use metadata::proto;
use metadata::proto::control_request::Request;
use sasl::scram::token_hmac;
use types::ErrorCode;
use wire::messages::{CreateDelegationTokenRequest, CreateDelegationTokenResponse};

use super::tokens::{REQUESTER_SINCE, USER, change_token, error_timestamp, limited_ms, settings};
use crate::apis::access::RequestAccess;
use crate::apis::exchange::{Handled, decode, respond, text};
use crate::context::{ApiRequest, BrokerContext};

pub(crate) async fn handle(broker: Arc<BrokerContext>, request: ApiRequest) -> Handled {
    let body: CreateDelegationTokenRequest = decode(&request.header, request.body.clone())?;
    let requester = request.client.principal.name.as_str();
    let (owner_type, owner) = match body.owner_principal_name.as_deref() {
        None | Some("") => (USER, requester),
        Some(name) => (body.owner_principal_type.as_deref().unwrap_or_default(), name),
    };
    let mut response = create(&broker, &request, &body, (owner_type, owner))
        .await
        .unwrap_or_else(refusal)
        .with_principal_type(text(owner_type))
        .with_principal_name(text(owner));
    if request.header.api_version >= REQUESTER_SINCE {
        response.token_requester_principal_type = text(USER);
        response.token_requester_principal_name = text(requester);
    }
    respond(&request.header, &response)
}

async fn create(
    broker: &BrokerContext,
    request: &ApiRequest,
    body: &CreateDelegationTokenRequest,
    (owner_type, owner): (&str, &str),
) -> Result<CreateDelegationTokenResponse, ErrorCode> {
    let client = &request.client;
    if !client.may_use_tokens {
        return Err(ErrorCode::DelegationTokenRequestNotAllowed);
    }
    if owner_type != USER || owner != client.principal.name {
        let owner = Resource {
            resource_type: ResourceType::User,
            name: &format!("{owner_type}:{owner}"),
        };
        RequestAccess::new(broker, client, request.header.api_key).check(Operation::CreateTokens, owner)?;
    }
    // Unlike Kafka, Klamm refuses an owner whose principal type isn't `User`. A token of such an owner would log in as
    // the `User` with the same name.
    if owner_type != USER
        || body
            .renewers
            .iter()
            .any(|renewer| renewer.principal_type.as_str() != USER)
    {
        return Err(ErrorCode::InvalidPrincipalType);
    }
    let settings = settings(broker, client)?;
    let asked = proto::CreateTokenRequest {
        // The broker generates the token id. The controller's random generator has only a 64-bit seed, which is too
        // weak for token ids.
        token_id: BASE64_URL_SAFE_NO_PAD.encode(broker.new_uuid.new_uuid()),
        owner: owner.to_owned(),
        requester: client.principal.name.clone(),
        renewers: body
            .renewers
            .iter()
            .map(|renewer| renewer.principal_name.to_string())
            .collect(),
        max_lifetime_ms: limited_ms(body.max_lifetime_ms, settings.max_lifetime),
        period_ms: limited_ms(i64::MAX, settings.expiry_time),
        disconnected_at_ms: client.disconnected_at_ms.unwrap_or(0),
    };
    let token = change_token(broker, client, Request::CreateToken(asked)).await?;
    Ok(CreateDelegationTokenResponse::default()
        .with_issue_timestamp_ms(token.issue_timestamp_ms)
        .with_expiry_timestamp_ms(token.expiry_timestamp_ms)
        .with_max_timestamp_ms(token.max_timestamp_ms)
        .with_token_id(text(&token.token_id))
        .with_hmac(token_hmac(&settings.secret_key, &token.token_id).into()))
}

fn refusal(error: ErrorCode) -> CreateDelegationTokenResponse {
    let timestamp = error_timestamp(error);
    CreateDelegationTokenResponse::default()
        .with_error_code(error.code())
        .with_issue_timestamp_ms(timestamp)
        .with_expiry_timestamp_ms(timestamp)
        .with_max_timestamp_ms(timestamp)
}
