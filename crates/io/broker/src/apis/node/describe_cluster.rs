//! DescribeCluster (60): the cluster id, the controller, and the brokers with their addresses on the client's listener.
//!
//! It needs no permission. Klamm's own calls, which travel in tagged fields of this request, do.

use std::sync::Arc;

use bytes::Bytes;
use config::Endpoint;
use config::security::RegistryConfig;
use metadata::schemas::registry_of;
use types::ErrorCode;
use wire::messages::describe_cluster_response::DescribeClusterBroker;
use wire::messages::{DescribeClusterRequest, DescribeClusterResponse};
use wire::{
    ACTIVITY_TAG, AUDIT_TAG, BALANCE_TAG, DISCONNECT_TAG, DRY_RUN_TAG, ERASE_TAG, EVENTS_TAG, KEPT_TAG, MIRROR_TAG,
    MISFITS_TAG, POLICY_TAG, SCHEMA_REGISTRY_TAG, UNREACHABLE_BROKER_TAG, USAGE_TAG, USER_GROUPS_TAG,
};

use crate::apis::access::{OPERATIONS_NOT_REQUESTED, RequestAccess};
use crate::apis::exchange::{Handled, decode, respond, text};
use crate::apis::own_calls::{
    activity_call, audit_call, balance_call, disconnect_call, dry_run_call, erase_call, events_call, kept_call,
    mirror_call, misfits_call, policy_call, usage_call, user_groups_call,
};
use crate::context::{ApiRequest, BrokerContext};

/// The endpoint type for brokers (KIP-919).
const BROKERS: i8 = 1;
pub(super) const CONTROLLERS: i8 = 2;
const FIRST_VERSION_WITH_FENCED: i16 = 2;

