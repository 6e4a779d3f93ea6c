//! ListPartitionReassignments (46, KIP-455): the ongoing reassignments, from the metadata.

use std::sync::Arc;

use metadata::{PartitionRegistration, TopicImage};
use types::PartitionIndex;
use wire::messages::list_partition_reassignments_response::{OngoingPartitionReassignment, OngoingTopicReassignment};
use wire::messages::{BrokerId, ListPartitionReassignmentsRequest, ListPartitionReassignmentsResponse};

use crate::apis::controller_call::ApiError;
use crate::apis::exchange::{Handled, decode, respond, wire_topic};
use crate::apis::listing::Listing;
use crate::context::{ApiRequest, NodeContext};

pub(crate) async fn handle(node: Arc<NodeContext>, request: ApiRequest) -> Handled {
    let header = request.header;
    let body: ListPartitionReassignmentsRequest = decode(&header, request.body)?;
    let image = node.shared.image.load();
    let mut topics = Listing::new(&node, &header, &request.room);
    match &body.topics {
        None => image
            .topics()
            .filter_map(|topic| to_response(topic, |_| true))
            .try_for_each(|topic| topics.push(&topic))?,
        Some(asked) => asked
            .iter()
            .filter_map(|asked| {
                let topic = image.topic(asked.name.0.as_str())?;
                to_response(topic, |partition| asked.partition_indexes.contains(&partition.0))
            })
            .try_for_each(|topic| topics.push(&topic))?,
    }
    let response = ListPartitionReassignmentsResponse::default().with_error_message(None);
    topics.respond(|topics| response.clone().with_topics(topics))
}

pub(crate) fn refuse(request: &ApiRequest, refused: &ApiError) -> Handled {
    let _: ListPartitionReassignmentsRequest = decode(&request.header, request.body.clone())?;
    let response = ListPartitionReassignmentsResponse::default()
        .with_error_code(refused.code.code())
        .with_error_message(refused.text());
    respond(&request.header, &response)
}

/// Lists the topic's ongoing reassignments. Returns `None` if none of the requested partitions is being reassigned.
fn to_response(topic: &TopicImage, wanted: impl Fn(PartitionIndex) -> bool) -> Option<OngoingTopicReassignment> {
    let ongoing = topic
        .partitions()
        .filter(|(index, partition)| partition.is_reassigning() && wanted(*index));
    let partitions: Vec<_> = ongoing
        .map(|(index, partition)| ongoing_partition(index, partition))
        .collect();
    let shown = OngoingTopicReassignment::default().with_name(wire_topic(&topic.name));
    (!partitions.is_empty()).then(|| shown.with_partitions(partitions))
}

fn ongoing_partition(index: PartitionIndex, partition: &PartitionRegistration) -> OngoingPartitionReassignment {
    let ids = |ids: &[types::BrokerId]| ids.iter().map(|id| BrokerId(id.0)).collect::<Vec<_>>();
    OngoingPartitionReassignment::default()
        .with_partition_index(index.0)
        .with_replicas(ids(&partition.replicas))
        .with_adding_replicas(ids(&partition.adding))
        .with_removing_replicas(ids(&partition.removing))
}
