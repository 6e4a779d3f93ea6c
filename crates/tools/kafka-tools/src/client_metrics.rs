//! `kafka-client-metrics` (`ClientMetricsCommand`): the subscriptions to client telemetry (KIP-714).

use std::process::ExitCode;

use admin::brokers::Brokers;
use admin::configs::{ConfigChange, ConfigResource, ResourceType, alter_configs, config_resources, describe_each};
use admin::connection::Connection;
use admin::printable::printable;
use anyhow::{Context as _, Result, bail};
use types::{TopicId, random_uuid};

use crate::toolkit::connect::{BOOTSTRAP_SERVER, COMMAND_CONFIG, connection};
use crate::toolkit::kafka_words::message_of;
use crate::toolkit::options::{OptionSpec, Options, flag, value};
use crate::toolkit::report::write_line;

pub(super) const OPTIONS: &[OptionSpec] = &[
    BOOTSTRAP_SERVER,
    COMMAND_CONFIG,
    flag("alter", "Create or change a subscription."),
    flag("delete", "Delete a subscription."),
    flag("describe", "Show one subscription, or all."),
    flag("list", "List the names of the subscriptions."),
    value("name", "name", "The subscription."),
    flag("generate-name", "Use a random id as the name."),
    value("interval", "ms", "The push interval. An empty value resets it."),
    value("match", "k1=v1,k2=v2", "Patterns for client_id and other selectors."),
    value("metrics", "m1,m2", "Prefixes of metric names."),
];

/// Maps each command-line option to the configuration key that it sets in a subscription.
const CONFIGS: [(&str, &str); 3] = [("interval", "interval.ms"), ("match", "match"), ("metrics", "metrics")];

pub(super) async fn run(options: &Options) -> Result<ExitCode> {
    check(options)?;
    if let Err(error) = act(options, &connection(options)?).await {
        write_line(&format!(
            "Error while executing client metrics command : {}",
            message_of(&error)
        ))?;
        return Ok(ExitCode::FAILURE);
    }
    Ok(ExitCode::SUCCESS)
}

fn check(options: &Options) -> Result<()> {
    match options.one_of(&["alter", "delete", "describe", "list"])? {
        "alter" => drop(options.one_of(&["name", "generate-name"])?),
        "delete" => options.require(&["name"])?,
        _ => options.forbid("list", &["name"])?,
    }
    if options
        .value("interval")?
        .is_some_and(|text| !text.is_empty() && text.parse::<i32>().is_err())
    {
        bail!("Invalid interval value. Enter an integer, or leave empty to reset.");
    }
    options.only_with(&["generate-name", "interval", "match", "metrics"], &["alter"])
}

async fn act(options: &Options, connection: &Connection) -> Result<()> {
    let mut brokers = Brokers::reach(connection).await?;
    if options.has("alter") || options.has("delete") {
        return change(options, &mut brokers).await;
    }
    let names = config_resources(&mut brokers, ResourceType::ClientMetrics).await?;
    let mut names = names.context("can't list client metrics: the cluster lacks ListConfigResources")?;
    names.sort();
    if options.has("list") {
        let names: Vec<_> = names.iter().map(|name| printable(name)).collect();
        return write_line(&names.join("\n"));
    }
    if let Some(name) = options.value("name")? {
        names.retain(|known| known == name);
        if names.is_empty() {
            return write_line(&format!(
                "The client metric resource {name} doesn't exist and doesn't have dynamic config."
            ));
        }
    }
    let resources: Vec<_> = names
        .iter()
        .map(|name| ConfigResource::new(ResourceType::ClientMetrics, name))
        .collect();
    for (name, configs) in names.iter().zip(describe_each(&mut brokers, &resources).await?) {
        write_line(&format!("Client metrics configs for {} are:", printable(name)))?;
        for config in configs {
            write_line(&format!(
                "  {}={}",
                config.key,
                printable(config.value.as_deref().unwrap_or("null"))
            ))?;
        }
    }
    Ok(())
}

async fn change(options: &Options, brokers: &mut Brokers) -> Result<()> {
    // A generated subscription name is a random UUID, in the same text form as a topic id.
    let generated = TopicId(random_uuid(rand::random)).to_string();
    let name = options.value("name")?.unwrap_or(&generated);
    let deletes = options.has("delete");
    let changed = CONFIGS.into_iter().filter(|(option, _)| deletes || options.has(option));
    let changes = changed.map(|(option, key)| {
        let values = options.values(option).flat_map(|text| text.split(','));
        match values
            .filter(|value| !value.is_empty())
            .collect::<Vec<_>>()
            .join(",")
            .as_str()
        {
            "" => ConfigChange::delete(key),
            value => ConfigChange::set(key, value),
        }
    });
    let resource = ConfigResource::new(ResourceType::ClientMetrics, name);
    alter_configs(brokers, &[(resource, changes.collect())], false).await?;
    let done = if deletes { "Deleted" } else { "Altered" };
    write_line(&format!("{done} client metrics config for {name}."))
}
