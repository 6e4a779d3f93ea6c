//! Sets and deletes SCRAM credentials (KIP-554). A request may have one change per user. Each change succeeds or fails
//! independently. The delegation tokens that a user owns or has requested end when one of its credentials is deleted or
//! replaced, because whoever knew that password may have created them.

use std::collections::{BTreeMap, BTreeSet};

use access::NAME_BYTES_MAX;
use sasl::scram::{ITERATIONS, ScramMechanism};
use types::ErrorCode;

use super::limits::{CHANGES_MAX, check_count};
use crate::control::{ApiError, Decision};
use crate::image::MetadataImage;
use crate::proto::{
    AlterScramCredentialsRequest, AlterScramCredentialsResponse, MetadataRecord, RemoveDelegationToken,
    RemoveUserScramCredential, ScramUserResult, UserScramCredential,
};

/// The maximum number of users with SCRAM credentials. Every node keeps all of them in memory.
const USERS_MAX: usize = 250_000;
/// The maximum length of a salt, in bytes. Clients generate at most 64 bytes.
const SALT_BYTES_MAX: usize = 1_024;

pub(crate) fn alter_scram_credentials(
    image: &MetadataImage,
    request: &AlterScramCredentialsRequest,
) -> Result<Decision<AlterScramCredentialsResponse>, ApiError> {
    check_count(
        request.deletions.len() + request.upsertions.len(),
        CHANGES_MAX,
        "credentials in one request",
    )?;
    let is_new = |user: &&UserScramCredential| {
        ScramMechanism::ALL
            .iter()
            .all(|mechanism| image.scram_credential(&user.name, *mechanism).is_none())
    };
    let users = image.scram_user_count() + request.upsertions.iter().filter(is_new).count();
    check_count(users, USERS_MAX, "SCRAM users in a cluster")?;

    let deletions = request
        .deletions
        .iter()
        .map(|change| (&change.name, delete(image, change)));
    let upsertions = request.upsertions.iter().map(|change| (&change.name, upsert(change)));
    let mut by_user = BTreeMap::new();
    for (name, decided) in deletions.chain(upsertions) {
        let outcome = match by_user.remove(name) {
            None => decided,
            Some(Err(first)) => Err(first),
            Some(Ok(_)) => Err(ApiError::new(
                ErrorCode::DuplicateResource,
                "A user credential cannot be altered twice in the same request",
            )),
        };
        by_user.insert(name, outcome);
    }
    let results = by_user.iter().map(|(name, outcome)| {
        let error = outcome.as_ref().err();
        ScramUserResult {
            name: (*name).clone(),
            error_code: error.map_or(0, |error| error.code.code().into()),
            error_message: error.map(|error| error.message.clone()).unwrap_or_default(),
        }
    });
    let replaces = |change: &&UserScramCredential| {
        let held = ScramMechanism::from_code(change.mechanism).and_then(|it| image.scram_credential(&change.name, it));
        held.is_some_and(|held| held.stored_key != change.stored_key)
    };
    let replaced = request.upsertions.iter().filter(replaces).map(|change| &change.name);
    let revoked: BTreeSet<&String> = replaced
        .chain(request.deletions.iter().map(|change| &change.name))
        .filter(|name| by_user.get(name).is_some_and(Result::is_ok))
        .collect();
    let tokens = image
        .delegation_tokens()
        .filter(|token| revoked.contains(&token.owner) || revoked.contains(&token.requester));
    let removals = tokens.map(|token| {
        RemoveDelegationToken {
            token_id: token.token_id.clone(),
        }
        .into()
    });
    Ok(Decision {
        response: AlterScramCredentialsResponse {
            results: results.collect(),
        },
        records: by_user.into_values().flatten().chain(removals).collect(),
    })
}

fn delete(image: &MetadataImage, change: &RemoveUserScramCredential) -> Result<MetadataRecord, ApiError> {
    match image.scram_credential(&change.name, check_user(&change.name, change.mechanism)?) {
        Some(_) => Ok(change.clone().into()),
        None => Err(ApiError::new(
            ErrorCode::ResourceNotFound,
            "Attempt to delete a user credential that does not exist",
        )),
    }
}

fn upsert(change: &UserScramCredential) -> Result<MetadataRecord, ApiError> {
    check_user(&change.name, change.mechanism)?;
    let message = if change.iterations < *ITERATIONS.start() {
        "Too few iterations".to_owned()
    } else if change.iterations > *ITERATIONS.end() {
        "Too many iterations".to_owned()
    } else if change.name.len() > NAME_BYTES_MAX {
        format!("Username must not be longer than {NAME_BYTES_MAX} bytes")
    } else if change.salt.len() > SALT_BYTES_MAX {
        format!("Salt must not be longer than {SALT_BYTES_MAX} bytes")
    } else if change.stored_key.is_empty() {
        "Salted password must not be empty".to_owned()
    } else {
        return Ok(change.clone().into());
    };
    Err(ApiError::new(ErrorCode::UnacceptableCredential, message))
}

fn check_user(name: &str, mechanism: i32) -> Result<ScramMechanism, ApiError> {
    if name.is_empty() {
        return Err(ApiError::new(
            ErrorCode::UnacceptableCredential,
            "Username must not be empty",
        ));
    }
    ScramMechanism::from_code(mechanism)
        .ok_or_else(|| ApiError::new(ErrorCode::UnsupportedSaslMechanism, "Unknown SCRAM mechanism"))
}
