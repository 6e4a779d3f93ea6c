//! DeleteShareGroupOffsets (92, KIP-932): deletes the state that a share group without members has for some topics.

use std::sync::Arc;

use access::{Operation, Resource};
use coordinator::{DeleteShareOffsetsRequest, GroupRequest, ShareRefusal, TopicDeletion};
use types::ErrorCode;
use wire::messages::delete_share_group_offsets_response::DeleteShareGroupOffsetsResponseTopic as Topic;
use wire::messages::{DeleteShareGroupOffsetsRequest, DeleteShareGroupOffsetsResponse};

use super::share_answers::{check_served, message_of, reason_for};
use crate::apis::access::RequestAccess;
use crate::apis::client_changes::{Change, ClientChanges};
use crate::apis::exchange::{Handled, decode, respond, text, topic_name, wire_topic};
use crate::apis::groups::group_answers::{ask, check_group, pick};
use crate::context::{ApiRequest, BrokerContext};

pub(crate) async fn handle(broker: Arc<BrokerContext>, request: ApiRequest) -> Handled {
    let header = request.header;
    let access = RequestAccess::new(&broker, &request.client, header.api_key);
    let changes = ClientChanges::new(&broker, &request.client, header.api_key);
    let body: DeleteShareGroupOffsetsRequest = decode(&header, request.body)?;
    let response = DeleteShareGroupOffsetsResponse::default();
    let response = match delete(&broker, &access, changes, body).await {
        Ok(topics) => response.with_responses(topics),
        Err(refusal) => response
            .with_error_code(refusal.error.code())
            .with_error_message(reason_for(&refusal)),
    };
    changes.recorded().await;
    respond(&header, &response)
}

async fn delete(
    broker: &BrokerContext,
    access: &RequestAccess<'_>,
    changes: ClientChanges<'_>,
    body: DeleteShareGroupOffsetsRequest,
) -> Result<Vec<Topic>, ShareRefusal> {
    check_served(broker)?;
    check_group(access, Operation::Delete, &body.group_id)?;
    let group_id: &str = &body.group_id.0;
    let mut responses = Vec::with_capacity(body.topics.len());
    let mut topics = Vec::new();
    for topic in body.topics {
        match access.check(Operation::Read, Resource::topic(&topic.topic_name.0)) {
            Ok(()) => topics.push(topic_name(&topic.topic_name)),
            Err(error) => responses.push(refused(Topic::default().with_topic_name(topic.topic_name), error)),
        }
    }
    let request = GroupRequest::DeleteShareOffsets(DeleteShareOffsetsRequest {
        group_id: group_id.to_owned(),
        topics: topics.clone(),
    });
    let (group, names) = (group_id, topics.iter().map(|name| name.as_str()));
    let attempts = Vec::from_iter(names.map(|topic| changes.begin(Change::Offsets { group, topic })));
    let answer = ask(broker, group_id, request, pick!(DeleteShareOffsets)).await;
    let deletions = answer.map_err(ShareRefusal::from).and_then(|answer| answer.0);
    // A deletion that has begun is finished even if this request fails.
    for (at, attempt) in attempts.into_iter().enumerate() {
        attempt.end(match &deletions {
            Ok(all) => matches!(all.get(at), Some(TopicDeletion::Begun(_))).then_some(ErrorCode::None),
            Err(refusal) => Some(refusal.error),
        });
    }
    let deletions = deletions?;
    if deletions
        .iter()
        .any(|deletion| matches!(deletion, TopicDeletion::Begun(_)))
    {
        broker.share_groups.settle(group_id).await?;
    }
    responses.extend(topics.iter().zip(deletions).map(|(name, deletion)| {
        let topic = Topic::default().with_topic_name(wire_topic(name));
        match deletion {
            TopicDeletion::Begun(id) => topic.with_topic_id(id.0),
            TopicDeletion::NoState => refused(topic, ErrorCode::UnknownTopicOrPartition)
                .with_error_message(Some(text("There is no offset information to delete."))),
            TopicDeletion::UnknownTopic => refused(topic, ErrorCode::UnknownTopicOrPartition),
        }
    }));
    Ok(responses)
}

fn refused(topic: Topic, error: ErrorCode) -> Topic {
    topic
        .with_error_code(error.code())
        .with_error_message(message_of(error))
}
