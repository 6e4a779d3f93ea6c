//! `klamm config alter`.

use admin::brokers::Brokers;
use admin::command_line::CommandLine;
use admin::configs::{ConfigChange, ConfigOperation, ResourceType};
use admin::groups::{DEAD_LETTER_TOPIC, QueueSettings};
use admin::printable::printable;
use anyhow::{Result, bail};
use clap::Args;
use serde::Serialize;
use terminal::connection_options::BrokerOrController;
use terminal::output::{Output, note};
use terminal::pair::parse_config;

use super::config_command::Subject;
use super::loss_warning::alter_and_warn;

/// `klamm config alter`.
#[derive(Debug, Args)]
pub struct AlterArgs {
    #[command(flatten)]
    subject: Subject,
    /// A setting to change; may be given more than once
    #[arg(short, long = "config", value_name = "KEY=VALUE", value_parser = parse_config)]
    configs: Vec<(String, String)>,
    /// A setting to delete, so that its default or inherited value applies; may be given more than once
    #[arg(long = "delete-config", value_name = "KEY")]
    delete_configs: Vec<String>,
    /// Items to add to a list; may be given more than once
    #[arg(long = "append-config", value_name = "KEY=VALUE", value_parser = parse_config)]
    append_configs: Vec<(String, String)>,
    /// Items to remove from a list; may be given more than once
    #[arg(long = "subtract-config", value_name = "KEY=VALUE", value_parser = parse_config)]
    subtract_configs: Vec<(String, String)>,
    /// Check the changes without making them
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    connection: BrokerOrController,
    #[command(flatten)]
    output: Output,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct AlteredResource {
    #[serde(rename = "type")]
    kind: &'static str,
    /// The resource's name. It is empty for the defaults of all brokers.
    name: String,
    changes: Vec<String>,
    altered: bool,
}

impl AlterArgs {
    pub(crate) async fn run(self) -> Result<()> {
        let Some(resource) = self.subject.resource()? else {
            match self.subject.kind {
                ResourceType::Broker => bail!("name the broker to alter, or give --default for all brokers"),
                kind => bail!("name the {} to alter", kind.name()),
            }
        };
        let changes = self.changes();
        if changes.is_empty() {
            bail!("nothing to alter: give --config, --delete-config, --append-config or --subtract-config");
        }
        let mut brokers = Brokers::reach(&self.connection).await?;
        let result = AlteredResource {
            kind: self.subject.kind.name(),
            name: resource.name().to_owned(),
            changes: changes.iter().map(describe).collect(),
            altered: !self.dry_run,
        };
        let title = resource.title();
        let command = CommandLine::new(&*self.connection, ["config", "alter"]).name(result.kind);
        let command = match resource.name() {
            "" => command.flag("--default"),
            name => command.name(name),
        };
        alter_and_warn(&mut brokers, resource, changes, self.dry_run, command).await?;
        if let Some((_, topic)) = self.configs.iter().rfind(|(key, _)| key == DEAD_LETTER_TOPIC)
            && let Some(broker) = brokers.ids().first().copied()
        {
            let settings = QueueSettings {
                dead_letter_topic: Some(topic.trim().to_owned()).filter(|name| !name.is_empty()),
                ..QueueSettings::default()
            };
            if let Some(fault) = settings.dead_letter_fault(&mut brokers, broker).await {
                note(&format!("warning: {fault}"));
            }
        }
        self.output.write(&result, |result| {
            let done = if result.altered { "altered" } else { "would alter" };
            printable(&format!("{done} {title}: {}", result.changes.join(", "))).into_owned()
        })
    }

    fn changes(&self) -> Vec<ConfigChange> {
        let with = |operation| {
            move |(key, value): &(String, String)| ConfigChange {
                key: key.clone(),
                operation,
                value: Some(value.clone()),
            }
        };
        let set = self.configs.iter().map(with(ConfigOperation::Set));
        let append = self.append_configs.iter().map(with(ConfigOperation::Append));
        let subtract = self.subtract_configs.iter().map(with(ConfigOperation::Subtract));
        let delete = self.delete_configs.iter().map(ConfigChange::delete);
        set.chain(append).chain(subtract).chain(delete).collect()
    }
}

fn describe(change: &ConfigChange) -> String {
    let value = change.value.as_deref().unwrap_or_default();
    let key = &change.key;
    match change.operation {
        ConfigOperation::Set => format!("set {key}={value}"),
        ConfigOperation::Delete => format!("deleted {key}"),
        ConfigOperation::Append => format!("appended {value} to {key}"),
        ConfigOperation::Subtract => format!("removed {value} from {key}"),
    }
}
