//! Which topics the mirrors copy, for the advice of other commands.

use std::collections::BTreeMap;

use metadata::proto::MirrorState;

use super::{Call, MirrorClient, NoArguments};
use crate::connection::Connection;

/// The name of each copied topic's mirror. Empty for Apache Kafka, and for a user who may not list the mirrors.
pub async fn mirrors_by_topic(connection: &Connection) -> BTreeMap<String, String> {
    let mut client = MirrorClient::new(connection, "", "");
    let reply = client.call_once(&Call::List(NoArguments {})).await;
    let mut names = BTreeMap::new();
    for mirror in reply.unwrap_or_default().mirrors {
        let copied = mirror
            .topics
            .iter()
            .filter(|topic| topic.state() != MirrorState::Stopped);
        names.extend(copied.map(|topic| (topic.name.clone(), mirror.name.clone())));
    }
    names
}
