//! Finds out whether nodes log in to each other as a SCRAM user. Kafka's protocol hides JAAS settings, so this needs
//! a tagged field of Klamm's. Apache Kafka doesn't send it.

use anyhow::Result;
use sasl::scram::ScramMechanism;
use wire::NODE_LOGIN_TAG;
use wire::messages::DescribeUserScramCredentialsRequest;
use wire::messages::describe_user_scram_credentials_request::UserName;
use wire::messages::describe_user_scram_credentials_response::DescribeUserScramCredentialsResult;

use crate::brokers::Brokers;
use crate::connection::Connection;
use crate::notices::note;
use crate::printable::printable;
use crate::words::join_ids;

/// Says what breaks if these credentials of the user change. `None` if no running broker reports that it uses them.
pub async fn harm_to_nodes(connection: &Connection, name: &str, changed: &[ScramMechanism]) -> Result<Option<String>> {
    Ok(harm_to_brokers(&mut Brokers::reach(connection).await?, name, changed).await)
}

/// Like [`harm_to_nodes`], with open connections.
pub async fn harm_to_brokers(brokers: &mut Brokers, name: &str, changed: &[ScramMechanism]) -> Option<String> {
    let request = DescribeUserScramCredentialsRequest::default()
        .with_users(Some(vec![UserName::default().with_name(name.to_owned().into())]))
        .with_unknown_tagged_field(NODE_LOGIN_TAG, "".into());
    let (name, mut nodes) = (printable(name), Vec::new());
    for id in brokers.ids() {
        match brokers.call(id, &request).await {
            Ok(response) if response.results.iter().any(|user| is_used(user, changed)) => nodes.push(id),
            Ok(_) => {}
            Err(error) => note(&format!(
                "note: can't ask node {id} whether it logs in as {name}: {error:#}"
            )),
        }
    }
    (!nodes.is_empty()).then(|| {
        format!(
            "node {} logs in to other nodes as {name}. Without this password, replication stops at the next reconnect, \
             and writes fail. Move the nodes to a second user first",
            join_ids(&nodes)
        )
    })
}

/// A missing credential doesn't count, because creating it is the repair.
fn is_used(user: &DescribeUserScramCredentialsResult, changed: &[ScramMechanism]) -> bool {
    let used = user.unknown_tagged_fields.get(&NODE_LOGIN_TAG);
    changed.iter().any(|mechanism| {
        let exists = user
            .credential_infos
            .iter()
            .any(|info| info.mechanism == *mechanism as i8);
        exists && used.is_some_and(|codes| codes.contains(&(*mechanism as u8)))
    })
}

#[cfg(test)]
mod tests {
    use wire::messages::describe_user_scram_credentials_response::CredentialInfo;

    use super::*;

    #[test]
    fn only_an_existing_credential_that_the_broker_names_is_in_use() {
        let [one, other] = ScramMechanism::ALL;
        let infos = ScramMechanism::ALL.map(|mechanism| CredentialInfo::default().with_mechanism(mechanism as i8));
        let kafkas = DescribeUserScramCredentialsResult::default().with_credential_infos(infos.to_vec());
        let ours = kafkas
            .clone()
            .with_unknown_tagged_field(NODE_LOGIN_TAG, vec![one as u8].into());
        assert!(is_used(&ours, &[other, one]));
        assert!(!is_used(&ours, &[other]));
        assert!(!is_used(&kafkas, &[one]));
        assert!(!is_used(&ours.with_credential_infos(Vec::new()), &[one]));
    }
}
