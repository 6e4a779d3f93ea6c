//! Auto-creates missing topics: those that a Metadata request lists (`auto.create.topics.enable`), and the
//! coordinators' internal topics.
//!
//! The controller responds once every unfenced broker has applied the new topic, so clients can use the topic at once.
//! The controller waits up to 1 s for the brokers ("promise META" in `docs/reference/promises.md`).

use std::time::Duration;

use coordinators::setting;
use metadata::audit::{AUDIT_TOPIC, topic_item};
use metadata::proto::control_request::Request;
use metadata::proto::control_response::Response;
use metadata::proto::{ControlRequest, CreateTopicItem, CreateTopicsRequest, MutationClient, Origin};
use queues::state_topic;
use replicas::{OFFSETS_TOPIC, SHARE_STATE_TOPIC, TRANSACTIONS_TOPIC};
use tokio::time::Instant;
use types::{ErrorCode, TopicName};

use crate::apis::controller_call::{ApiError, ask, error_code, mismatched};
use crate::apis::is_internal;
use crate::context::BrokerContext;

/// How long a request waits for the topics that it creates.
const CREATION_WAIT: Duration = Duration::from_secs(5);

/// Creates topics with the default settings. The coordinators' internal topics get their own configured settings.
/// The controller checks the permission of `client`, if given, and charges its quota. Returns one result per name, in
/// the same order. A topic that already exists counts as created.
pub(crate) async fn create_topics(
    broker: &BrokerContext,
    names: &[TopicName],
    client: Option<(MutationClient, Origin)>,
) -> Vec<Result<(), ApiError>> {
    let image = broker.shared.image.load_full();
    let awaits_rescue = |name: &TopicName| image.replaced_topic(name.as_str()).is_some();
    let wanted = names.iter().filter(|name| !awaits_rescue(name));
    let request = CreateTopicsRequest {
        topics: wanted.map(|name| item(broker, name)).collect(),
        validate_only: false,
    };
    let (client, origin) = client.unzip();
    let request = ControlRequest {
        request: Some(Request::CreateTopics(request)),
        client,
        origin,
    };
    let created = match ask(broker, request, CREATION_WAIT).await {
        Ok((Response::CreateTopics(created), _)) => created,
        Ok(_) => return vec![Err(mismatched()); names.len()],
        Err(refused) => {
            tracing::info!(
                topic_count = names.len(),
                error = refused.message,
                "failed to auto-create topics"
            );
            return vec![Err(refused); names.len()];
        }
    };
    let result = |name: &TopicName| {
        if awaits_rescue(name) {
            let reason = "its rescue isn't finished: repeat `klamm log rescue`, or create the topic yourself";
            broker.shared.note_refused_topic(name.as_str(), reason);
            warn_once(broker, name, ErrorCode::LeaderNotAvailable, reason);
            return Err(ApiError::new(ErrorCode::LeaderNotAvailable, reason));
        }
        let Some(topic) = created.topics.iter().find(|topic| topic.name == name.as_str()) else {
            return Err(mismatched());
        };
        match error_code(topic.error_code) {
            ErrorCode::None | ErrorCode::TopicAlreadyExists => Ok(()),
            // As in Kafka, both errors are reported as UNKNOWN_TOPIC_OR_PARTITION. The controller returns
            // INVALID_REQUEST if the topic name is reserved for the metadata log.
            ErrorCode::ThrottlingQuotaExceeded | ErrorCode::InvalidRequest => {
                Err(ApiError::new(ErrorCode::UnknownTopicOrPartition, &topic.error_message))
            }
            error => {
                let reason = reason(broker, name, error, &topic.error_message);
                broker.shared.note_refused_topic(name.as_str(), &reason);
                warn_once(broker, name, error, &reason);
                Err(ApiError::new(error, reason))
            }
        }
    };
    names.iter().map(result).collect()
}

/// Builds the message that explains why the topic can't be created. If there are too few brokers, the message names the
/// replication factor setting to lower.
fn reason(broker: &BrokerContext, topic: &TopicName, error: ErrorCode, message: &str) -> String {
    let image = broker.shared.image.load();
    let lacks_brokers = error == ErrorCode::LeaderNotAvailable && image.brokers().any(|broker| broker.is_active());
    if !lacks_brokers {
        return message.to_owned();
    }
    let setting = match topic.as_str() {
        OFFSETS_TOPIC | AUDIT_TOPIC => "offsets.topic.replication.factor",
        TRANSACTIONS_TOPIC => "transaction.state.log.replication.factor",
        SHARE_STATE_TOPIC => "share.coordinator.state.topic.replication.factor",
        _ => "default.replication.factor",
    };
    format!("{message}; start more brokers or lower {setting}")
}

/// Logs why a topic can't be created. The warning is rate-limited, because clients retry several times a second.
fn warn_once(broker: &BrokerContext, topic: &TopicName, error: ErrorCode, reason: &str) {
    let is_retried =
        matches!(error, ErrorCode::LeaderNotAvailable | ErrorCode::PolicyViolation) || is_internal(topic.as_str());
    if is_retried && broker.apis.creation_warnings.is_due(reason, Instant::now()) {
        tracing::warn!(%topic, reason, "failed to auto-create a topic that clients are waiting for");
    }
}

/// The request that creates a topic on its first use. Only internal topics get a configuration.
pub(in crate::apis) fn item(broker: &BrokerContext, name: &TopicName) -> CreateTopicItem {
    let groups = &broker.config.groups;
    let transactions = &broker.config.transactions;
    let (partitions, replication_factor, configs) = match name.as_str() {
        OFFSETS_TOPIC => (
            groups.offsets_topic_num_partitions,
            i32::from(groups.offsets_topic_replication_factor),
            vec![
                setting("cleanup.policy", "compact"),
                setting("compression.type", "producer"),
                setting("segment.bytes", groups.offsets_topic_segment_bytes),
            ],
        ),
        TRANSACTIONS_TOPIC => (
            transactions.state_log_num_partitions,
            i32::from(transactions.state_log_replication_factor),
            vec![
                setting("cleanup.policy", "compact"),
                setting("compression.type", "uncompressed"),
                setting("min.insync.replicas", transactions.state_log_min_isr),
                setting("segment.bytes", transactions.state_log_segment_bytes),
                setting("unclean.leader.election.enable", "false"),
            ],
        ),
        SHARE_STATE_TOPIC => return state_topic(&broker.config.share_state),
        AUDIT_TOPIC => return topic_item(groups.offsets_topic_replication_factor),
        _ => (-1, -1, Vec::new()),
    };
    CreateTopicItem {
        name: name.as_str().to_owned(),
        partitions,
        replication_factor,
        assignments: Vec::new(),
        configs,
        wait_for_replication: true,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::apis::fixture::LoneBroker;

    #[tokio::test]
    async fn the_reason_names_the_setting_that_asks_for_the_replicas() {
        let lone = LoneBroker::with_topics(&[]).await;
        for (topic, setting) in [
            (OFFSETS_TOPIC, "offsets.topic.replication.factor"),
            (TRANSACTIONS_TOPIC, "transaction.state.log.replication.factor"),
            ("t", "default.replication.factor"),
        ] {
            let reason = |error| reason(lone.context(), &TopicName::new(topic), error, "too few");
            assert_eq!(
                reason(ErrorCode::LeaderNotAvailable),
                format!("too few; start more brokers or lower {setting}")
            );
            assert_eq!(reason(ErrorCode::PolicyViolation), "too few");
        }
    }
}
