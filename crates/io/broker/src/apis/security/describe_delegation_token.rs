//! DescribeDelegationToken (41): the tokens that the client may see. As in Kafka, the response has their HMACs.

use std::collections::BTreeSet;
use std::sync::Arc;

use access::{Operation, Resource, ResourceType};
use metadata::DelegationToken;
use sasl::scram::token_hmac;
use tokio::task::coop::consume_budget;
use wire::messages::describe_delegation_token_response::{DescribedDelegationToken, DescribedDelegationTokenRenewer};
use wire::messages::{DescribeDelegationTokenRequest, DescribeDelegationTokenResponse};

use super::tokens::{REQUESTER_SINCE, USER, settings};
use crate::apis::access::RequestAccess;
use crate::apis::exchange::{Handled, decode, respond, text};
use crate::apis::listing::Listing;
use crate::context::{ApiRequest, BrokerContext};

pub(crate) async fn handle(broker: Arc<BrokerContext>, request: ApiRequest) -> Handled {
    let body: DescribeDelegationTokenRequest = decode(&request.header, request.body.clone())?;
    let response = DescribeDelegationTokenResponse::default();
    let settings = match settings(&broker, &request.client) {
        Ok(settings) => settings,
        Err(error) => return respond(&request.header, &response.with_error_code(error.code())),
    };
    let access = RequestAccess::new(&broker, &request.client, request.header.api_key);
    let may_see = |operation, resource_type, name: &str| access.may_see(operation, Resource { resource_type, name });
    let is_visible = |token: &DelegationToken| {
        token.names(&request.client.principal.name)
            || may_see(Operation::Describe, ResourceType::DelegationToken, &token.token_id)
            || may_see(
                Operation::DescribeTokens,
                ResourceType::User,
                &format!("{USER}:{}", token.owner),
            )
    };
    let wanted: BTreeSet<&str> = body
        .owners
        .iter()
        .flatten()
        .filter(|owner| owner.principal_type.as_str() == USER)
        .map(|owner| owner.principal_name.as_str())
        .collect();
    let is_wanted = |token: &DelegationToken| {
        let mut users = token.renewers.iter().chain([&token.owner, &token.requester]);
        body.owners.is_none() || users.any(|user| wanted.contains(user.as_str()))
    };
    let image = broker.shared.image.load_full();
    let mut tokens = Listing::new(&broker, &request.header, &request.room);
    for token in Vec::from_iter(image.delegation_tokens()) {
        if is_wanted(token) && is_visible(token) {
            let hmac = token_hmac(&settings.secret_key, &token.token_id);
            tokens.push(&to_response(token, request.header.api_version).with_hmac(hmac.into()))?;
        }
        consume_budget().await;
    }
    tokens.respond(|tokens| response.clone().with_tokens(tokens))
}

fn to_response(token: &DelegationToken, version: i16) -> DescribedDelegationToken {
    let renewers = token.renewers.iter().map(|renewer| {
        DescribedDelegationTokenRenewer::default()
            .with_principal_type(text(USER))
            .with_principal_name(text(renewer))
    });
    let described = DescribedDelegationToken::default()
        .with_principal_type(text(USER))
        .with_principal_name(text(&token.owner))
        .with_issue_timestamp(token.issue_timestamp_ms)
        .with_expiry_timestamp(token.expiry_timestamp_ms)
        .with_max_timestamp(token.max_timestamp_ms)
        .with_token_id(text(&token.token_id))
        .with_renewers(renewers.collect());
    if version < REQUESTER_SINCE {
        return described;
    }
    described
        .with_token_requester_principal_type(text(USER))
        .with_token_requester_principal_name(text(&token.requester))
}
