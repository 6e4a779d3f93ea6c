//! The call of `klamm bucket point` and `accept-loss`. It arrives in a tagged field of AlterReplicaLogDirs.

use std::sync::Arc;

use bytes::Bytes;
use metadata::proto::{MakePointRequest, MakePointResponse, Message};
use tiering::Points;
use types::ErrorCode;
use wire::OwnCall as _;
use wire::messages::AlterReplicaLogDirsResponse;

use crate::context::BrokerContext;

pub(crate) async fn handle(broker: &Arc<BrokerContext>, call: Bytes) -> AlterReplicaLogDirsResponse {
    match MakePointRequest::decode(call) {
        Ok(request) => MakePointRequest::response(&Points::make(broker.tier.as_ref(), request).await),
        Err(_) => refuse(ErrorCode::InvalidRequest),
    }
}

pub(crate) fn refuse(code: ErrorCode) -> AlterReplicaLogDirsResponse {
    MakePointRequest::response(&MakePointResponse {
        error_code: code.code().into(),
        failure: "the request is refused".to_owned(),
        ..MakePointResponse::default()
    })
}
