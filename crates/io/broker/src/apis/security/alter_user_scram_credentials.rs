//! AlterUserScramCredentials (51, KIP-554): sets and deletes the credentials of SCRAM users.

use std::collections::BTreeSet;
use std::sync::Arc;

use metadata::proto;
use metadata::proto::control_request::Request;
use metadata::proto::control_response::Response;
use sasl::scram::{ScramCredential, ScramMechanism};
use wire::messages::alter_user_scram_credentials_request::ScramCredentialUpsertion;
use wire::messages::alter_user_scram_credentials_response::AlterUserScramCredentialsResult;
use wire::messages::{AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse};

use super::change::change;
use crate::apis::controller_call::{ApiError, error_code, error_of, message_of};
use crate::apis::exchange::{Handled, decode, respond, text};
use crate::context::{ApiRequest, BrokerContext};

pub(crate) async fn handle(broker: Arc<BrokerContext>, request: ApiRequest) -> Handled {
    let body: AlterUserScramCredentialsRequest = decode(&request.header, request.body.clone())?;
    let deletions = body.deletions.iter().map(|deletion| proto::RemoveUserScramCredential {
        name: deletion.name.to_string(),
        mechanism: deletion.mechanism.into(),
    });
    let asked = proto::AlterScramCredentialsRequest {
        deletions: deletions.collect(),
        upsertions: body.upsertions.iter().map(with_keys).collect(),
    };
    let answer = match change(&broker, &request.client, Request::AlterScramCredentials(asked)).await {
        Ok(Response::AlterScramCredentials(answer)) => answer,
        other => return refuse(&request, &error_of(other)),
    };
    let results = answer.results.iter().map(|result| {
        AlterUserScramCredentialsResult::default()
            .with_user(text(&result.name))
            .with_error_code(error_code(result.error_code).code())
            .with_error_message(message_of(&result.error_message))
    });
    let response = AlterUserScramCredentialsResponse::default().with_results(results.collect());
    respond(&request.header, &response)
}

/// Derives the credential's keys. An invalid credential is passed on without keys, and the controller reports the
/// error.
fn with_keys(user: &ScramCredentialUpsertion) -> proto::UserScramCredential {
    let iterations = u32::try_from(user.iterations).unwrap_or(0);
    match ScramMechanism::from_code(user.mechanism.into()) {
        Some(mechanism) if !user.salted_password.is_empty() => {
            let credential =
                ScramCredential::from_salted_password(mechanism, &user.salted_password, &user.salt, iterations);
            proto::UserScramCredential::new(&user.name, mechanism, credential)
        }
        _ => proto::UserScramCredential {
            name: user.name.to_string(),
            mechanism: user.mechanism.into(),
            iterations,
            ..Default::default()
        },
    }
}

pub(crate) fn refuse(request: &ApiRequest, refused: &ApiError) -> Handled {
    let body: AlterUserScramCredentialsRequest = decode(&request.header, request.body.clone())?;
    let mut users: BTreeSet<_> = body.deletions.into_iter().map(|user| user.name).collect();
    users.extend(body.upsertions.into_iter().map(|user| user.name));
    let results = users.into_iter().map(|user| {
        AlterUserScramCredentialsResult::default()
            .with_user(user)
            .with_error_code(refused.code.code())
            .with_error_message(refused.text())
    });
    let response = AlterUserScramCredentialsResponse::default().with_results(results.collect());
    respond(&request.header, &response)
}
