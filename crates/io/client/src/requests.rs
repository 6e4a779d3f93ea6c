//! The requests that write one batch and that read configurations.

use bytes::Bytes;
use wire::messages::describe_configs_request::DescribeConfigsResource;
use wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use wire::messages::produce_response::PartitionProduceResponse;
use wire::messages::{DescribeConfigsRequest, ProduceRequest, ProduceResponse};

use crate::{str_bytes, topic_name};

/// The newest version of Produce that names topics. Later ones need the topic's id.
pub const PRODUCE_WITH_NAMES: i16 = 12;

/// Appends one batch with `acks=all`.
pub fn produce_request(topic: &str, partition: i32, batch: Bytes, timeout_ms: i32) -> ProduceRequest {
    let data = PartitionProduceData::default().with_index(partition);
    let data = TopicProduceData::default().with_partition_data(vec![data.with_records(Some(batch))]);
    let request = ProduceRequest::default().with_acks(-1).with_timeout_ms(timeout_ms);
    request.with_topic_data(vec![data.with_name(topic_name(topic))])
}

/// The answer for the partition of a [`produce_request`].
pub fn produced_in(response: ProduceResponse) -> Option<PartitionProduceResponse> {
    let topics = response.responses.into_iter();
    topics.flat_map(|topic| topic.partition_responses).next()
}

/// Asks for some `keys` of each named resource, or for all. `kind` is Kafka's code for the type of the resources.
pub fn configs_request(kind: i8, names: &[&str], keys: Option<&[&str]>) -> DescribeConfigsRequest {
    let resources = names.iter().map(|name| {
        DescribeConfigsResource::default()
            .with_resource_type(kind)
            .with_resource_name(str_bytes(name))
            .with_configuration_keys(keys.map(|keys| keys.iter().copied().map(str_bytes).collect()))
    });
    DescribeConfigsRequest::default().with_resources(resources.collect())
}
