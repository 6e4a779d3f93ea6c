//! The calls of `proto/mirror_calls.proto`, in a tagged field of DescribeCluster.

use access::{Operation, Resource, ResourceType};
use bytes::Bytes;
use metadata::proto::mirror_call::Call;
use metadata::proto::{Message, MirrorCall, MirrorReply};
use mirroring::answer_call;
use types::ErrorCode;
use wire::OwnCall as _;
use wire::messages::DescribeClusterResponse;

use crate::apis::access::{RequestAccess, denied};
use crate::apis::controller_call::ApiError;
use crate::clients::ClientConnection;
use crate::context::BrokerContext;

/// A call is decoded before its permission is known, and then takes up to 25 times its size.
const CALL_BYTES_MAX: usize = 2 << 20;

pub(crate) async fn handle(
    broker: &BrokerContext,
    client: &ClientConnection,
    access: RequestAccess<'_>,
    call: Bytes,
) -> DescribeClusterResponse {
    let answer = async {
        let call = permitted(access, call)?;
        let answered = answer_call(&broker.mirrors, Some(client.origin()), call).await;
        answered.map_err(|refusal| ApiError::new(refusal.code, refusal.message))
    };
    let reply = reply_or_error!(MirrorReply, answer.await);
    MirrorCall::response(&reply)
}

fn permitted(access: RequestAccess<'_>, call: Bytes) -> Result<MirrorCall, ApiError> {
    if call.len() > CALL_BYTES_MAX {
        let message = format!("the call has more than {CALL_BYTES_MAX} bytes: choose fewer topics");
        return Err(ApiError::new(ErrorCode::InvalidRequest, message));
    }
    let call =
        MirrorCall::decode(call).map_err(|_| ApiError::new(ErrorCode::InvalidRequest, "the call is malformed"))?;
    let operation = match call.call {
        Some(Call::List(_) | Call::Describe(_) | Call::Check(_) | Call::MovedGroups(_)) | None => Operation::Describe,
        Some(
            Call::Create(_)
            | Call::Alter(_)
            | Call::Delete(_)
            | Call::Start(_)
            | Call::Pause(_)
            | Call::Resume(_)
            | Call::Stop(_),
        ) => Operation::Alter,
        Some(
            Call::Status(_)
            | Call::FindCuts(_)
            | Call::Truncate(_)
            | Call::SyncGroups(_)
            | Call::Room(_)
            | Call::OwnMovedGroups(_),
        ) => Operation::ClusterAction,
    };
    let checked = access.check(operation, Resource::CLUSTER);
    checked.map(|()| call).map_err(|_| denied(ResourceType::Cluster))
}
