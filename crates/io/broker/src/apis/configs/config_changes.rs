//! The common part of AlterConfigs and IncrementalAlterConfigs: sends one change per resource to the controller, which
//! accepts or refuses it.
//!
//! A broker first validates changes to its own configuration, because the controller doesn't know that broker's
//! configuration file and current values. Log levels don't go to the controller at all.

use std::collections::HashSet;
use std::sync::Arc;

use access::Operation;
use metadata::control::{KafkaConfigRules, altered};
use metadata::proto::control_request::Request;
use metadata::proto::control_response::Response;
use metadata::proto::{AlterConfigsItem, AlterConfigsRequest, ConfigOperation, ConfigResourceType};
use metadata::{ConfigMap, ConfigResource};
use types::ErrorCode;

use super::loggers::{self, BROKER_LOGGER};
use crate::apis::access::RequestAccess;
use crate::apis::controller_call::{
    ApiError, DEFAULT_TIMEOUT_MS, Outcome, ask_controller, merge_outcomes, mismatched, outcome_of,
};
use crate::clients::ClientConnection;
use crate::context::{ApiRequest, NodeContext};

/// Applies the changes. Returns one outcome per item, in the same order.
///
/// If the request lists a resource twice, both items are refused. As in Kafka, the broker looks for duplicates before
/// it checks permissions. The controller can't find all duplicates, because unauthorized items aren't forwarded to it.
pub(crate) async fn alter(
    node: &NodeContext,
    request: &ApiRequest,
    items: Vec<AlterConfigsItem>,
    validate_only: bool,
) -> Vec<Outcome> {
    let access = RequestAccess::new(node, &request.client, request.header.api_key);
    let key = |item: &AlterConfigsItem| (item.resource_type, item.resource_name.clone());
    let mut seen = HashSet::new();
    let twice: HashSet<_> = items.iter().map(key).filter(|key| !seen.insert(key.clone())).collect();
    let (mut checked, mut resources) = (Vec::new(), Vec::new());
    // One element for each item: the outcome, if this node has changed its log levels or refused to.
    let mut own = Vec::new();
    for item in items {
        let is_twice = twice.contains(&key(&item));
        if item.resource_type == i32::from(BROKER_LOGGER) && !item.replace_all && !is_twice {
            own.push(Some(loggers::alter(node, request, &item, validate_only)));
            continue;
        }
        own.push(None);
        let outcome = if is_twice {
            Err(ApiError::new(
                ErrorCode::InvalidRequest,
                "Each resource must appear at most once.",
            ))
        } else {
            check(node, &access, &item).await
        };
        if outcome.is_ok() {
            resources.push(item);
        }
        checked.push(outcome);
    }
    let reloads = !validate_only && resources.iter().any(changes_stores);
    let decided = decide(node, &request.client, resources, validate_only).await;
    if reloads {
        let image = node.shared.image.load_full();
        let (security, config) = (Arc::clone(&node.security), Arc::clone(&node.config));
        node.pool
            .run(move || security.reload_stores_at_once(&config, &image))
            .await;
    }
    if own.iter().any(Option::is_some) {
        node.security.audit.recorded().await;
    }
    let mut others = merge_outcomes(checked, decided).into_iter();
    own.into_iter().filter_map(|it| it.or_else(|| others.next())).collect()
}

/// Checks the client's permission. A change to the broker configuration is also validated against this broker's current
/// values, keystores and truststores.
async fn check(node: &NodeContext, access: &RequestAccess<'_>, item: &AlterConfigsItem) -> Outcome {
    access.check_config(Operation::AlterConfigs, item.resource_type, &item.resource_name)?;
    if item.resource_type() != ConfigResourceType::Broker {
        return check_mirrored(node, item);
    }
    let local = node.shared.local;
    let image = node.shared.image.load_full();
    let resource = ConfigResource::from_wire(ConfigResourceType::Broker, &item.resource_name);
    if let Some(ConfigResource::Broker(id)) = resource
        && id != local
    {
        if node.is_controller() {
            return check_for_other_node(item, image.broker_config(Some(id)));
        }
        let message = format!("Unexpected broker id, expected {local}, but received {id}");
        return Err(ApiError::new(ErrorCode::InvalidRequest, message));
    }
    let rules = KafkaConfigRules::for_own(node.configs(&image));
    let (_, own) = altered(&image, item, &rules).map_err(|error| ApiError::new(error.code(), error.to_string()))?;
    if !changes_stores(item) {
        return Ok(());
    }
    let configs = node.config.defaults.with_dynamic(image.broker_config(None), &own);
    let (security, config) = (Arc::clone(&node.security), Arc::clone(&node.config));
    let checked = node.pool.run(move || security.check_stores(&config, &configs)).await;
    checked
        .transpose()
        .map(drop)
        .map_err(|error| ApiError::new(ErrorCode::InvalidRequest, error.to_string()))
}

