//! DescribeCluster (60) on a controller's listener (KIP-919): the controllers, and which of them is active.
//!
//! Clients use it in place of Metadata. As in Kafka, it needs Alter on the cluster.

use std::collections::BTreeMap;
use std::sync::Arc;

use access::{Operation, Resource, ResourceType};
use rpc::proto::QuorumReplica;
use wire::USER_GROUPS_TAG;
use wire::messages::describe_cluster_response::DescribeClusterBroker;
use wire::messages::{DescribeClusterRequest, DescribeClusterResponse};

use super::describe_cluster::{CONTROLLERS, wrong_endpoint};
use crate::apis::access::{OPERATIONS_NOT_REQUESTED, RequestAccess, denied};
use crate::apis::exchange::{Handled, decode, respond, text};
use crate::apis::own_calls::user_groups_call;
use crate::context::{ApiRequest, NodeContext};

pub(crate) async fn handle(node: Arc<NodeContext>, request: ApiRequest) -> Handled {
    let header = &request.header;
    let body: DescribeClusterRequest = decode(header, request.body.clone())?;
    let access = RequestAccess::new(&node, &request.client, header.api_key);
    if let Some(call) = body.unknown_tagged_fields.get(&USER_GROUPS_TAG) {
        let response = user_groups_call::handle(&node, &request.client, access, call.clone()).await;
        return respond(header, &response);
    }
    if let Err(code) = access.check(Operation::Alter, Resource::CLUSTER) {
        let response = DescribeClusterResponse::default()
            .with_error_code(code.code())
            .with_error_message(denied(ResourceType::Cluster).text());
        return respond(header, &response);
    }
    if body.endpoint_type != CONTROLLERS {
        return respond(header, &wrong_endpoint(body.endpoint_type, header.api_version));
    }
    let status = node.own_quorum_status().unwrap_or_default();
    // A node with a new disk is a voter and an observer for a while. The observer has its current address.
    let members = status.voters.iter().chain(&status.observers);
    let controllers: BTreeMap<i32, DescribeClusterBroker> = members
        .filter_map(|member| endpoint(member, &request.client.listener, node.controllers.listener_name()))
        .map(|shown| (shown.broker_id.0, shown))
        .collect();
    let lacks_majority = status.leader_id == node.shared.local.0 && status.not_active.is_some();
    let is_active = controllers.contains_key(&status.leader_id) && !lacks_majority;
    let active = if is_active { status.leader_id } else { -1 };
    let operations = if body.include_cluster_authorized_operations {
        access.authorized_cluster_operations()
    } else {
        OPERATIONS_NOT_REQUESTED
    };
    let image = node.shared.image.load();
    let response = DescribeClusterResponse::default()
        .with_endpoint_type(CONTROLLERS)
        .with_cluster_id(image.cluster_id().map(|id| text(&id.0)).unwrap_or_default())
        .with_controller_id(active.into())
        .with_brokers(controllers.into_values().collect())
        .with_cluster_authorized_operations(operations);
    respond(header, &response)
}

/// The member's address on `listener`, if it is a controller with that listener. A member with a single listener
/// reports no name. Its listener is `own_name`, on which this node reaches it.
fn endpoint(member: &QuorumReplica, listener: &str, own_name: &str) -> Option<DescribeClusterBroker> {
    let named = member.listeners.iter().map(|named| named.name.as_str());
    let mut names = named.chain(member.listeners.is_empty().then_some(own_name));
    let address = member.address(names.find(|name| name.eq_ignore_ascii_case(listener))?)?;
    let shown = DescribeClusterBroker::default()
        .with_broker_id(member.node_id.into())
        .with_host(text(&address.host))
        .with_port(i32::from(address.port));
    Some(shown)
}
