//! The config resource BROKER_LOGGER (KIP-412): the log levels of this node. As in Kafka, they aren't stored, and a
//! restart resets them. A node with both roles has one set of levels.

use std::collections::HashSet;

use access::Operation;
use logging::{LOGGERS, LogLevel, Loggers, ROOT_LOGGER};
use metadata::proto::{AlterConfigsItem, ConfigAlteration, ConfigOperation};
use types::{BrokerId, ErrorCode};
use wire::messages::describe_configs_response::DescribeConfigsResourceResult;

use crate::apis::access::RequestAccess;
use crate::apis::client_changes::{Change, ClientChanges};
use crate::apis::controller_call::{ApiError, Outcome};
use crate::apis::exchange::text;
use crate::context::{ApiRequest, NodeContext};

/// Kafka's code for the resource type.
pub(super) const BROKER_LOGGER: i8 = 8;
/// Kafka's code for DYNAMIC_BROKER_LOGGER_CONFIG.
const LOGGER_SOURCE: i8 = 6;

/// One checked change. Without a level, the logger loses its own.
#[derive(Debug)]
struct LevelChange {
    logger: &'static str,
    level: Option<LogLevel>,
}

/// Each logger with its level in effect. The caller has checked the permission.
pub(super) fn describe(node: &NodeContext, name: &str) -> Result<Vec<DescribeConfigsResourceResult>, ApiError> {
    check_node(node.shared.local, name)?;
    let loggers = current()?;
    let entries = LOGGERS.iter().map(|logger| {
        DescribeConfigsResourceResult::default()
            .with_name(text(logger))
            .with_value(Some(text(loggers.level(logger).name)))
            .with_config_source(LOGGER_SOURCE)
    });
    Ok(entries.collect())
}

/// Makes all changes of the item, or none. The checks have Kafka's order.
pub(super) fn alter(node: &NodeContext, request: &ApiRequest, item: &AlterConfigsItem, validate_only: bool) -> Outcome {
    check_form(&item.alterations)?;
    // Kafka's `ControllerApis` asks for another permission than its brokers.
    let operation = match node.is_controller() {
        true => Operation::ClusterAction,
        false => Operation::AlterConfigs,
    };
    let access = RequestAccess::new(node, &request.client, request.header.api_key);
    access.check_config(operation, item.resource_type, &item.resource_name)?;
    check_node(node.shared.local, &item.resource_name)?;
    let changes: Vec<LevelChange> = item.alterations.iter().map(level_change).collect::<Result<_, _>>()?;
    if validate_only {
        return Ok(());
    }
    let loggers = current()?;
    // All are logged first, because a change may turn these lines off.
    for LevelChange { logger, level } in &changes {
        let (old, new) = (loggers.level(logger).name, level.map_or("its default", |it| it.name));
        let subject = format!("{logger} on node {} from {old} to {new}", node.shared.local);
        ClientChanges::new(node, &request.client, request.header.api_key).made(Change::LogLevel(subject));
    }
    for LevelChange { logger, level } in changes {
        loggers.set(logger, level);
    }
    Ok(())
}

fn current() -> Result<Loggers, ApiError> {
    Loggers::current().ok_or_else(|| invalid("This node has no log of its own."))
}

fn invalid(message: impl Into<String>) -> ApiError {
    ApiError::new(ErrorCode::InvalidRequest, message)
}

fn check_node(local: BrokerId, name: &str) -> Outcome {
    if name.parse() == Ok(local.0) {
        return Ok(());
    }
    Err(invalid(format!(
        "Unexpected node id. Expected {local}, but received '{name:.64}'"
    )))
}

fn check_form(alterations: &[ConfigAlteration]) -> Outcome {
    let mut seen = HashSet::new();
    for alteration in alterations {
        let key = &alteration.key;
        if !seen.insert(key) {
            return Err(invalid(format!("The logger {key:.256} appears twice.")));
        }
        if alteration.value.is_none() && alteration.operation != i32::from(ConfigOperation::Delete) {
            return Err(invalid(format!("The level of {key:.256} is null.")));
        }
    }
    Ok(())
}

