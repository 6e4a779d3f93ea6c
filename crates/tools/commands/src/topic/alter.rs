//! `klamm topic alter`: adds partitions and changes configurations.

use admin::brokers::Brokers;
use admin::configs::{ConfigChange, ConfigResource, ResourceType, alter_configs};
use admin::connection::{Cluster, Connection};
use admin::error_advice::accepted;
use admin::message_fields::topic_name;
use admin::output::Output;
use admin::topics::describe_one;
use anyhow::{Result, bail};
use clap::Args;
use serde::Serialize;
use wire::messages::CreatePartitionsRequest;
use wire::messages::create_partitions_request::CreatePartitionsTopic;

use super::topic_command::parse_config;

/// `klamm topic alter`.
#[derive(Debug, Args)]
pub struct AlterArgs {
    /// The topic
    name: String,
    /// The new number of partitions, which can only grow. Adding partitions changes which partition a key maps to
    #[arg(short, long, value_parser = clap::value_parser!(i32).range(1..))]
    partitions: Option<i32>,
    /// A configuration to set; may be given more than once
    #[arg(short, long = "config", value_name = "KEY=VALUE", value_parser = parse_config)]
    configs: Vec<(String, String)>,
    /// A configuration to delete, so that the cluster's value applies; may be given more than once
    #[arg(long = "delete-config", value_name = "KEY")]
    delete_configs: Vec<String>,
    /// Check the changes without making them
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    connection: Connection,
    #[command(flatten)]
    output: Output,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct AlteredTopic {
    topic: String,
    partitions: Option<i32>,
    configs_set: Vec<String>,
    configs_deleted: Vec<String>,
    altered: bool,
}

impl AlterArgs {
    pub(crate) async fn run(self) -> Result<()> {
        let configs = !self.configs.is_empty() || !self.delete_configs.is_empty();
        if self.partitions.is_none() && !configs {
            bail!("nothing to alter: give --partitions, --config or --delete-config");
        }
        let mut cluster = self.connection.connect().await?;
        // Configurations are changed first, because a configuration change can be reverted, while added partitions
        // can't be removed.
        if configs {
            self.alter_configs().await?;
        }
        if let Some(count) = self.partitions {
            self.add_partitions(&mut cluster, count).await?;
        }
        let result = AlteredTopic {
            topic: self.name.clone(),
            partitions: self.partitions,
            configs_set: self
                .configs
                .iter()
                .map(|(key, value)| format!("{key}={value}"))
                .collect(),
            configs_deleted: self.delete_configs.clone(),
            altered: !self.dry_run,
        };
        self.output.write(&result, |result| {
            let done = if result.altered { "altered" } else { "would alter" };
            let partitions = result.partitions.map(|count| format!("partitions {count}"));
            let set = result.configs_set.iter().map(|config| format!("set {config}"));
            let deleted = result.configs_deleted.iter().map(|key| format!("deleted {key}"));
            let changes: Vec<String> = set.chain(deleted).chain(partitions).collect();
            format!("{done} topic {}: {}", result.topic, changes.join(", "))
        })
    }

    async fn alter_configs(&self) -> Result<()> {
        let set = self.configs.iter().map(|(key, value)| ConfigChange::set(key, value));
        let delete = self.delete_configs.iter().map(ConfigChange::delete);
        let topic = ConfigResource::new(ResourceType::Topic, &self.name);
        let mut brokers = Brokers::reach(&self.connection).await?;
        alter_configs(&mut brokers, &[(topic, set.chain(delete).collect())], self.dry_run).await
    }

    async fn add_partitions(&self, cluster: &mut Cluster, count: i32) -> Result<()> {
        let before = describe_one(cluster, &self.name).await?.partitions.len();
        if usize::try_from(count).is_ok_and(|count| count == before) {
            // The topic has this many partitions already. That is no error, so that the command can be repeated.
            return Ok(());
        }
        let topic = CreatePartitionsTopic::default()
            .with_name(topic_name(&self.name))
            .with_count(count)
            .with_assignments(None);
        let request = CreatePartitionsRequest::default()
            .with_topics(vec![topic])
            .with_timeout_ms(self.connection.timeout_ms())
            .with_validate_only(self.dry_run);
        let response = cluster.call(&request).await?;
        let what = format!(
            "changing the partitions of topic {} from {before} to {count}",
            self.name
        );
        for result in response.results {
            accepted(&what, result.error_code, result.error_message.as_deref())?;
        }
        Ok(())
    }
}
