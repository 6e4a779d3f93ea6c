//! The calls about kept topics, for `klamm topic delete` and `undelete`. They arrive in a tagged field of
//! DescribeCluster.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use access::{Operation, Resource, ResourceType};
use bytes::Bytes;
use metadata::MetadataImage;
use metadata::proto::control_request::Request;
use metadata::proto::control_response::Response;
use metadata::proto::kept_call::Call;
use metadata::proto::{
    ConfigEntry, ControlRequest, DeletionPreview, InspectedBroker, KeptCall, KeptReply, KeptTopic, ListedDeletion,
    Message, Outlook, OutlookRequest, PreviewDeletionRequest, TierMark,
};
use metadata::record::{uuid_bytes, uuid_from};
use types::{BrokerId, ErrorCode, MetadataOffset, TopicId};
use wire::OwnCall as _;
use wire::messages::DescribeClusterResponse;

use super::set_aside_logs::{refusal, wait_for_metadata};
use crate::apis::access::{RequestAccess, denied};
use crate::apis::controller_call::{ApiError, DEFAULT_TIMEOUT_MS, ask_controller, error_code, wait};
use crate::clients::ClientConnection;
use crate::context::BrokerContext;

pub(crate) async fn handle(
    broker: &BrokerContext,
    client: &ClientConnection,
    access: &RequestAccess<'_>,
    call: Bytes,
) -> DescribeClusterResponse {
    let reply = answer(broker, client, access, call).await;
    KeptCall::response(&reply_or_error!(KeptReply, reply))
}

async fn answer(
    broker: &BrokerContext,
    client: &ClientConnection,
    access: &RequestAccess<'_>,
    call: Bytes,
) -> Result<KeptReply, ApiError> {
    let KeptCall { call, configs } = KeptCall::decode(call).unwrap_or_default();
    let call = call.ok_or_else(|| ApiError::new(ErrorCode::InvalidRequest, "the call is malformed"))?;
    if matches!(
        call,
        Call::Inspect(_) | Call::Outlook(_) | Call::Claim(_) | Call::Undelete(_)
    ) {
        for operation in [Operation::Alter, Operation::Describe] {
            access
                .check(operation, Resource::CLUSTER)
                .map_err(|_| denied(ResourceType::Cluster))?;
        }
    }
    let mut reply = KeptReply::default();
    match call {
        Call::List(asked) => {
            if !asked.may_be_stale {
                catch_up(broker, Vec::new()).await?;
            }
            reply.deletions = list(broker, access);
        }
        Call::Preview(asked) => reply.previews = preview(broker, access, asked.names).await?,
        Call::Purge(request) => {
            if !broker.config.topics.delete_topic_enable {
                return Err(ApiError::new(
                    ErrorCode::TopicDeletionDisabled,
                    "Topic deletion is disabled.",
                ));
            }
            let (image, id) = (current_image(broker).await?, id_of(&request.topic_id));
            if let Some(name) = image.name_to_purge(id) {
                check_topic(access, Operation::Delete, name)?;
                ask_controller(broker, client, Request::PurgeTopic(request), DEFAULT_TIMEOUT_MS).await?;
            } else if !image.was_deleted(id) {
                return Err(ApiError::new(ErrorCode::UnknownTopicId, "no topic with that id"));
            }
        }
        Call::Inspect(topic_id) => {
            let topic = kept_topic(broker, &topic_id).await?;
            if !topic.is_undeleted {
                reply.inspected = Some(InspectedBroker {
                    broker_id: broker.shared.local.0,
                    broker_epoch: broker.shared.broker_epoch().0,
                });
                reply.logs = broker.replicas.inspect_kept(&topic, &configs).await.map_err(refusal)?;
                let open = reply.logs.iter_mut().flat_map(|log| &mut log.open_transactions);
                let open = Vec::from_iter(open.map(|open| (topic.id(), open)));
                broker.transaction_calls.foresee(open).await;
            }
            reply.topic = Some(topic);
        }
        Call::Outlook(asked) => reply.outlook = Some(outlook(broker, &asked, &configs).await?),
        Call::Claim(asked) => {
            let topic = kept_topic(broker, &asked.topic_id).await?;
            if !topic.is_undeleted {
                broker
                    .replicas
                    .claim_kept(&topic, &asked.partitions)
                    .await
                    .map_err(refusal)?;
            }
        }
        Call::Undelete(request) => {
            current_image(broker).await?;
            let response = ask_controller(broker, client, Request::UndeleteTopic(request), DEFAULT_TIMEOUT_MS).await?;
            if let Response::UndeleteTopic(undeleted) = response {
                (reply.replicas, reply.lacks_brokers) = (undeleted.replicas, undeleted.lacks_brokers);
            }
        }
    }
    Ok(reply)
}

