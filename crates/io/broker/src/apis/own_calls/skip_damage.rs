//! The call of `klamm log skip`. It arrives in a tagged field of AlterReplicaLogDirs.

use bytes::Bytes;
use metadata::proto::{Message, SkipDamageRequest, SkipDamageResponse};
use types::ErrorCode;
use wire::OwnCall as _;
use wire::messages::AlterReplicaLogDirsResponse;

use crate::context::BrokerContext;

pub(crate) async fn handle(broker: &BrokerContext, call: Bytes) -> AlterReplicaLogDirsResponse {
    match SkipDamageRequest::decode(call) {
        Ok(request) if request.restore_wait_ms.is_some() => match &broker.tier {
            Some(tier) => SkipDamageRequest::response(&tier.skip_in_restore(&request).await),
            None => refuse(ErrorCode::InvalidRequest),
        },
        Ok(request) => SkipDamageRequest::response(&broker.replicas.skip_damage(&request).await),
        Err(_) => refuse(ErrorCode::InvalidRequest),
    }
}

pub(crate) fn refuse(code: ErrorCode) -> AlterReplicaLogDirsResponse {
    SkipDamageRequest::response(&SkipDamageResponse {
        error_code: code.code().into(),
        ..SkipDamageResponse::default()
    })
}
