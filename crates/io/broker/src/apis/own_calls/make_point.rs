//! The call of `klamm bucket point` and `accept-loss`. It arrives in a tagged field of AlterReplicaLogDirs.

use std::sync::Arc;

use bytes::Bytes;
use metadata::proto::{MakePointRequest, MakePointResponse, Message};
use tiering::Points;
use types::ErrorCode;
use wire::POINT_TAG;
use wire::messages::AlterReplicaLogDirsResponse;

use crate::context::BrokerContext;

pub(crate) async fn handle(broker: &Arc<BrokerContext>, call: Bytes) -> AlterReplicaLogDirsResponse {
    match MakePointRequest::decode(call) {
        Ok(request) => response(&Points::make(broker.tier.as_ref(), request).await),
        Err(_) => refuse(ErrorCode::InvalidRequest),
    }
}

pub(crate) fn refuse(code: ErrorCode) -> AlterReplicaLogDirsResponse {
    response(&MakePointResponse {
        error_code: code.code().into(),
        failure: "the request is refused".to_owned(),
        ..MakePointResponse::default()
    })
}

fn response(reply: &MakePointResponse) -> AlterReplicaLogDirsResponse {
    AlterReplicaLogDirsResponse::default().with_unknown_tagged_field(POINT_TAG, reply.encode_to_vec().into())
}