/// Asks the controller for previews, and applies the metadata that it had then. A broker that is behind would otherwise
/// report a kept log as missing.
async fn catch_up(broker: &BrokerContext, names: Vec<String>) -> Result<Vec<DeletionPreview>, ApiError> {
    let request = Request::PreviewDeletion(PreviewDeletionRequest { names });
    let response = broker
        .controllers
        .request(ControlRequest::from(request), wait(DEFAULT_TIMEOUT_MS))
        .await?;
    let Some(Response::PreviewDeletion(answer)) = response.response else {
        return Err(ApiError::new(error_code(response.error_code), response.error_message));
    };
    wait_for_metadata(broker, MetadataOffset(response.metadata_offset)).await?;
    Ok(answer.previews)
}

pub(super) async fn current_image(broker: &BrokerContext) -> Result<Arc<MetadataImage>, ApiError> {
    catch_up(broker, Vec::new()).await?;
    Ok(broker.shared.image.load_full())
}

async fn kept_topic(broker: &BrokerContext, topic_id: &[u8]) -> Result<KeptTopic, ApiError> {
    let image = current_image(broker).await?;
    let topic = image.kept_topic(id_of(topic_id)).cloned();
    let mut topic =
        topic.ok_or_else(|| ApiError::new(ErrorCode::UnknownTopicId, "the deleted topic is no longer kept"))?;
    for partition in &mut topic.partitions {
        partition.replicas.retain(|id| image.broker(BrokerId(*id)).is_some());
    }
    Ok(topic)
}

async fn outlook(
    broker: &BrokerContext,
    asked: &OutlookRequest,
    overrides: &[ConfigEntry],
) -> Result<Outlook, ApiError> {
    catch_up(broker, Vec::new()).await?;
    let (image, mut outlook) = (broker.shared.image.load_full(), Outlook::default());
    if let Some(authorizer) = broker.authorizer.as_ref().filter(|_| asked.old_name != asked.new_name) {
        outlook.new_readers = authorizer.new_readers(image.acls(), &asked.old_name, &asked.new_name);
    }
    if let Some(topic) = image.kept_topic(id_of(&asked.topic_id)) {
        let marks = Vec::from_iter(topic.marks.iter().filter(|mark| mark.has_remote()).cloned());
        outlook.has_backup = broker.tier.as_ref().is_some_and(|tier| tier.config.copy);
        outlook.tiered = match &broker.tier {
            Some(tier) => {
                tier.inspect_kept(marks, broker.replicas.retention_with(&topic.configs, overrides))
                    .await
            }
            None => marks.iter().map(TierMark::unchecked_log).collect(),
        };
    }
    Ok(outlook)
}

async fn preview(
    broker: &BrokerContext,
    access: &RequestAccess<'_>,
    names: Vec<String>,
) -> Result<Vec<DeletionPreview>, ApiError> {
    names
        .iter()
        .try_for_each(|name| check_topic(access, Operation::Describe, name))?;
    // The controller's work for a name grows with the topic's partitions.
    if BTreeSet::from_iter(&names).len() < names.len() {
        return Err(ApiError::new(ErrorCode::InvalidRequest, "Duplicate topic name."));
    }
    let mut previews = catch_up(broker, names.clone()).await?;
    let kept: Vec<TopicId> = previews
        .iter()
        .filter(|it| it.keep_ms > 0)
        .map(|it| id_of(&it.topic_id))
        .collect();
    let mut lacking = broker.replicas.without_room_to_keep(&kept).await;
    let aside = broker.replicas.names_set_aside();
    for (preview, name) in previews.iter_mut().zip(&names) {
        preview.has_nothing_aside = aside.as_ref().is_some_and(|aside| !aside.contains(name));
        preview.without_room = lacking.remove(&id_of(&preview.topic_id)).unwrap_or_default();
    }
    Ok(previews)
}

