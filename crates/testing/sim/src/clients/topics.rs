//! Creates, configures and deletes topics and their records through the brokers.

use std::time::Duration;

use rand::RngExt;
use types::{ErrorCode, Offset};
use wire::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use wire::messages::delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
use wire::messages::delete_topics_request::DeleteTopicState;
use wire::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use wire::messages::{
    CreateTopicsRequest, DeleteRecordsRequest, DeleteTopicsRequest, IncrementalAlterConfigsRequest, TopicName,
};
use wire::protocol::StrBytes;

use super::client::Client;
use super::{CREATE_MS, Clients};

/// Timeout of requests that change topics.
const ANSWER: Duration = Duration::from_millis(CREATE_MS.unsigned_abs() as u64 + 1_500);
const CREATE_VERSION: i16 = 7;
const DELETE_VERSION: i16 = 6;
/// The most attempts to create a topic. Together they take longer than a new cluster needs to start.
const ATTEMPTS: usize = 400;

fn text(value: &str) -> StrBytes {
    StrBytes::from_string(value.to_owned())
}

/// The request that deletes a partition's records below an offset.
pub(crate) fn deletion(name: TopicName, partition: i32, below: Offset) -> DeleteRecordsRequest {
    let partition = DeleteRecordsPartition::default()
        .with_partition_index(partition)
        .with_offset(below.0);
    let topic = DeleteRecordsTopic::default()
        .with_name(name)
        .with_partitions(vec![partition]);
    DeleteRecordsRequest::default()
        .with_topics(vec![topic])
        .with_timeout_ms(CREATE_MS)
}

/// The request that sets configs of a topic or a group.
pub(crate) fn configuration(
    resource_type: i8,
    name: StrBytes,
    configs: &[(&str, &str)],
) -> IncrementalAlterConfigsRequest {
    let configs = configs.iter().map(|(key, value)| {
        AlterableConfig::default()
            .with_name(text(key))
            .with_value(Some(text(value)))
    });
    let resource = AlterConfigsResource::default()
        .with_resource_type(resource_type)
        .with_resource_name(name)
        .with_configs(configs.collect());
    IncrementalAlterConfigsRequest::default().with_resources(vec![resource])
}

impl Clients {
    /// Creates a topic through any broker and repeats the request until the topic exists.
    pub(crate) async fn create_topic(
        &self,
        seed: u64,
        name: &str,
        partitions: i32,
        configs: &[(&str, String)],
        attempts: Option<usize>,
    ) -> bool {
        let mut client = Client::new(self.clone(), seed);
        let configs = configs.iter().map(|(key, value)| {
            CreatableTopicConfig::default()
                .with_name(text(key))
                .with_value(Some(text(value)))
        });
        let topic = CreatableTopic::default()
            .with_name(TopicName(text(name)))
            .with_num_partitions(partitions)
            .with_replication_factor(self.replication_factor)
            .with_configs(configs.collect());
        let request = CreateTopicsRequest::default()
            .with_topics(vec![topic])
            .with_timeout_ms(CREATE_MS);
        for _ in 0..attempts.unwrap_or(ATTEMPTS) {
            let node = client.any_broker();
            if let Ok(answer) = client.call(node, CREATE_VERSION, &request, ANSWER).await {
                let code = answer.topics.first().map_or(-1, |topic| topic.error_code);
                if code == ErrorCode::None.code() || code == ErrorCode::TopicAlreadyExists.code() {
                    return true;
                }
                tracing::info!(error_code = code, "failed to create a topic");
            }
            client.back_off().await;
        }
        false
    }

    /// Creates and deletes topics until the run ends.
    pub(crate) async fn churn(self, seed: u64) {
        let mut client = Client::new(self.clone(), seed);
        let mut round = 0;
        while !self.stopping() {
            round += 1;
            let name = format!("churn-{}", round % 3);
            if client.dice.random_bool(0.6) {
                let (seed, partitions) = (client.dice.random(), client.dice.random_range(1..4));
                self.create_topic(seed, &name, partitions, &[], Some(3)).await;
            } else {
                let node = client.any_broker();
                let topic = DeleteTopicState::default().with_name(Some(TopicName(text(&name))));
                let request = DeleteTopicsRequest::default()
                    .with_topics(vec![topic])
                    .with_timeout_ms(CREATE_MS);
                let _ = client.call(node, DELETE_VERSION, &request, ANSWER).await;
            }
            client.rest(300..2_500).await;
        }
    }
}