fn level_change(alteration: &ConfigAlteration) -> Result<LevelChange, ApiError> {
    let operation = ConfigOperation::try_from(alteration.operation).ok();
    let is_set = operation == Some(ConfigOperation::Set);
    if !is_set && operation != Some(ConfigOperation::Delete) {
        return Err(invalid("The level of a logger can only be set or deleted."));
    }
    let (key, value) = (&alteration.key, alteration.value.as_deref().unwrap_or_default());
    let refused = |message: String| ApiError::new(ErrorCode::InvalidConfig, message);
    let Some(logger) = LOGGERS.iter().copied().find(|logger| logger == key) else {
        let known = LOGGERS.join(", ");
        return Err(refused(format!(
            "Logger {key:.256} does not exist. The loggers are {known}"
        )));
    };
    match LogLevel::VALID.into_iter().find(|level| level.name == value) {
        _ if !is_set && logger == ROOT_LOGGER => Err(invalid("The level of the root logger can't be deleted.")),
        None if is_set => {
            let valid = LogLevel::VALID.map(|level| level.name).join(", ");
            Err(refused(format!(
                "'{value:.64}' is no level for {logger}. Valid log levels are {valid}"
            )))
        }
        level => Ok(LevelChange {
            logger,
            level: level.filter(|_| is_set),
        }),
    }
}

#[cfg(test)]
mod tests {
    use wire::messages::IncrementalAlterConfigsRequest;
    use wire::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};

    use super::*;
    use crate::apis::fixture::LoneBroker;

    fn request(node: &str, changes: &[(&str, i8, Option<&str>)]) -> IncrementalAlterConfigsRequest {
        let configs = changes.iter().map(|(logger, operation, level)| {
            AlterableConfig::default()
                .with_name(text(logger))
                .with_config_operation(*operation)
                .with_value(level.map(text))
        });
        let resource = AlterConfigsResource::default()
            .with_resource_type(BROKER_LOGGER)
            .with_resource_name(text(node))
            .with_configs(configs.collect());
        IncrementalAlterConfigsRequest::default()
            .with_resources(vec![resource])
            .with_validate_only(true)
    }

    #[tokio::test]
    async fn wrong_changes_get_kafkas_codes_and_other_resources_keep_their_places() {
        let mut lone = LoneBroker::secured(&["a"]).await;
        lone.log_in("root");
        let good = ("broker", 0, Some("FATAL"));
        for (node, change, code) in [
            ("1", ("storage", 1, None), ErrorCode::None),
            ("2", ("root", 0, Some("INFO")), ErrorCode::InvalidRequest),
            ("", ("root", 0, Some("INFO")), ErrorCode::InvalidRequest),
            ("1", good, ErrorCode::InvalidRequest),
            ("1", ("root", 0, None), ErrorCode::InvalidRequest),
            ("1", ("root", 1, None), ErrorCode::InvalidRequest),
            ("1", ("root", 2, Some("INFO")), ErrorCode::InvalidRequest),
            ("1", ("root", 9, Some("INFO")), ErrorCode::InvalidRequest),
            ("1", ("root", 0, Some("debug")), ErrorCode::InvalidConfig),
            ("1", ("root", 0, Some("OFF")), ErrorCode::InvalidConfig),
            ("1", ("h2", 0, Some("TRACE")), ErrorCode::InvalidConfig),
        ] {
            let mut request = request(node, &[good, change]);
            let topic = |name| {
                AlterConfigsResource::default()
                    .with_resource_type(2)
                    .with_resource_name(text(name))
            };
            request.resources.insert(0, topic("absent"));
            request.resources.push(topic("a"));
            let answers = lone.ask(1, &request).await.responses;
            let codes: Vec<_> = answers.iter().map(|it| ErrorCode::from_code(it.error_code)).collect();
            assert_eq!(
                codes,
                [ErrorCode::UnknownTopicOrPartition, code, ErrorCode::None],
                "{change:?}"
            );
        }
    }
}
