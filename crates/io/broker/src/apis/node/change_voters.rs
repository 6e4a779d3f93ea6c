//! The common part of AddRaftVoter and RemoveRaftVoter: checks the cluster id, and sends the change to the active
//! controller.

use std::time::Duration;

use metadata::proto::{ClusterEvent, EventKind};
use rpc::proto::ChangeVotersCall;
use types::ErrorCode;

use crate::apis::client_changes::ClientChanges;
use crate::apis::controller_call::{ApiError, error_code, outcome_of, wait};
use crate::context::{ApiRequest, NodeContext};

/// The broker waits this much longer than the controller's deadline. So the client gets the controller's error rather
/// than a timeout from the broker.
const GRACE: Duration = Duration::from_secs(2);

/// Sends the change to the active controller.
///
/// # Errors
/// The voters weren't changed, or the outcome is unknown.
pub(crate) async fn change_voters(
    node: &NodeContext,
    request: &ApiRequest,
    cluster: Option<&str>,
    change: ChangeVotersCall,
    timeout_ms: i32,
) -> Result<(), ApiError> {
    let image = node.shared.image.load();
    if let (Some(asked), Some(ours)) = (cluster, image.cluster_id())
        && asked != ours.0
    {
        let message = format!("this is cluster {ours}, not {asked}");
        return Err(ApiError::new(ErrorCode::InconsistentClusterId, message));
    }
    let wait = wait(timeout_ms);
    let change = ChangeVotersCall {
        deadline_ms: u32::try_from(wait.as_millis()).unwrap_or(u32::MAX),
        ..change
    };
    let changes = ClientChanges::new(node, &request.client, request.header.api_key);
    let text = match change.remove {
        true => format!("removed node {} from the metadata quorum", change.node_id),
        false => format!("added node {} to the metadata quorum", change.node_id),
    };
    let attempt = changes.begin(ClusterEvent::new(EventKind::Cluster, text));
    let reply = node.controllers.change_voters(change, wait + GRACE).await?;
    attempt.end([error_code(reply.error_code)]);
    changes.recorded().await;
    outcome_of(reply.error_code, &reply.error_message)
}
