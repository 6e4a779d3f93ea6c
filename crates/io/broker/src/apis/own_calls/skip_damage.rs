//! The call of `klamm log skip`. It arrives in a tagged field of AlterReplicaLogDirs.

use bytes::Bytes;
use metadata::proto::{ClusterEvent, EventKind, Message, SkipDamageRequest, SkipDamageResponse};
use types::ErrorCode;
use wire::OwnCall as _;
use wire::messages::AlterReplicaLogDirsResponse;

use crate::apis::client_changes::ClientChanges;
use crate::apis::controller_call::error_code;
use crate::context::BrokerContext;

pub(in crate::apis) async fn handle(
    broker: &BrokerContext,
    changes: ClientChanges<'_>,
    call: Bytes,
) -> AlterReplicaLogDirsResponse {
    let Ok(request) = SkipDamageRequest::decode(call) else {
        return refuse(ErrorCode::InvalidRequest);
    };
    let skipped =
        |what: &str| ClusterEvent::new(EventKind::Repair, format!("skipped the unreadable records of {what}"));
    let attempt = changes.begin(match request.topic.as_str() {
        "" => skipped("the restore"),
        topic => skipped(&format!("{topic}-{}", request.partition)).of_topic(topic),
    });
    let response = match (&broker.tier, request.restore_wait_ms) {
        (_, None) => broker.replicas.skip_damage(&request).await,
        (Some(tier), Some(_)) => tier.skip_in_restore(&request).await,
        (None, Some(_)) => SkipDamageResponse {
            error_code: ErrorCode::InvalidRequest.code().into(),
            ..SkipDamageResponse::default()
        },
    };
    let has_skipped = (!response.skipped.is_empty()).then_some(ErrorCode::None);
    let error = Some(error_code(response.error_code)).filter(|error| !error.is_none());
    attempt.end(has_skipped.or(error));
    SkipDamageRequest::response(&response)
}

pub(crate) fn refuse(code: ErrorCode) -> AlterReplicaLogDirsResponse {
    SkipDamageRequest::response(&SkipDamageResponse {
        error_code: code.code().into(),
        ..SkipDamageResponse::default()
    })
}