pub(crate) async fn handle(broker: Arc<BrokerContext>, request: ApiRequest) -> Handled {
    let header = request.header;
    let access = RequestAccess::new(&broker, &request.client, header.api_key);
    let body: DescribeClusterRequest = decode(&header, request.body)?;
    if let Some(call) = body.unknown_tagged_fields.get(&MIRROR_TAG) {
        return respond(
            &header,
            &mirror_call::handle(&broker, &request.client, access, call.clone()).await,
        );
    }
    if let Some(call) = body.unknown_tagged_fields.get(&BALANCE_TAG) {
        let response = balance_call::handle(&broker, &request.client, access, call.clone()).await;
        return respond(&header, &response);
    }
    if let Some(call) = body.unknown_tagged_fields.get(&DISCONNECT_TAG) {
        let response = disconnect_call::handle(&broker, &request.client, &access, call.clone()).await;
        return respond(&header, &response);
    }
    if let Some(call) = body.unknown_tagged_fields.get(&USER_GROUPS_TAG) {
        let response = user_groups_call::handle(&broker, &request.client, access, call.clone()).await;
        return respond(&header, &response);
    }
    if body.unknown_tagged_fields.contains_key(&AUDIT_TAG) {
        return respond(&header, &audit_call::handle(&broker, &access));
    }
    if let Some(call) = body.unknown_tagged_fields.get(&ERASE_TAG) {
        let response = Box::pin(erase_call::handle(&broker, &request.client, &access, call.clone())).await;
        return respond(&header, &response);
    }
    if let Some(call) = body.unknown_tagged_fields.get(&EVENTS_TAG) {
        return respond(
            &header,
            &events_call::handle(&broker, &request.client, &access, call.clone()),
        );
    }
    if let Some(call) = body.unknown_tagged_fields.get(&ACTIVITY_TAG) {
        let response = activity_call::handle(&broker, &access, call.clone()).await;
        return respond(&header, &response);
    }
    if let Some(call) = body.unknown_tagged_fields.get(&MISFITS_TAG) {
        return respond(&header, &misfits_call::handle(&broker, &access, call.clone()));
    }
    if let Some(call) = body.unknown_tagged_fields.get(&POLICY_TAG) {
        let response = Box::pin(policy_call::handle(&broker, &request.client, &access, call.clone())).await;
        return respond(&header, &response);
    }
    if let Some(call) = body.unknown_tagged_fields.get(&KEPT_TAG) {
        let response = kept_call::handle(&broker, &request.client, &access, call.clone()).await;
        return respond(&header, &response);
    }
    if let Some(call) = body.unknown_tagged_fields.get(&DRY_RUN_TAG) {
        let response = Box::pin(dry_run_call::handle(&broker, &request.client, &access, call.clone())).await;
        return respond(&header, &response);
    }
    if let Some(call) = body.unknown_tagged_fields.get(&USAGE_TAG) {
        return respond(&header, &usage_call::handle(&broker, &access, call.clone()));
    }
    if body.endpoint_type != BROKERS {
        return respond(&header, &wrong_endpoint(body.endpoint_type, header.api_version));
    }
    let image = broker.shared.image.load();
    let fenced_too = header.api_version >= FIRST_VERSION_WITH_FENCED && body.include_fenced_brokers;
    let brokers: Vec<DescribeClusterBroker> = image
        .brokers()
        .filter(|registration| fenced_too || !registration.fenced)
        .filter_map(|registration| {
            let address = registration.listener(&request.client.listener)?;
            let mut shown = DescribeClusterBroker::default()
                .with_broker_id(registration.id.0.into())
                .with_host(text(&address.host))
                .with_port(i32::from(address.port))
                .with_rack(registration.rack.as_deref().map(text))
                .with_is_fenced(registration.fenced);
            if registration.unreachable {
                shown = shown.with_unknown_tagged_field(UNREACHABLE_BROKER_TAG, Bytes::new());
            }
            if let Some((port, has_tls)) = registry_of(registration, &request.client.listener) {
                let host = address.host.clone();
                let url = RegistryConfig::url(&Endpoint { host, port }, has_tls);
                shown = shown.with_unknown_tagged_field(SCHEMA_REGISTRY_TAG, url.into());
            }
            Some(shown)
        })
        .collect();
    // Every broker forwards requests to the active controller, so this broker reports itself as the controller.
    // Metadata responses do the same.
    let alive = |id: &i32| {
        image
            .broker(types::BrokerId(*id))
            .is_some_and(|registration| !registration.fenced)
    };
    let mut ids = brokers.iter().map(|shown| shown.broker_id.0).filter(alive);
    let first = ids.clone().next();
    let controller = ids.find(|id| *id == broker.shared.local.0).or(first).unwrap_or(-1);
    let operations = if body.include_cluster_authorized_operations {
        access.authorized_cluster_operations()
    } else {
        OPERATIONS_NOT_REQUESTED
    };
    let response = DescribeClusterResponse::default()
        .with_cluster_id(image.cluster_id().map(|id| text(&id.0)).unwrap_or_default())
        .with_controller_id(controller.into())
        .with_brokers(brokers)
        .with_cluster_authorized_operations(operations);
    respond(&header, &response)
}

/// The response to a request for an endpoint type that isn't the listener's.
pub(super) fn wrong_endpoint(wanted: i8, version: i16) -> DescribeClusterResponse {
    let mismatch = |own: &str, other: &str| {
        let message =
            format!("The request was sent to an endpoint of type {own}, but we wanted an endpoint of type {other}");
        (ErrorCode::MismatchedEndpointType, message)
    };
    let (code, message) = match wanted {
        BROKERS => mismatch("CONTROLLER", "BROKER"),
        CONTROLLERS => mismatch("BROKER", "CONTROLLER"),
        _ => (
            ErrorCode::UnsupportedEndpointType,
            format!("Unsupported endpoint type {wanted}"),
        ),
    };
    // Version 0 is older than these error codes.
    let code = if version == 0 { ErrorCode::InvalidRequest } else { code };
    DescribeClusterResponse::default()
        .with_error_code(code.code())
        .with_error_message(Some(text(&message)))
}
