//! The calls of `proto/balance.proto`, in a tagged field of DescribeCluster.

use access::{Operation, Resource, ResourceType};
use bytes::Bytes;
use metadata::proto::control_request::Request;
use metadata::proto::control_response::Response;
use metadata::proto::{BalanceCall, BalanceReply, BalanceStatus, Message};
use types::ErrorCode;
use wire::OwnCall as _;
use wire::messages::DescribeClusterResponse;

use crate::apis::access::{RequestAccess, denied};
use crate::apis::controller_call::{ApiError, DEFAULT_TIMEOUT_MS, ask_controller, mismatched};
use crate::clients::ClientConnection;
use crate::context::BrokerContext;

pub(crate) async fn handle(
    broker: &BrokerContext,
    client: &ClientConnection,
    access: RequestAccess<'_>,
    call: Bytes,
) -> DescribeClusterResponse {
    let reply = answer(broker, client, access, call).await.map(|status| BalanceReply {
        status: Some(without_hidden_topics(access, status)),
        ..BalanceReply::default()
    });
    BalanceCall::response(&reply_or_error!(BalanceReply, reply))
}

async fn answer(
    broker: &BrokerContext,
    client: &ClientConnection,
    access: RequestAccess<'_>,
    call: Bytes,
) -> Result<BalanceStatus, ApiError> {
    let call =
        BalanceCall::decode(call).map_err(|_| ApiError::new(ErrorCode::InvalidRequest, "the call is malformed"))?;
    let operation = if call.is_read_only() {
        Operation::Describe
    } else {
        Operation::Alter
    };
    access
        .check(operation, Resource::CLUSTER)
        .map_err(|_| denied(ResourceType::Cluster))?;
    match ask_controller(broker, client, Request::Balance(call), DEFAULT_TIMEOUT_MS).await? {
        Response::Balance(status) => Ok(status),
        _ => Err(mismatched()),
    }
}

fn without_hidden_topics(access: RequestAccess<'_>, mut status: BalanceStatus) -> BalanceStatus {
    let moved = status
        .running
        .iter_mut()
        .chain(&mut status.planned)
        .map(|one| &mut one.topic);
    for topic in moved.chain(status.stuck.iter_mut().map(|one| &mut one.topic)) {
        if !access.may_see(Operation::Describe, Resource::topic(topic)) {
            topic.clear();
        }
    }
    status
}

#[cfg(test)]
mod tests {
    use metadata::proto::{BalanceAction, PartitionMove, StuckReplica};
    use types::BrokerId;
    use wire::BALANCE_TAG;
    use wire::messages::DescribeClusterRequest;

    use super::*;
    use crate::apis::fixture::LoneBroker;

    async fn send(lone: &LoneBroker, call: Vec<u8>) -> ErrorCode {
        let request = DescribeClusterRequest::default().with_unknown_tagged_field(BALANCE_TAG, call.into());
        let response = lone.ask(1, &request).await;
        let reply = BalanceReply::decode(response.unknown_tagged_fields[&BALANCE_TAG].clone()).unwrap();
        crate::apis::controller_call::error_code(reply.error_code)
    }

    #[tokio::test]
    async fn a_dry_run_needs_describe_and_a_change_needs_alter() {
        let lone = LoneBroker::secured(&[]).await;
        let cordon = |dry_run| {
            let call = BalanceCall {
                action: BalanceAction::Cordon.into(),
                broker_id: 2,
                dry_run,
                ..BalanceCall::default()
            };
            send(&lone, call.encode_to_vec())
        };
        let is_cordoned = || lone.context().shared.image.load().is_cordoned(BrokerId(2));
        assert_eq!(send(&lone, vec![0xff]).await, ErrorCode::InvalidRequest);
        assert_eq!(cordon(true).await, ErrorCode::ClusterAuthorizationFailed);
        lone.allow(Operation::Describe, Resource::CLUSTER).await;
        assert_eq!(cordon(true).await, ErrorCode::None);
        assert_eq!(cordon(false).await, ErrorCode::ClusterAuthorizationFailed);
        assert!(!is_cordoned());
        lone.allow(Operation::Alter, Resource::CLUSTER).await;
        assert_eq!(cordon(false).await, ErrorCode::None);
        assert!(is_cordoned());
    }

    #[tokio::test]
    async fn a_status_names_only_topics_that_the_client_may_describe() {
        let lone = LoneBroker::secured(&[]).await;
        lone.allow(Operation::Describe, Resource::topic("open")).await;
        let status = |topic: &str| {
            let moves = vec![PartitionMove {
                topic: topic.to_owned(),
                ..PartitionMove::default()
            }];
            let stuck = vec![StuckReplica {
                topic: topic.to_owned(),
                ..StuckReplica::default()
            }];
            BalanceStatus {
                running: moves.clone(),
                planned: moves,
                stuck,
                ..BalanceStatus::default()
            }
        };
        let api_key = <DescribeClusterRequest as wire::protocol::Request>::KEY;
        let access = RequestAccess::new(lone.context(), &lone.client, api_key);
        assert_eq!(without_hidden_topics(access, status("open")), status("open"));
        assert_eq!(without_hidden_topics(access, status("secret")), status(""));
    }
}
