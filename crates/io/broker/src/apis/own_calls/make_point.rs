//! The call of `klamm bucket point` and `accept-loss`. It arrives in a tagged field of AlterReplicaLogDirs.

use std::sync::Arc;

use bytes::Bytes;
use metadata::proto::{ClusterEvent, EventKind, MakePointRequest, MakePointResponse, Message};
use tiering::Points;
use types::ErrorCode;
use wire::OwnCall as _;
use wire::messages::AlterReplicaLogDirsResponse;

use crate::apis::client_changes::ClientChanges;
use crate::apis::controller_call::error_code;
use crate::context::BrokerContext;

pub(in crate::apis) async fn handle(
    broker: &Arc<BrokerContext>,
    changes: ClientChanges<'_>,
    call: Bytes,
) -> AlterReplicaLogDirsResponse {
    let Ok(request) = MakePointRequest::decode(call) else {
        return refuse(ErrorCode::InvalidRequest);
    };
    let text = "accepted a loss of records for the restore points";
    let attempt = (request.accepted_loss > 0).then(|| changes.begin(ClusterEvent::new(EventKind::Repair, text)));
    let response = Points::make(broker.tier.as_ref(), request).await;
    if let Some(attempt) = attempt {
        attempt.end([match error_code(response.error_code) {
            ErrorCode::None if !response.failure.is_empty() => ErrorCode::RequestTimedOut,
            error => error,
        }]);
    }
    MakePointRequest::response(&response)
}

pub(crate) fn refuse(code: ErrorCode) -> AlterReplicaLogDirsResponse {
    MakePointRequest::response(&MakePointResponse {
        error_code: code.code().into(),
        failure: "the request is refused".to_owned(),
        ..MakePointResponse::default()
    })
}