/// Clients of controllers send the changes of all nodes to the active one. It can't load another node's stores, and a
/// broker doesn't start with a store that it can't load. So these keys can only be deleted, and only all together.
fn check_for_other_node(item: &AlterConfigsItem, before: &ConfigMap) -> Outcome {
    let changes = || item.alterations.iter().filter(|change| is_store_key(&change.key));
    let is_kept = |key: &String| is_store_key(key) && changes().all(|change| change.key != *key);
    let deletes_all =
        changes().all(|change| change.operation() == ConfigOperation::Delete) && !before.keys().any(is_kept);
    if changes().next().is_none() || deletes_all {
        return Ok(());
    }
    let message = "only the node itself can check its keystores and truststores: send the change to it, or delete all \
                   its dynamic settings for SSL and config providers at once";
    Err(ApiError::new(ErrorCode::InvalidRequest, message))
}

fn is_store_key(key: &str) -> bool {
    key.contains(".ssl.") || key.starts_with("config.providers")
}

/// Refuses a change of a mirrored topic that the mirror would undo.
fn check_mirrored(node: &NodeContext, item: &AlterConfigsItem) -> Outcome {
    let image = node.shared.image.load_full();
    // The controller refuses an invalid change with its own error.
    if item.resource_type() == ConfigResourceType::Topic
        && let Some(topic) = image.topic(&item.resource_name)
        && let Some(state) = image.mirror_topic(topic.id).filter(|state| !state.is_stopped())
        && let Some(record) = image.mirror(&state.mirror)
        && let Ok((resource, after)) = altered(&image, item, &KafkaConfigRules::for_own(node.configs(&image)))
        && let Some(key) = mirror::undone_key(record, image.config(&resource), &after)
    {
        let message = format!(
            "mirror {} copies {key} from its source: change it there, or after the stop, or add it to the mirror's \
             topic.properties.exclude",
            record.name
        );
        return Err(ApiError::new(ErrorCode::PolicyViolation, message));
    }
    Ok(())
}

/// Whether the item may change a keystore or a truststore of one broker. Setting the same location again reloads the
/// file.
fn changes_stores(item: &AlterConfigsItem) -> bool {
    let names_tls = item.replace_all || item.alterations.iter().any(|alteration| is_store_key(&alteration.key));
    item.resource_type() == ConfigResourceType::Broker && !item.resource_name.is_empty() && names_tls
}

async fn decide(
    node: &NodeContext,
    client: &ClientConnection,
    resources: Vec<AlterConfigsItem>,
    validate_only: bool,
) -> Result<Vec<Outcome>, ApiError> {
    if resources.is_empty() {
        return Ok(Vec::new());
    }
    let asked = Request::AlterConfigs(AlterConfigsRequest {
        resources,
        validate_only,
        controller_ids: Vec::new(),
    });
    let Response::AlterConfigs(answer) = ask_controller(node, client, asked, DEFAULT_TIMEOUT_MS).await? else {
        return Err(mismatched());
    };
    let results = answer.resources.iter();
    Ok(results
        .map(|result| outcome_of(result.error_code, &result.error_message))
        .collect())
}

#[cfg(test)]
mod tests {
    use wire::messages::IncrementalAlterConfigsRequest;
    use wire::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
    use wire::protocol::StrBytes;

    use super::*;
    use crate::apis::fixture::LoneBroker;

    /// The broker validates these changes against its own id and configuration, and refuses them without asking a
    /// controller.
    #[tokio::test]
    async fn a_broker_refuses_what_its_own_file_contradicts() {
        let lone = LoneBroker::with_topics(&["a"]).await;
        for (broker, key, value) in [
            ("1", "num.io.threads", "17"),
            ("", "log.retention.ms", "0"),
            ("1", "cordoned.log.dirs", "/elsewhere"),
            ("2", "log.retention.ms", "5"),
        ] {
            let text = StrBytes::from_static_str;
            let config = AlterableConfig::default()
                .with_name(text(key))
                .with_value(Some(text(value)));
            let resource = AlterConfigsResource::default()
                .with_resource_type(4)
                .with_resource_name(text(broker))
                .with_configs(vec![config]);
            let request = IncrementalAlterConfigsRequest::default().with_resources(vec![resource]);
            let answer = lone.ask(1, &request).await;
            let code = answer.responses[0].error_code;
            assert_eq!(code, ErrorCode::InvalidRequest.code(), "{key}={value}");
        }
    }
}
