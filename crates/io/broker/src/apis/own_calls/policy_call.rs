//! The call of `proto/policies.proto`, in a tagged field of DescribeCluster.

use std::sync::Arc;

use access::{Operation, Resource, ResourceType};
use bytes::Bytes;
use metadata::levels::Level;
use metadata::policies::statuses;
use metadata::proto::control_request::Request;
use metadata::proto::control_response::Response;
use metadata::proto::{Message, Policy, PolicyCall, PolicyReply, PolicyStatus};
use types::ErrorCode;
use wire::OwnCall as _;
use wire::messages::DescribeClusterResponse;

use crate::apis::access::{RequestAccess, denied};
use crate::apis::controller_call::{ApiError, DEFAULT_TIMEOUT_MS, ask_controller, mismatched};
use crate::clients::ClientConnection;
use crate::context::BrokerContext;
use crate::size_reports::led_sizes;

/// It bounds the decoded strings. The controller has a lower limit for a policy.
const CALL_BYTES_MAX: usize = 16 << 10;

pub(crate) async fn handle(
    broker: &BrokerContext,
    client: &ClientConnection,
    access: &RequestAccess<'_>,
    call: Bytes,
) -> DescribeClusterResponse {
    let reply = answer(broker, client, access, call).await.map(|policies| PolicyReply {
        policies,
        ..PolicyReply::default()
    });
    PolicyCall::response(&reply_or_error!(PolicyReply, reply))
}

async fn answer(
    broker: &BrokerContext,
    client: &ClientConnection,
    access: &RequestAccess<'_>,
    call: Bytes,
) -> Result<Vec<PolicyStatus>, ApiError> {
    let Some(Ok(call)) = (call.len() <= CALL_BYTES_MAX).then(|| PolicyCall::decode(call)) else {
        let message = format!("the call is malformed, or has more than {CALL_BYTES_MAX} bytes");
        return Err(ApiError::new(ErrorCode::InvalidRequest, message));
    };
    let operation = call.change.as_ref().map_or(Operation::Describe, |_| Operation::Alter);
    let checked = access.check(operation, Resource::CLUSTER);
    checked.map_err(|_| denied(ResourceType::Cluster))?;
    let image = broker.shared.image.load_full();
    if image.level() < Level::POLICIES {
        let message = "policies need a finished upgrade: run `klamm cluster upgrade finish`";
        return Err(ApiError::new(ErrorCode::UnsupportedVersion, message));
    }
    let names_breaches = call.change.is_some() || call.describe.is_some();
    let policies = match (call.change, call.describe, call.measure) {
        (Some(change), ..) => {
            match ask_controller(broker, client, Request::AlterPolicy(change), DEFAULT_TIMEOUT_MS).await? {
                Response::AlterPolicy(response) => Vec::from_iter(response.policy),
                _ => return Err(mismatched()),
            }
        }
        (None, Some(prefix), _) => Vec::from_iter(image.policy(&prefix).cloned()),
        (None, None, Some(prefix)) => vec![Policy {
            prefix,
            ..Policy::default()
        }],
        (None, None, None) => image.policies().cloned().collect(),
    };
    // This visits every partition of the policies.
    let (image, replicas) = (broker.shared.image.load_full(), Arc::clone(&broker.replicas));
    let found = broker.replicas.pool().run(move || {
        let mut found = statuses(&image, policies, names_breaches);
        for status in &mut found {
            let topics = status.policy.iter().flat_map(|policy| image.topics_under(policy));
            status.led_bytes = led_sizes(topics, &replicas).values().sum();
        }
        found
    });
    let mut found = found
        .await
        .ok_or_else(|| ApiError::new(ErrorCode::RequestTimedOut, "the broker is stopping"))?;
    for status in &mut found {
        let breaches = &mut status.breaches;
        breaches.retain(|it| it.topic.is_empty() || access.may_see(Operation::Describe, Resource::topic(&it.topic)));
    }
    Ok(found)
}
