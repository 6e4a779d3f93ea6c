//! The calls of `klamm log rescue` and `klamm log discard`, in a tagged field of AlterReplicaLogDirs.

use bytes::Bytes;
use metadata::proto::control_request::Request;
use metadata::proto::control_response::Response;
use metadata::proto::set_aside_call::Call;
use metadata::proto::{
    ClusterEvent, EventKind, Message, ReplacedTopic, RescueTopicRequest, SetAsideCall, SetAsideReply,
};
use metadata::record::uuid_from;
use metadata::schemas::{SCHEMAS_TOPIC, has_registry};
use replicas::RescueError;
use types::{ErrorCode, MetadataOffset, TopicId, TopicName};
use wire::OwnCall as _;
use wire::messages::AlterReplicaLogDirsResponse;

use crate::apis::client_changes::ClientChanges;
use crate::apis::controller_call::{ApiError, DEFAULT_TIMEOUT_MS, error_code, forwarded, wait};
use crate::apis::topics::auto_create;
use crate::clients::ClientConnection;
use crate::context::BrokerContext;

pub(in crate::apis) async fn handle(
    broker: &BrokerContext,
    client: &ClientConnection,
    changes: ClientChanges<'_>,
    call: Bytes,
) -> Result<SetAsideReply, ApiError> {
    let invalid = |what: &str| ApiError::new(ErrorCode::InvalidRequest, format!("the {what} is malformed"));
    let call = SetAsideCall::decode(call).map_err(|_| invalid("call"))?;
    wait_for_metadata(broker, MetadataOffset(call.metadata_offset)).await?;
    let (replicas, mut reply) = (&broker.replicas, SetAsideReply::default());
    match call.call.ok_or_else(|| invalid("call"))? {
        Call::Inspect(logs) => {
            reply.logs = replicas
                .inspect_set_aside(&logs.paths, &logs.configs)
                .await
                .map_err(refusal)?;
            let mut open = Vec::new();
            for log in &mut reply.logs {
                if let Ok(id) = uuid_from(&log.topic_id) {
                    open.extend(log.open_transactions.iter_mut().map(|open| (TopicId(id), open)));
                }
            }
            broker.transaction_calls.foresee(open).await;
            if logs.paths.is_empty() {
                let named = |topic: &ReplacedTopic| ReplacedTopic {
                    configs: Vec::new(),
                    ..topic.clone()
                };
                reply.replaced = broker.shared.image.load().replaced_topics().map(named).collect();
            }
        }
        Call::Claim(logs) => {
            let topic_id = TopicId(uuid_from(&logs.topic_id).map_err(|_| invalid("topic id"))?);
            replicas.claim_set_aside(&logs.paths, topic_id).await.map_err(refusal)?;
        }
        Call::Discard(logs) => {
            let (id, paths) = (broker.shared.local, logs.paths.join(", "));
            let text = format!("discarded logs that broker {id} had set aside: {paths}");
            let attempt = changes.begin(ClusterEvent::new(EventKind::Deletion, text));
            let discarded = replicas.discard_set_aside(&logs.paths).await.map_err(refusal);
            attempt.end([discarded.as_ref().map_or_else(|error| error.code, |()| ErrorCode::None)]);
            discarded?;
        }
        Call::RescueTopic(request) => {
            return pass_on(broker, client, Request::RescueTopic(completed(broker, request))).await;
        }
        Call::SetTopicAside(request) => return pass_on(broker, client, Request::SetTopicAside(request)).await,
    }
    Ok(reply)
}

/// The response that carries a reply.
pub(crate) fn response(reply: Result<SetAsideReply, ApiError>) -> AlterReplicaLogDirsResponse {
    let reply = reply_or_error!(SetAsideReply, reply);
    SetAsideCall::response(&reply)
}

pub(super) async fn wait_for_metadata(broker: &BrokerContext, offset: MetadataOffset) -> Result<(), ApiError> {
    let mut applied = broker.publisher.subscribe();
    let reached = applied.wait_for(|applied| *applied >= offset);
    match tokio::time::timeout(wait(DEFAULT_TIMEOUT_MS), reached).await {
        Ok(Ok(_)) => Ok(()),
        Ok(Err(_)) | Err(_) => Err(ApiError::new(
            ErrorCode::RequestTimedOut,
            "the broker hasn't applied the newest metadata",
        )),
    }
}

/// Gives an internal topic the configuration that its coordinator needs.
fn completed(broker: &BrokerContext, mut request: RescueTopicRequest) -> RescueTopicRequest {
    let internal = auto_create::item(broker, &TopicName::new(&request.name)).configs;
    request.configs.extend(internal);
    if request.name == SCHEMAS_TOPIC && has_registry(&broker.shared.image.load()) {
        request.configs.push(coordinators::setting("cleanup.policy", "compact"));
    }
    request
}

async fn pass_on(
    broker: &BrokerContext,
    client: &ClientConnection,
    request: Request,
) -> Result<SetAsideReply, ApiError> {
    let response = broker
        .controllers
        .request(forwarded(client, request), wait(DEFAULT_TIMEOUT_MS));
    let response = response.await?;
    let mut reply = SetAsideReply {
        metadata_offset: response.metadata_offset,
        ..SetAsideReply::default()
    };
    match response.response {
        Some(Response::RescueTopic(rescued)) => reply.topic_id = rescued.topic_id,
        Some(Response::SetTopicAside(removed)) => reply.configs = removed.configs,
        _ => return Err(ApiError::new(error_code(response.error_code), response.error_message)),
    }
    Ok(reply)
}

pub(super) fn refusal(error: RescueError) -> ApiError {
    let code = match error {
        RescueError::Unknown(_) | RescueError::Rescued(_) | RescueError::NotKept => ErrorCode::InvalidRequest,
        RescueError::Offline(_) | RescueError::Stalled | RescueError::Disk(_) => ErrorCode::KafkaStorageError,
    };
    ApiError::new(code, error.to_string())
}
