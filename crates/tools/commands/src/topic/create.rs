//! `klamm topic create`.

use admin::brokers::Brokers;
use admin::configs::{ConfigResource, ResourceType, own_caveats};
use admin::error_advice::refusal;
use admin::message_fields::topic_id_text;
use admin::topics::creatable_topic;
use admin::words::or_dash;
use anyhow::{Result, ensure};
use clap::Args;
use serde::Serialize;
use terminal::connection_options::ConnectionArgs;
use terminal::output::{Output, table, warn};
use terminal::pair::parse_config;
use types::ErrorCode;
use wire::messages::CreateTopicsRequest;

/// `klamm topic create`.
#[derive(Debug, Args)]
pub struct CreateArgs {
    /// Names of the topics
    #[arg(required = true, value_name = "NAME")]
    names: Vec<String>,
    /// Partitions [default: the cluster's num.partitions]
    #[arg(short, long, value_parser = clap::value_parser!(i32).range(1..))]
    partitions: Option<i32>,
    /// Replicas of each partition [default: the cluster's default.replication.factor]
    #[arg(short, long, value_parser = clap::value_parser!(i16).range(1..))]
    replication_factor: Option<i16>,
    /// A setting of the topic; may be given more than once
    #[arg(short, long = "config", value_name = "KEY=VALUE", value_parser = parse_config)]
    configs: Vec<(String, String)>,
    /// Succeed if a topic of this name exists, whatever its settings
    #[arg(long)]
    if_not_exists: bool,
    /// Check the topics without creating them
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    connection: ConnectionArgs,
    #[command(flatten)]
    output: Output,
}

#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
struct CreatedTopic {
    topic: String,
    topic_id: Option<String>,
    partitions: Option<i32>,
    replication_factor: Option<i16>,
    created: bool,
}

impl CreateArgs {
    pub(crate) async fn run(self) -> Result<()> {
        let response = self.connection.call(&self.request()).await?;
        let mut results = Vec::new();
        let mut failures = Vec::new();
        for topic in response.topics {
            let name = topic.name.to_string();
            let exists = topic.error_code == ErrorCode::TopicAlreadyExists.code();
            if exists && self.if_not_exists {
                results.push(CreatedTopic {
                    topic: name,
                    created: false,
                    ..CreatedTopic::default()
                });
                continue;
            }
            let message = topic.error_message.as_deref();
            if let Some(error) = refusal(&format!("creating topic {name}"), topic.error_code, message) {
                failures.push(error.to_string());
                continue;
            }
            results.push(CreatedTopic {
                topic: name,
                topic_id: topic_id_text(topic.topic_id),
                // CreateTopics responses before version 5 contain neither the partition count nor the replication
                // factor.
                partitions: Some(topic.num_partitions).filter(|count| *count > 0),
                replication_factor: Some(topic.replication_factor).filter(|count| *count > 0),
                created: !self.dry_run,
            });
        }
        if let Some(first) = results.iter().find(|it| it.created && !self.configs.is_empty())
            && let Ok(mut brokers) = Brokers::reach(&self.connection).await
        {
            warn(own_caveats(&mut brokers, &ConfigResource::new(ResourceType::Topic, &first.topic)).await);
        }
        if !results.is_empty() {
            self.output.write(&results, |results| render(results))?;
        }
        ensure!(failures.is_empty(), failures.join("\n"));
        Ok(())
    }

    fn request(&self) -> CreateTopicsRequest {
        let topics = self.names.iter().map(|name| {
            let configs = self.configs.iter().map(|(key, value)| (key.as_str(), value.as_str()));
            creatable_topic(name, self.partitions, self.replication_factor, configs)
        });
        CreateTopicsRequest::default()
            .with_topics(topics.collect())
            .with_timeout_ms(self.connection.timeout_ms())
            .with_validate_only(self.dry_run)
    }
}

fn render(results: &[CreatedTopic]) -> String {
    table(
        &["topic", "topic id", "partitions", "replicas", "created"],
        results.iter().map(|topic| {
            [
                topic.topic.clone(),
                or_dash(topic.topic_id.as_ref()),
                or_dash(topic.partitions),
                or_dash(topic.replication_factor),
                if topic.created { "yes" } else { "no" }.to_owned(),
            ]
        }),
    )
}
