//! IncrementalAlterConfigs (44, KIP-339): set, delete, append to and subtract from single keys.

use std::sync::Arc;

use metadata::proto::{AlterConfigsItem, ConfigAlteration};
use wire::messages::incremental_alter_configs_request::AlterConfigsResource;
use wire::messages::incremental_alter_configs_response::AlterConfigsResourceResponse;
use wire::messages::{IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse};

use super::config_changes::alter;
use crate::apis::controller_call::code_and_message;
use crate::apis::exchange::{Handled, decode, respond};
use crate::context::{ApiRequest, NodeContext};

pub(crate) async fn handle(node: Arc<NodeContext>, request: ApiRequest) -> Handled {
    let body: IncrementalAlterConfigsRequest = decode(&request.header, request.body.clone())?;
    let items = body.resources.iter().map(item).collect();
    let outcomes = alter(&node, &request, items, body.validate_only).await;
    let responses = body.resources.into_iter().zip(outcomes).map(|(resource, outcome)| {
        let (code, message) = code_and_message(&outcome);
        AlterConfigsResourceResponse::default()
            .with_resource_type(resource.resource_type)
            .with_resource_name(resource.resource_name)
            .with_error_code(code)
            .with_error_message(message)
    });
    let response = IncrementalAlterConfigsResponse::default().with_responses(responses.collect());
    respond(&request.header, &response)
}

/// Converts a resource's changes for the controller. An unknown operation code is passed on, and the controller refuses
/// it.
fn item(resource: &AlterConfigsResource) -> AlterConfigsItem {
    let alterations = resource.configs.iter().map(|config| ConfigAlteration {
        key: config.name.to_string(),
        operation: i32::from(config.config_operation),
        value: config.value.as_ref().map(ToString::to_string),
    });
    AlterConfigsItem {
        resource_type: i32::from(resource.resource_type),
        resource_name: resource.resource_name.to_string(),
        alterations: alterations.collect(),
        replace_all: false,
    }
}
