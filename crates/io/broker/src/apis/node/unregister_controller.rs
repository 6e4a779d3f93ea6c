//! UnregisterController (94): removes a controller that has no vote from the metadata quorum.
//!
//! Klamm's controllers have no registration beside their membership in the quorum, and RemoveRaftVoter ends that. Kafka's
//! tools send this request afterwards, so it succeeds for an unknown controller.

use std::sync::Arc;

use rpc::proto::ChangeVotersCall;
use types::ErrorCode;
use wire::messages::{UnregisterControllerRequest, UnregisterControllerResponse};

use super::change_voters::change_voters;
use crate::apis::controller_call::{ApiError, DEFAULT_TIMEOUT_MS, Outcome, wait};
use crate::apis::exchange::{Handled, decode, respond};
use crate::context::{ApiRequest, NodeContext};

pub(crate) async fn handle(node: Arc<NodeContext>, request: ApiRequest) -> Handled {
    let body: UnregisterControllerRequest = decode(&request.header, request.body.clone())?;
    match unregister(&node, &request, body.controller_id).await {
        Ok(()) => respond(&request.header, &UnregisterControllerResponse::default()),
        Err(refused) => refuse(&request, &refused),
    }
}

pub(crate) fn refuse(request: &ApiRequest, refused: &ApiError) -> Handled {
    let _: UnregisterControllerRequest = decode(&request.header, request.body.clone())?;
    let response = UnregisterControllerResponse::default()
        .with_error_code(refused.code.code())
        .with_error_message(refused.text());
    respond(&request.header, &response)
}

async fn unregister(node: &NodeContext, request: &ApiRequest, id: i32) -> Outcome {
    let status = node.controllers.quorum_status(wait(DEFAULT_TIMEOUT_MS)).await?;
    if status.voters.iter().any(|voter| voter.node_id == id) {
        let message = if status.leader_id == id {
            "Controller cannot unregister itself while it is active.".to_owned()
        } else {
            format!("controller {id} is a voter: remove it with `kafka-metadata-quorum remove-controller`")
        };
        return Err(ApiError::new(ErrorCode::InvalidRequest, message));
    }
    // The observers without a port are brokers.
    for observer in status.observers.iter().filter(|it| it.node_id == id && it.port > 0) {
        let change = ChangeVotersCall {
            node_id: id,
            directory_id: observer.directory_id.clone(),
            remove: true,
            origin: Some(request.client.origin()),
            ..ChangeVotersCall::default()
        };
        match change_voters(node, request, None, change, DEFAULT_TIMEOUT_MS).await {
            Err(refused) if refused.code != ErrorCode::VoterNotFound => return Err(refused),
            Ok(()) | Err(_) => {}
        }
    }
    Ok(())
}
