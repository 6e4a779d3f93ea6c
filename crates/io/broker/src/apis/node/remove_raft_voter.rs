//! RemoveRaftVoter (81, KIP-853): removes a voter from the metadata quorum.

use std::sync::Arc;

use rpc::proto::ChangeVotersCall;
use wire::messages::{RemoveRaftVoterRequest, RemoveRaftVoterResponse};

use super::change_voters::change_voters;
use crate::apis::controller_call::{ApiError, DEFAULT_TIMEOUT_MS};
use crate::apis::exchange::{Handled, decode, respond};
use crate::context::{ApiRequest, NodeContext};

pub(crate) async fn handle(node: Arc<NodeContext>, request: ApiRequest) -> Handled {
    let body: RemoveRaftVoterRequest = decode(&request.header, request.body.clone())?;
    let change = ChangeVotersCall {
        node_id: body.voter_id,
        directory_id: body.voter_directory_id.as_bytes().to_vec().into(),
        remove: true,
        origin: Some(request.client.origin()),
        ..ChangeVotersCall::default()
    };
    match change_voters(&node, &request, body.cluster_id.as_deref(), change, DEFAULT_TIMEOUT_MS).await {
        Ok(()) => respond(&request.header, &RemoveRaftVoterResponse::default()),
        Err(refused) => refuse(&request, &refused),
    }
}

pub(crate) fn refuse(request: &ApiRequest, refused: &ApiError) -> Handled {
    let _: RemoveRaftVoterRequest = decode(&request.header, request.body.clone())?;
    let response = RemoveRaftVoterResponse::default()
        .with_error_code(refused.code.code())
        .with_error_message(refused.text());
    respond(&request.header, &response)
}
