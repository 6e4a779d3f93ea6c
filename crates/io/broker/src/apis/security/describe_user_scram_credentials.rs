//! DescribeUserScramCredentials (50, KIP-554): the mechanisms and iterations of users, never their salts or keys.

use std::collections::BTreeMap;
use std::sync::Arc;

use config::security::{SaslLogin, SecurityConfig};
use metadata::MetadataImage;
use metadata::proto::{Finding, FindingKind};
use sasl::scram::ScramMechanism;
use types::ErrorCode;
use wire::NODE_LOGIN_TAG;
use wire::messages::describe_user_scram_credentials_response::{CredentialInfo, DescribeUserScramCredentialsResult};
use wire::messages::{DescribeUserScramCredentialsRequest, DescribeUserScramCredentialsResponse};

use crate::apis::controller_call::ApiError;
use crate::apis::exchange::{Handled, decode, respond, text};
use crate::apis::listing::Listing;
use crate::context::{ApiRequest, BrokerContext};

pub(crate) async fn handle(broker: Arc<BrokerContext>, request: ApiRequest) -> Handled {
    let body: DescribeUserScramCredentialsRequest = decode(&request.header, request.body.clone())?;
    let image = broker.shared.image.load();
    let mut times_named = BTreeMap::new();
    for user in body.users.iter().flatten() {
        *times_named.entry(user.name.as_str()).or_default() += 1;
    }
    if times_named.is_empty() {
        times_named.extend(image.scram_users().map(|user| (user, 1)));
    }
    let is_asked = body.unknown_tagged_fields.contains_key(&NODE_LOGIN_TAG);
    let results = times_named.into_iter().map(|(user, times)| {
        let mut result = describe(&image, user, times);
        if is_asked {
            let used = own_mechanisms(&broker.config.security, user);
            result.unknown_tagged_fields.insert(NODE_LOGIN_TAG, used.into());
        }
        result
    });
    Listing::of(&broker, &request, results)?
        .respond(|all| DescribeUserScramCredentialsResponse::default().with_results(all))
}

/// The codes of the mechanisms with which this node logs in to brokers or controllers as the user `name`.
fn own_mechanisms(security: &SecurityConfig, name: &str) -> Vec<u8> {
    let used = own_logins(security).filter(|(user, _)| *user == name);
    used.map(|(_, mechanism)| mechanism as u8).collect()
}

/// This node's logins that have no credential. Its open connections hide that until they close.
pub(in crate::apis) fn missing_own_users(security: &SecurityConfig, image: &MetadataImage) -> Vec<Finding> {
    let missing = own_logins(security)
        .filter(|(user, mechanism)| image.cluster_id().is_some() && image.scram_credential(user, *mechanism).is_none());
    let findings = missing.map(|(user, mechanism)| Finding {
        kind: FindingKind::NodeUserMissing.into(),
        path: user.to_owned(),
        reason: mechanism.name().to_owned(),
        ..Finding::default()
    });
    findings.collect()
}

fn own_logins(security: &SecurityConfig) -> impl Iterator<Item = (&str, ScramMechanism)> {
    let logins = [&security.to_brokers.sasl, &security.to_controllers.sasl];
    logins.into_iter().filter_map(|login| match login {
        Some(SaslLogin::Scram {
            mechanism,
            user,
            is_token: false,
            ..
        }) => Some((user.as_str(), *mechanism)),
        _ => None,
    })
}

fn describe(image: &MetadataImage, user: &str, times_named: usize) -> DescribeUserScramCredentialsResult {
    let credentials = ScramMechanism::ALL.into_iter().filter_map(|mechanism| {
        let iterations = image.scram_credential(user, mechanism)?.iterations.cast_signed();
        Some(
            CredentialInfo::default()
                .with_mechanism(mechanism as i8)
                .with_iterations(iterations),
        )
    });
    let credentials: Vec<_> = credentials.collect();
    let result = DescribeUserScramCredentialsResult::default().with_user(text(user));
    let (code, message) = if times_named > 1 {
        (
            ErrorCode::DuplicateResource,
            "Cannot describe SCRAM credentials for the same user twice in a single request",
        )
    } else if credentials.is_empty() {
        (
            ErrorCode::ResourceNotFound,
            "Attempt to describe a user credential that does not exist",
        )
    } else {
        return result.with_credential_infos(credentials);
    };
    result
        .with_error_code(code.code())
        .with_error_message(Some(text(&format!("{message}: {user}"))))
}

pub(crate) fn refuse(request: &ApiRequest, refused: &ApiError) -> Handled {
    let body: DescribeUserScramCredentialsRequest = decode(&request.header, request.body.clone())?;
    // As in Kafka, the response has one error result per requested user, and leaves the user names empty.
    let result = DescribeUserScramCredentialsResult::default()
        .with_error_code(refused.code.code())
        .with_error_message(refused.text());
    let response = DescribeUserScramCredentialsResponse::default()
        .with_error_code(refused.code.code())
        .with_error_message(refused.text())
        .with_results(vec![result; body.users.map_or(0, |users| users.len())]);
    respond(&request.header, &response)
}
