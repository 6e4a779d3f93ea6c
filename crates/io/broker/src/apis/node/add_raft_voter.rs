//! AddRaftVoter (80, KIP-853): an observer of the metadata quorum becomes a voter.

use std::sync::Arc;

use rpc::proto::{ChangeVotersCall, ControllerListener};
use wire::messages::{AddRaftVoterRequest, AddRaftVoterResponse};

use super::change_voters::change_voters;
use crate::apis::controller_call::ApiError;
use crate::apis::exchange::{Handled, decode, respond};
use crate::context::{ApiRequest, NodeContext};

/// Maximum number of listeners that are passed to the controller. Further listeners are dropped, but no real node has
/// this many.
const MAX_LISTENERS: usize = 64;

pub(crate) async fn handle(node: Arc<NodeContext>, request: ApiRequest) -> Handled {
    let body: AddRaftVoterRequest = decode(&request.header, request.body.clone())?;
    let listeners = body
        .listeners
        .iter()
        .take(MAX_LISTENERS)
        .map(|listener| ControllerListener {
            name: listener.name.to_string(),
            host: listener.host.to_string(),
            port: u32::from(listener.port),
        });
    // The new voter's first listener is the fallback address. The active controller connects to it if none of the
    // voter's listeners has the name of the active controller's own listener.
    let listener = body.listeners.first();
    let change = ChangeVotersCall {
        node_id: body.voter_id,
        directory_id: body.voter_directory_id.as_bytes().to_vec().into(),
        host: listener.map(|listener| listener.host.to_string()).unwrap_or_default(),
        port: listener.map_or(0, |listener| u32::from(listener.port)),
        listeners: listeners.collect(),
        origin: Some(request.client.origin()),
        ..ChangeVotersCall::default()
    };
    match change_voters(&node, &request, body.cluster_id.as_deref(), change, body.timeout_ms).await {
        Ok(()) => respond(&request.header, &AddRaftVoterResponse::default()),
        Err(refused) => refuse(&request, &refused),
    }
}

pub(crate) fn refuse(request: &ApiRequest, refused: &ApiError) -> Handled {
    let _: AddRaftVoterRequest = decode(&request.header, request.body.clone())?;
    let response = AddRaftVoterResponse::default()
        .with_error_code(refused.code.code())
        .with_error_message(refused.text());
    respond(&request.header, &response)
}
