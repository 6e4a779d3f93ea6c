//! `klamm config describe`: shows configurations and where their values come from.

use std::collections::BTreeSet;

use admin::brokers::Brokers;
use admin::configs::{ConfigEntry, ConfigResource, ResourceType, config_resources, describe_each};
use admin::connection::Connection;
use admin::groups::listed_groups;
use admin::printable::printable;
use anyhow::Result;
use clap::Args;
use serde::Serialize;
use terminal::connection_options::BrokerOrController;
use terminal::output::{Output, table};
use wire::messages::MetadataResponse;

use super::config_command::Subject;

/// `klamm config describe`.
#[derive(Debug, Args)]
pub struct DescribeArgs {
    #[command(flatten)]
    subject: Subject,
    /// Also show defaults and values from the brokers' properties files
    #[arg(short, long)]
    all: bool,
    #[command(flatten)]
    connection: BrokerOrController,
    #[command(flatten)]
    output: Output,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct DescribedResource {
    #[serde(rename = "type")]
    kind: &'static str,
    /// The resource's name. It is empty for the defaults of all brokers.
    name: String,
    configs: Vec<ConfigEntry>,
}

impl DescribeArgs {
    pub(crate) async fn run(self) -> Result<()> {
        let kind = self.subject.kind;
        let (mut brokers, names) = match self.subject.resource()? {
            Some(one) => (Brokers::reach(&self.connection).await?, vec![one.name().to_owned()]),
            None => names(&self.connection, kind).await?,
        };
        let resources: Vec<ConfigResource> = names.into_iter().map(|name| ConfigResource::new(kind, name)).collect();
        let mut described = Vec::new();
        for (resource, mut configs) in resources.iter().zip(describe_each(&mut brokers, &resources).await?) {
            configs.retain(|config| self.all || config.source == resource.own_source());
            described.push(DescribedResource {
                kind: kind.name(),
                name: resource.name().to_owned(),
                configs,
            });
        }
        self.output.write(&described, |described| render(described))
    }
}

/// The names of all resources of a type. That includes groups that don't exist but still have configurations.
async fn names(connection: &Connection, kind: ResourceType) -> Result<(Brokers, Vec<String>)> {
    let (mut brokers, metadata) = if kind.is_of_node() {
        (Brokers::reach(connection).await?, MetadataResponse::default())
    } else {
        Brokers::of(connection).await?
    };
    let names: BTreeSet<String> = match kind {
        ResourceType::Topic => {
            let topics = metadata.topics.into_iter().filter_map(|topic| topic.name);
            topics.map(|name| name.to_string()).collect()
        }
        ResourceType::Broker => {
            let mut names = vec![String::new()];
            names.extend(brokers.ids().iter().map(ToString::to_string));
            return Ok((brokers, names));
        }
        ResourceType::BrokerLogger => {
            let names = brokers.ids().iter().map(ToString::to_string).collect();
            return Ok((brokers, names));
        }
        ResourceType::Group => {
            let groups = listed_groups(&mut brokers).await?;
            let configured = config_resources(&mut brokers, kind).await?.unwrap_or_default();
            groups.into_iter().map(|group| group.group).chain(configured).collect()
        }
        ResourceType::ClientMetrics => {
            let configured = config_resources(&mut brokers, kind).await?;
            configured.unwrap_or_default().into_iter().collect()
        }
    };
    Ok((brokers, names.into_iter().collect()))
}

fn render(described: &[DescribedResource]) -> String {
    let rows: Vec<[String; 6]> = described
        .iter()
        .flat_map(|resource| {
            let name = match (resource.kind, resource.name.as_str()) {
                ("broker", "") => "(all)".to_owned(),
                (_, name) => name.to_owned(),
            };
            resource.configs.iter().map(move |config| {
                [
                    resource.kind.to_owned(),
                    name.clone(),
                    config.key.clone(),
                    match (&config.value, config.sensitive) {
                        (Some(value), _) => value.clone(),
                        (None, true) => "(hidden)".to_owned(),
                        (None, false) => String::new(),
                    },
                    config.source.to_owned(),
                    if config.read_only { "yes" } else { "no" }.to_owned(),
                ]
            })
        })
        .collect();
    if rows.is_empty() {
        return "no configurations of their own; --all also shows defaults".to_owned();
    }
    let mut lines = vec![table(&["type", "name", "key", "value", "source", "read only"], rows)];
    for resource in described {
        let (kind, name) = (resource.kind, printable(&resource.name));
        let name = if name.is_empty() { "(all)" } else { &name };
        let warnings = resource.configs.iter().filter_map(ConfigEntry::warning);
        lines.extend(warnings.map(|warning| format!("{kind} {name}, {warning}")));
    }
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn defaults_of_all_brokers_and_hidden_values_are_marked_in_the_table() {
        let entry = ConfigEntry {
            key: "ssl.key.password".to_owned(),
            value: None,
            source: "DYNAMIC_DEFAULT_BROKER_CONFIG",
            read_only: false,
            sensitive: true,
            synonyms: Vec::new(),
            caveat: None,
        };
        let described = DescribedResource {
            kind: "broker",
            name: String::new(),
            configs: vec![entry],
        };
        let text = render(&[described]);
        assert!(
            text.ends_with("broker  (all)  ssl.key.password  (hidden)  DYNAMIC_DEFAULT_BROKER_CONFIG  no"),
            "{text}"
        );
        assert!(render(&[]).contains("--all"));
    }
}
