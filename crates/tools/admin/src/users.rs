//! The SCRAM credentials of users (KIP-554). Passwords are salted and hashed on the client, and never sent in plain
//! form.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result, ensure};
use config::security::SaslLogin;
use sasl::scram::{ITERATIONS, ScramMechanism};
use sasl::{Mechanism, Secret};
use types::ErrorCode;
use wire::messages::alter_user_scram_credentials_request::{ScramCredentialDeletion, ScramCredentialUpsertion};
use wire::messages::describe_user_scram_credentials_request::UserName;
use wire::messages::{AlterUserScramCredentialsRequest, DescribeUserScramCredentialsRequest};

use crate::connection::{Cluster, Connection};
use crate::error_advice::accepted;

/// Kafka's default number of iterations.
pub const DEFAULT_ITERATIONS: u32 = *ITERATIONS.start();

/// The SCRAM mechanisms for which a user has a credential, each with its number of iterations.
pub type Credentials = BTreeMap<ScramMechanism, u32>;

/// A change of a user's credential for one mechanism.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Change {
    /// Sets the password.
    Set {
        /// The password.
        password: Secret,
        /// The number of iterations with which the password is hashed.
        iterations: u32,
    },
    /// Deletes the credential.
    Delete,
}

/// The users that have credentials: all, or only the named one.
pub async fn describe_users(cluster: &mut Cluster, name: Option<&str>) -> Result<BTreeMap<String, Credentials>> {
    let named = name.map(|name| vec![UserName::default().with_name(name.to_owned().into())]);
    // The empty list asks for all users. Kafka 3.9 never answers a null list if it denies the request.
    let request = DescribeUserScramCredentialsRequest::default().with_users(Some(named.unwrap_or_default()));
    let response = cluster.call(&request).await?;
    let what = "describing the credentials of users";
    accepted(what, response.error_code, response.error_message.as_deref())?;
    let mut users = BTreeMap::<String, Credentials>::new();
    for user in response.results {
        if user.error_code != ErrorCode::ResourceNotFound.code() {
            accepted(what, user.error_code, user.error_message.as_deref())?;
        }
        for info in user.credential_infos {
            let mechanism = ScramMechanism::from_code(info.mechanism.into())
                .with_context(|| format!("the broker returned the unknown SCRAM mechanism {}", info.mechanism))?;
            let credentials = users.entry(user.user.to_string()).or_default();
            credentials.insert(mechanism, u32::try_from(info.iterations)?);
        }
    }
    Ok(users)
}

/// Applies the changes. Each needs its own request, because a request can name a user only once.
///
/// A change of the caller's own credential closes its connection. So that credential comes last, and each request has a new
/// connection.
pub async fn alter_user(connection: &Connection, name: &str, changes: &[(ScramMechanism, Change)]) -> Result<()> {
    let own = connection.security().sasl.map(|login| login.mechanism());
    let mut changes = changes.to_vec();
    changes.sort_by_key(|(mechanism, _)| own == Some(Mechanism::Scram(*mechanism)));
    let requests: Result<Vec<_>> = changes
        .iter()
        .map(|(mechanism, change)| request(name, *mechanism, change))
        .collect();
    let mut new_password = None;
    for ((mechanism, change), request) in changes.iter().zip(requests?) {
        let what = format!("changing the {} credential of user {name}", mechanism.name());
        let mut cluster = connect_again(connection, name, new_password).await?;
        for result in cluster.call(&request).await.with_context(|| what.clone())?.results {
            accepted(&what, result.error_code, result.error_message.as_deref())?;
        }
        if let Change::Set { password, .. } = change {
            new_password = Some(password);
        }
    }
    Ok(())
}

/// A PLAIN login doesn't show which credential it depends on, so the user `name` may need its new password already.
async fn connect_again(connection: &Connection, name: &str, new_password: Option<&Secret>) -> Result<Cluster> {
    let (connected, mut security) = (connection.connect().await, connection.security());
    if connected.is_err()
        && let (Some(SaslLogin::Plain { user, password }), Some(new)) = (&mut security.sasl, new_password)
        && user == name
    {
        password.clone_from(new);
        return connection.secured_by(security)?.connect().await;
    }
    connected
}

fn request(name: &str, mechanism: ScramMechanism, change: &Change) -> Result<AlterUserScramCredentialsRequest> {
    let (request, name) = (AlterUserScramCredentialsRequest::default(), name.to_owned().into());
    let Change::Set { password, iterations } = change else {
        let deletion = ScramCredentialDeletion::default().with_name(name);
        return Ok(request.with_deletions(vec![deletion.with_mechanism(mechanism as i8)]));
    };
    ensure!(!password.expose().is_empty(), "the password is empty");
    ensure!(
        ITERATIONS.contains(iterations),
        "{} needs {} to {} iterations, not {iterations}",
        mechanism.name(),
        ITERATIONS.start(),
        ITERATIONS.end()
    );
    let salt = rand::random::<[u8; 24]>().to_vec();
    let upsertion = ScramCredentialUpsertion::default()
        .with_name(name)
        .with_mechanism(mechanism as i8)
        .with_iterations(i32::try_from(*iterations)?)
        .with_salted_password(mechanism.salted_password(password, &salt, *iterations).into())
        .with_salt(salt.into());
    Ok(request.with_upsertions(vec![upsertion]))
}