fn list(broker: &BrokerContext, access: &RequestAccess<'_>) -> Vec<ListedDeletion> {
    let image = broker.shared.image.load();
    // These permissions allow an undelete or a purge of every topic.
    let sees_all = [Operation::Alter, Operation::Delete]
        .into_iter()
        .any(|it| access.may_see(it, Resource::CLUSTER));
    let is_visible = |name: &str| sees_all || access.may_see(Operation::Describe, Resource::topic(name));
    let mut listed = BTreeMap::new();
    for kept in image.kept_topics().filter(|kept| is_visible(&kept.name)) {
        let successor = image.topic_by_id(kept.successor()).map(|topic| topic.name.to_string());
        let deletion = ListedDeletion {
            topic_id: kept.topic_id.clone(),
            name: kept.name.clone(),
            deleted_ms: kept.deleted_ms,
            deadline_ms: kept.deadline_ms,
            partition_count: i32::try_from(kept.partitions.len()).unwrap_or(i32::MAX),
            undeleted_id: image
                .undeleted_as(kept.id())
                .map(|id| uuid_bytes(id.0))
                .unwrap_or_default(),
            undeleted_name: successor.filter(|name| is_visible(name)).unwrap_or_default(),
            ..ListedDeletion::default()
        };
        listed.insert(Some(kept.id()), deletion);
    }
    for (_, log) in broker.replicas.kept_logs() {
        if let Some(deletion) = listed.get_mut(&log.note.topic_id) {
            deletion.local_partitions.push(log.note.partition.partition.0);
            deletion.local_bytes += log.size_bytes;
        }
    }
    let mut deletions = Vec::from_iter(listed.into_values());
    deletions.sort_by_key(|deletion| deletion.deleted_ms);
    deletions
}

/// As in DeleteTopics, Delete on the cluster stands for the permissions on all topics.
fn check_topic(access: &RequestAccess<'_>, operation: Operation, name: &str) -> Result<(), ApiError> {
    if access.may_see(Operation::Delete, Resource::CLUSTER) {
        return Ok(());
    }
    access
        .check(operation, Resource::topic(name))
        .map_err(|_| denied(ResourceType::Topic))
}

/// A malformed id becomes the nil id, which no topic has.
fn id_of(bytes: &[u8]) -> TopicId {
    TopicId(uuid_from(bytes).unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use metadata::proto::{ClaimKept, ClusterLevel, ListKept, PurgeTopicRequest};
    use replicas::testing::topic_id_of;

    use super::*;
    use crate::apis::fixture::LoneBroker;

    async fn ask(lone: &LoneBroker, call: &Call) -> (i32, usize) {
        let request = KeptCall {
            call: Some(call.clone()),
            configs: Vec::new(),
        }
        .request();
        let reply = KeptCall::reply_in(&lone.ask(1, &request).await).unwrap().unwrap();
        (reply.error_code, reply.deletions.len())
    }

    #[tokio::test]
    async fn each_call_needs_its_permission() {
        let (lone, topic_id) = (LoneBroker::secured(&["a"]).await, uuid_bytes(topic_id_of("a").0));
        let kept = KeptTopic {
            topic_id: topic_id.clone(),
            name: "a".to_owned(),
            successor_id: vec![9; 16].into(),
            ..KeptTopic::default()
        };
        lone.replay(ClusterLevel { level: 4 }.into()).await;
        lone.replay(kept.into()).await;
        let (listing, inspect) = (Call::List(ListKept::default()), Call::Inspect(topic_id.clone()));
        let purge = Call::Purge(PurgeTopicRequest { topic_id });
        let preview = Call::Preview(PreviewDeletionRequest {
            names: vec!["a".to_owned()],
        });
        for (call, expected) in [(&listing, (0, 0)), (&preview, (29, 0)), (&purge, (29, 0))] {
            assert_eq!(ask(&lone, call).await, expected, "{call:?}");
        }
        lone.allow(Operation::Delete, Resource::topic("a")).await;
        for (call, expected) in [
            (&listing, (0, 1)),
            (&preview, (0, 0)),
            (&inspect, (31, 0)),
            (&Call::Outlook(OutlookRequest::default()), (31, 0)),
            (&Call::Claim(ClaimKept::default()), (31, 0)),
            (&purge, (0, 0)),
            (&listing, (0, 0)),
        ] {
            assert_eq!(ask(&lone, call).await, expected, "{call:?}");
        }
    }
}
