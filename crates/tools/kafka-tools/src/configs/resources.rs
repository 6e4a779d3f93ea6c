//! Configurations of topics, brokers, loggers, groups and client metrics, with DescribeConfigs and IncrementalAlterConfigs.

use std::collections::{BTreeMap, BTreeSet};

use admin::brokers::Brokers;
use admin::configs::{
    ConfigChange, ConfigEntry, ConfigResource, ResourceType, alter_configs, config_resources, describe_each,
};
use admin::connection::Connection;
use admin::groups::listed_groups;
use admin::printable::printable;
use anyhow::Result;
use terminal::output::{warn, write_line};
use wire::messages::MetadataResponse;

use super::entities::Entities;

pub(super) async fn describe(
    resource_type: ResourceType,
    entities: &Entities,
    all: bool,
    connection: &Connection,
) -> Result<()> {
    let (kind, name) = (entities.first(), entities.name());
    let singular = kind.singular();
    // A controller can describe a named resource, but can't list the others.
    let skips_list = connection.is_to_controllers() && name.is_some();
    let (mut brokers, metadata) = if skips_list || resource_type.is_of_node() {
        (Brokers::reach(connection).await?, MetadataResponse::default())
    } else {
        Brokers::of(connection).await?
    };
    let topics = metadata.topics.into_iter().filter_map(|topic| topic.name);
    let known: Option<BTreeSet<String>> = match resource_type {
        _ if skips_list => None,
        ResourceType::Topic => Some(topics.map(|name| name.to_string()).collect()),
        ResourceType::Broker | ResourceType::BrokerLogger => {
            Some(brokers.ids().iter().map(ToString::to_string).collect())
        }
        ResourceType::ClientMetrics | ResourceType::Group if all && name.is_some() => None,
        ResourceType::ClientMetrics | ResourceType::Group => configured(resource_type, &mut brokers).await?,
    };
    let names: Vec<String> = match name {
        Some(name) => {
            let is_there = name.is_empty() || known.is_none_or(|known| known.contains(name));
            if !all && !is_there {
                return write_line(&format!(
                    "The {singular} '{name}' doesn't exist and doesn't have dynamic config."
                ));
            }
            vec![name.to_owned()]
        }
        None => {
            let mut names: Vec<String> = known.into_iter().flatten().collect();
            if resource_type == ResourceType::Broker {
                names.push(String::new());
            }
            names
        }
    };
    let resources: Vec<ConfigResource> = names
        .into_iter()
        .map(|name| ConfigResource::new(resource_type, name))
        .collect();
    for (resource, configs) in resources.iter().zip(describe_each(&mut brokers, &resources).await?) {
        let name = resource.name();
        write_line(&match printable(name).as_ref() {
            "" => format!("Default configs for {} in the cluster are:", kind.name()),
            name => format!(
                "{} configs for {singular} {name} are:",
                if all { "All" } else { "Dynamic" }
            ),
        })?;
        for config in configs {
            if all || config.source == resource.own_source() {
                write_line(&printable(&line(&config)))?;
                warn(config.warning());
            }
        }
    }
    Ok(())
}

/// The names of the groups or client metrics subscriptions that exist or have configurations. `None` if the cluster
/// can't list the groups that have configurations.
async fn configured(kind: ResourceType, brokers: &mut Brokers) -> Result<Option<BTreeSet<String>>> {
    let configured = config_resources(brokers, kind).await?;
    if kind != ResourceType::Group {
        return Ok(Some(configured.unwrap_or_default().into_iter().collect()));
    }
    let groups = listed_groups(brokers).await?.into_iter().map(|group| group.group);
    Ok(configured.map(|configured| configured.into_iter().chain(groups).collect()))
}

fn line(config: &ConfigEntry) -> String {
    let text = |value: &Option<String>| value.clone().unwrap_or_else(|| "null".to_owned());
    let synonyms = config
        .synonyms
        .iter()
        .map(|synonym| format!("{}:{}={}", synonym.source, synonym.key, text(&synonym.value)));
    format!(
        "  {}={} sensitive={} synonyms={{{}}}",
        config.key,
        text(&config.value),
        config.sensitive,
        synonyms.collect::<Vec<_>>().join(", ")
    )
}

pub(super) async fn alter(
    resource_type: ResourceType,
    name: &str,
    added: &BTreeMap<String, String>,
    deleted: &[String],
    connection: &Connection,
) -> Result<()> {
    let mut brokers = Brokers::reach(connection).await?;
    let deleted = deleted.iter().map(ConfigChange::delete);
    let added = added.iter().map(|(key, value)| ConfigChange::set(key, value));
    let changes = deleted.chain(added).collect();
    let resource = ConfigResource::new(resource_type, name);
    alter_configs(&mut brokers, &[(resource.clone(), changes)], false).await?;
    warn(admin::configs::own_caveats(&mut brokers, &resource).await);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use admin::configs::ConfigSynonym;

    #[test]
    fn a_configuration_is_one_line_with_its_synonyms() {
        let synonym = |source, value: &str| ConfigSynonym {
            key: "retention.ms".to_owned(),
            value: Some(value.to_owned()),
            source,
        };
        let config = ConfigEntry {
            key: "retention.ms".to_owned(),
            value: Some("1".to_owned()),
            source: "DYNAMIC_TOPIC_CONFIG",
            read_only: false,
            sensitive: false,
            synonyms: vec![synonym("DYNAMIC_TOPIC_CONFIG", "1"), synonym("DEFAULT_CONFIG", "2")],
            caveat: None,
        };
        assert_eq!(
            line(&config),
            "  retention.ms=1 sensitive=false synonyms={DYNAMIC_TOPIC_CONFIG:retention.ms=1, DEFAULT_CONFIG:retention.ms=2}"
        );
    }
}
