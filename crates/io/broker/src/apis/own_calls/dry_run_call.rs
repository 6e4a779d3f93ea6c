//! The call that asks what a change would do. It arrives in a tagged field of DescribeCluster.
//!
//! Each answer comes from the functions that decide the change itself, and needs the same permissions.

use access::{Operation, Resource, ResourceType};
use bytes::Bytes;
use metadata::MetadataImage;
use metadata::control::can_elect_preferred;
use metadata::proto::dry_run_call::Change;
use metadata::proto::{DryRunCall, DryRunReply, DrySetting, ElectablePartition, Message, RetainedOffsets};
use types::{ErrorCode, TopicIdPartition};
use wire::OwnCall as _;
use wire::messages::DescribeClusterResponse;

use crate::apis::access::{RequestAccess, denied};
use crate::apis::controller_call::ApiError;
use crate::apis::records::{delete_records, produce_dry_run};
use crate::apis::topics::delete_topics;
use crate::clients::ClientConnection;
use crate::context::BrokerContext;

pub(crate) async fn handle(
    broker: &BrokerContext,
    client: &ClientConnection,
    access: &RequestAccess<'_>,
    call: Bytes,
) -> DescribeClusterResponse {
    let reply = answer(broker, client, access, call).await;
    DryRunCall::response(&reply_or_error!(DryRunReply, reply))
}

async fn answer(
    broker: &BrokerContext,
    client: &ClientConnection,
    access: &RequestAccess<'_>,
    call: Bytes,
) -> Result<DryRunReply, ApiError> {
    let DryRunCall { topic, change } = DryRunCall::decode(call).unwrap_or_default();
    let (image, mut reply) = (broker.shared.image.load_full(), DryRunReply::default());
    let permitted = |operation| {
        let checked = access.check(operation, Resource::topic(&topic));
        checked.map_err(|_| denied(ResourceType::Topic))?;
        let found = image.topic(&topic);
        found.ok_or_else(|| ApiError::new(ErrorCode::UnknownTopicOrPartition, "no such topic"))
    };
    match change.ok_or_else(|| ApiError::new(ErrorCode::InvalidRequest, "the call is malformed"))? {
        Change::Append(append) => produce_dry_run::check(broker, client, permitted(Operation::Write)?, append).await?,
        Change::DeleteRecords(_) => delete_records::dry_run(broker, permitted(Operation::Delete)?)?,
        Change::DeleteTopic(_) => delete_topics::dry_run(broker, access, &topic)?,
        Change::Retention(setting) => {
            let found = permitted(Operation::AlterConfigs)?;
            if access.may_see(Operation::Describe, Resource::topic(&topic)) {
                reply.retained = retained(broker, &image, found, setting).await;
            }
        }
        Change::ElectPreferred(_) => {
            let checked = access.check(Operation::Alter, Resource::CLUSTER);
            checked.map_err(|_| denied(ResourceType::Cluster))?;
            reply.electable = electable(&image, access);
        }
    }
    Ok(reply)
}

async fn retained(
    broker: &BrokerContext,
    image: &MetadataImage,
    topic: &metadata::TopicImage,
    DrySetting { key, value }: DrySetting,
) -> Vec<RetainedOffsets> {
    let mut own = image.topic_config(&topic.name).clone();
    own.remove(&key);
    own.extend(value.map(|value| (key, value)));
    let limits = broker.replicas.settings_with(image, &topic.name, &own).log.retention();
    let led = topic
        .partitions()
        .filter(|(_, it)| it.leader == Some(broker.shared.local))
        .filter_map(|(index, _)| broker.replicas.partition_by_name(topic.name.as_str(), index).ok());
    let mut retained = Vec::new();
    for partition in Vec::from_iter(led) {
        let found = broker.replicas.pool().run(move || partition.retained_with(limits));
        retained.extend(found.await.flatten());
    }
    retained
}

fn electable(image: &MetadataImage, access: &RequestAccess<'_>) -> Vec<ElectablePartition> {
    let mut electable = Vec::new();
    for topic in image.topics() {
        let (name, topic_id) = (topic.name.as_str(), topic.id);
        for (partition, _) in topic.partitions().filter(|(_, it)| !it.has_preferred_leader()) {
            if can_elect_preferred(image, TopicIdPartition { topic_id, partition })
                && access.may_see(Operation::Describe, Resource::topic(name))
            {
                electable.push(ElectablePartition {
                    topic: name.to_owned(),
                    partition: partition.0,
                });
            }
        }
    }
    electable
}
