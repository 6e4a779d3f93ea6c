//! Creates the repartition and changelog topics that a streams group lacks, in the name of the member whose heartbeat
//! found them missing. Every heartbeat repeats the attempt until they exist.

use std::time::Duration;

use access::{Operation, Resource};
use coordinator::streams::InternalTopic;
use coordinators::setting;
use metadata::proto::control_request::Request;
use metadata::proto::control_response::Response;
use metadata::proto::{ControlRequest, CreateTopicItem, CreateTopicsRequest};
use types::ErrorCode;

use crate::apis::access::RequestAccess;
use crate::apis::controller_call::{account_of, ask, error_code, error_of, forwarded};
use crate::context::{ApiRequest, BrokerContext};

/// How long a heartbeat waits for the controller. It is well below the shortest usual session timeout.
const CREATION_WAIT: Duration = Duration::from_secs(2);
/// A status names this many failures, and counts the others.
const FAILURES_NAMED: usize = 3;
/// Selects the cluster's default replication factor.
const DEFAULT_REPLICATION: i32 = -1;

/// Creates the topics, if the client may create all of them.
///
/// # Errors
/// The reason, in Kafka's words, which the member gets in its status.
pub(super) async fn create(
    broker: &BrokerContext,
    request: &ApiRequest,
    topics: &[InternalTopic],
) -> Result<(), String> {
    let (header, client) = (&request.header, &request.client);
    let access = RequestAccess::new(broker, client, header.api_key);
    let names = || topics.iter().map(|topic| topic.name.as_str());
    let forbidden = names().filter(|name| access.check(Operation::Create, Resource::topic(name)).is_err());
    let forbidden: Vec<&str> = forbidden.collect();
    if !forbidden.is_empty() {
        return Err(format!("Unauthorized to CREATE on topics {}.", forbidden.join(", ")));
    }
    let creation = Request::CreateTopics(CreateTopicsRequest {
        topics: topics.iter().map(item).collect(),
        validate_only: false,
    });
    let creation = ControlRequest {
        client: Some(account_of(client, header.client_id.as_deref(), true)),
        ..forwarded(client, creation)
    };
    let failures: Vec<String> = match ask(broker, creation, CREATION_WAIT).await {
        Ok((Response::CreateTopics(created), _)) => {
            let exists = |code| matches!(error_code(code), ErrorCode::None | ErrorCode::TopicAlreadyExists);
            let refused = created.topics.iter().filter(|topic| !exists(topic.error_code));
            let failures = refused.map(|topic| format!("{} ({})", topic.name, topic.error_message));
            failures.collect()
        }
        other => {
            let reason = error_of(other).message;
            names().map(|name| format!("{name} ({reason})")).collect()
        }
    };
    match failures.split_at_checked(FAILURES_NAMED) {
        _ if failures.is_empty() => Ok(()),
        Some((named, others @ [_, ..])) => Err(format!(
            "Creation failed: {} and {} more.",
            named.join(", "),
            others.len()
        )),
        _ => Err(format!("Creation failed: {}.", failures.join(", "))),
    }
}

fn item(topic: &InternalTopic) -> CreateTopicItem {
    CreateTopicItem {
        name: topic.name.as_str().to_owned(),
        partitions: topic.partitions,
        replication_factor: match topic.replication_factor {
            0 => DEFAULT_REPLICATION,
            factor => factor.into(),
        },
        assignments: Vec::new(),
        configs: topic.configs.iter().map(|(key, value)| setting(key, value)).collect(),
        wait_for_replication: false,
    }
}

#[cfg(test)]
mod tests {
    use types::TopicName;
    use wire::messages::StreamsGroupHeartbeatRequest;

    use super::*;
    use crate::apis::fixture::LoneBroker;

    async fn created(lone: &LoneBroker, names: &[&str], replication_factor: i16) -> Result<(), String> {
        let topics = names.iter().map(|name| InternalTopic {
            name: TopicName::new(name),
            partitions: 1,
            replication_factor,
            configs: Vec::new(),
        });
        let request = lone.incoming(1, &StreamsGroupHeartbeatRequest::default());
        create(lone.context(), &request, &topics.collect::<Vec<_>>()).await
    }

    #[tokio::test]
    async fn the_member_learns_why_its_topics_are_not_created() {
        let mut lone = LoneBroker::secured(&["exists"]).await;
        lone.allow(Operation::Create, Resource::topic("a")).await;
        let forbidden = created(&lone, &["a", "b"], 1).await.unwrap_err();
        assert_eq!(forbidden, "Unauthorized to CREATE on topics b.");
        assert!(lone.context().shared.image.load().topic("a").is_none());

        lone.log_in("root");
        assert_eq!(created(&lone, &["exists"], 1).await, Ok(()));
        let failed = created(&lone, &["a", "b", "c", "d", "e"], 9).await.unwrap_err();
        assert!(failed.starts_with("Creation failed: a ("), "{failed}");
        assert!(failed.ends_with(") and 2 more."), "{failed}");
    }
}
