//! `klamm topic alter`: adds partitions, and changes configurations and the replication factor.

use std::collections::BTreeMap;
use std::time::Duration;

use admin::advice::completed;
use admin::brokers::Brokers;
use admin::command_line::CommandLine;
use admin::configs::{ConfigChange, ConfigResource, ResourceType};
use admin::groups::ordered_groups;
use admin::policies::check_replicas;
use admin::printable::printable;
use admin::topics::add_partitions;
use admin::words::join_ids;
use anyhow::{Result, bail};
use clap::Args;
use serde::Serialize;
use terminal::connection_options::ConnectionArgs;
use terminal::output::{Output, note, table};
use terminal::pair::parse_config;
use tokio::time::timeout;

use super::replication_factor::{self, Targets};
use crate::config::alter_and_warn;

/// A coordinator that is down delays the command by at most this time.
const GROUPS_WITHIN: Duration = Duration::from_secs(5);

/// `klamm topic alter`.
#[derive(Debug, Args)]
pub struct AlterArgs {
    /// The topic
    name: String,
    /// The new number of partitions, which can only grow. Adding partitions changes which partition a key maps to
    #[arg(short, long, value_parser = clap::value_parser!(i32).range(1..))]
    partitions: Option<i32>,
    /// The new number of replicas of each partition. The command waits until new replicas are in sync
    #[arg(short, long, value_parser = clap::value_parser!(u16).range(1..))]
    replication_factor: Option<u16>,
    /// Start copying to the new replicas without waiting
    #[arg(long, requires = "replication_factor", conflicts_with = "partitions")]
    no_wait: bool,
    /// A setting to change; may be given more than once
    #[arg(short, long = "config", value_name = "KEY=VALUE", value_parser = parse_config)]
    configs: Vec<(String, String)>,
    /// A setting to delete, so that the cluster's value applies; may be given more than once
    #[arg(long = "delete-config", value_name = "KEY")]
    delete_configs: Vec<String>,
    /// Check the changes without making them
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    connection: ConnectionArgs,
    #[command(flatten)]
    output: Output,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct AlteredTopic {
    topic: String,
    partitions: Option<i32>,
    replication_factor: Option<u16>,
    /// The new replicas of the partitions whose replication factor changes.
    replicas: BTreeMap<i32, Vec<i32>>,
    configs_set: Vec<String>,
    configs_deleted: Vec<String>,
    altered: bool,
}

impl AlterArgs {
    pub(crate) async fn run(self) -> Result<()> {
        let configs = !self.configs.is_empty() || !self.delete_configs.is_empty();
        if self.partitions.is_none() && self.replication_factor.is_none() && !configs {
            bail!("nothing to alter: give --partitions, --replication-factor, --config or --delete-config");
        }
        let mut cluster = self.connection.connect().await?;
        let targets = match self.replication_factor {
            Some(factor) => replication_factor::plan(&self.connection, &mut cluster, &self.name, factor.into()).await?,
            None => Targets::new(),
        };
        if let Some(factor) = self.replication_factor.filter(|_| self.dry_run) {
            check_replicas(&self.connection, &self.name, factor.into(), &self.configs).await?;
        }
        // Configurations are changed first, because a configuration change can be reverted, while added partitions
        // can't be removed.
        if configs {
            self.alter_configs().await?;
        }
        // The replication factor changes before partitions are added, because they get that of the existing ones.
        if !self.dry_run && !targets.is_empty() {
            replication_factor::change(&self.connection, &targets, !self.no_wait).await?;
            // A broker closes a connection that was idle during a long copy.
            cluster = self.connection.connect().await?;
        }
        if let Some(factor) = self.replication_factor {
            replication_factor::note_min_isr(&mut cluster, &self.name, factor.into()).await;
        }
        if let Some(count) = self.partitions {
            let timeout_ms = self.connection.timeout_ms();
            add_partitions(&mut cluster, &self.name, count, timeout_ms, self.dry_run).await?;
            self.warn_of_ordered_groups().await;
        }
        let result = AlteredTopic {
            topic: self.name.clone(),
            partitions: self.partitions,
            replication_factor: self.replication_factor,
            replicas: targets
                .into_iter()
                .map(|((_, index), replicas)| (index, replicas))
                .collect(),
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
            let factor = result
                .replication_factor
                .map(|factor| format!("replication factor {factor}"));
            let changes: Vec<String> = set.chain(deleted).chain(factor).chain(partitions).collect();
            let mut lines = vec![format!("{done} topic {}: {}", result.topic, changes.join(", "))];
            if !result.replicas.is_empty() {
                let rows = result
                    .replicas
                    .iter()
                    .map(|(index, ids)| [index.to_string(), join_ids(ids)]);
                lines.push(table(&["partition", "replicas"], rows));
                if self.no_wait && result.altered {
                    lines.push(completed(
                        "`klamm cluster reassign --list` shows the partitions that are still moving",
                    ));
                }
            }
            lines.join("\n")
        })
    }

    async fn warn_of_ordered_groups(&self) {
        let harm = "added partitions move keys, so a key's new records can pass its unfinished ones";
        let groups = async { ordered_groups(&mut Brokers::reach(&self.connection).await?, &self.name).await };
        let Ok(Ok(groups)) = timeout(GROUPS_WITHIN, groups).await else {
            return note(&format!("warning: couldn't check for ordered share groups; {harm}"));
        };
        for group in groups {
            let group = printable(&group);
            note(&format!(
                "warning: group {group} keeps the order of each key, but {harm}"
            ));
        }
    }

    async fn alter_configs(&self) -> Result<()> {
        let set = self.configs.iter().map(|(key, value)| ConfigChange::set(key, value));
        let delete = self.delete_configs.iter().map(ConfigChange::delete);
        let topic = ConfigResource::new(ResourceType::Topic, &self.name);
        let mut brokers = Brokers::reach(&self.connection).await?;
        let command = CommandLine::new(&self.connection, ["topic", "alter"]).name(&self.name);
        alter_and_warn(&mut brokers, topic, set.chain(delete).collect(), self.dry_run, command).await
    }
}
