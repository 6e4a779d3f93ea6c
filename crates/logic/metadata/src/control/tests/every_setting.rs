//! All ways to set a configuration accept the same values.

use config::broker_keys::broker_keys;
use config::group_keys::GROUP_KEYS;
use config::topic_keys::TOPIC_KEYS;
use config::{BrokerDefaults, Properties, ServerConfig, UpdateMode, properties_from_environment};
use types::{BrokerId, ErrorCode};

use super::cluster::{Cluster, code};
use crate::control::{ConfigRules, KafkaConfigRules};
use crate::image::{ConfigMap, ConfigResource};
use crate::proto::control_request::Request;
use crate::proto::control_response::Response;
use crate::proto::{self, ConfigAlteration, ConfigOperation, ConfigResourceType};

const FILE: &str = "process.roles=broker,controller\nnode.id=1\ncontroller.quorum.voters=1@localhost:2\n\
                    listeners=PLAINTEXT://:1,CONTROLLER://:2\ncontroller.listener.names=CONTROLLER\nlog.dirs=/a\n";

/// The values that are tried for every key.
const EDGES: &[&str] = &[
    "",
    " ",
    "x",
    "-3",
    "-2",
    "-1",
    "0",
    "00",
    "1",
    " 1 ",
    "+1",
    "1e3",
    "1.5",
    "1k",
    "5 min",
    "0x10",
    "32768",
    "2147483647",
    "2147483648",
    "-2147483648",
    "9223372036854775807",
    "9223372036854775808",
    "NaN",
    "true",
    "FALSE",
    "yes",
    ",",
    "x,,y",
    "delete,",
    " delete , compact ",
    "COMPACT",
    "0:1",
    "PT1H",
];

fn node(properties: &Properties) -> bool {
    ServerConfig::from_properties(properties).is_ok()
}

#[test]
fn file_override_environment_and_running_brokers_accept_the_same_values() {
    let file = Properties::parse(FILE);
    assert!(node(&file));
    let broker = KafkaConfigRules::for_own(BrokerDefaults::new(file.clone()));
    let mut tried = 0;
    for row in broker_keys() {
        let variable = format!("KAFKA_{}", row.name.replace('.', "_").to_uppercase());
        for value in EDGES {
            let mut overridden = file.clone();
            overridden.apply_override(&format!("{}={value}", row.name)).unwrap();
            assert_eq!(overridden.get(row.name), Some(value.trim()));
            let environment = properties_from_environment([(variable.as_str(), *value)]);
            assert_eq!(environment.get(row.name), Some(*value), "{variable}");
            if row.update == UpdateMode::ReadOnly {
                continue;
            }
            // Blanks around a value are ignored, so the file, the override and the environment give the same value. One
            // check covers all three.
            let mut in_file = file.clone();
            in_file.merge(environment);
            let taken = node(&in_file);

            let configs = ConfigMap::from([(row.name.to_owned(), (*value).to_owned())]);
            let resource = if row.update == UpdateMode::PerBroker {
                ConfigResource::Broker(BrokerId(1))
            } else {
                ConfigResource::DefaultBroker
            };
            let changed = broker.validate(&resource, &configs);
            // A running broker also refuses changes that depend on its current values, or that belong to a single
            // listener.
            let is_about_now = changed.as_ref().is_err_and(|error| {
                let text = error.to_string();
                ["half and double", "one listener", "must not be more than log."]
                    .iter()
                    .any(|reason| text.contains(reason))
            });
            assert!(
                changed.is_ok() == taken || (taken && is_about_now),
                "{}={value}: at a start {taken}, while it runs {changed:?}",
                row.name
            );
            tried += 1;
        }
    }
    assert!(tried > 90 * EDGES.len(), "{tried}");
}

fn alter(cluster: &mut Cluster, kind: ConfigResourceType, key: &str, value: &str, replace_all: bool) -> ErrorCode {
    let alteration = ConfigAlteration {
        key: key.to_owned(),
        operation: ConfigOperation::Set.into(),
        value: Some(value.to_owned()),
    };
    let item = proto::AlterConfigsItem {
        resource_type: kind.into(),
        resource_name: "t".to_owned(),
        alterations: vec![alteration],
        replace_all,
    };
    let request = proto::AlterConfigsRequest {
        resources: vec![item],
        validate_only: true,
        controller_ids: Vec::new(),
    };
    match cluster.request(Request::AlterConfigs(request)).response {
        Some(Response::AlterConfigs(answer)) => code(answer.resources[0].error_code),
        other => panic!("{other:?}"),
    }
}

#[test]
fn topics_accept_the_same_values_when_created_and_when_changed() {
    let mut cluster = Cluster::with_brokers(1, 1);
    cluster.topic("t", &[1]);
    cluster.config_rules = Box::new(KafkaConfigRules::default());
    for row in TOPIC_KEYS {
        for value in EDGES {
            let changed = alter(&mut cluster, ConfigResourceType::Topic, row.name, value, false);
            let replaced = alter(&mut cluster, ConfigResourceType::Topic, row.name, value, true);
            let item = proto::CreateTopicItem {
                name: "new".to_owned(),
                partitions: 1,
                replication_factor: 1,
                configs: vec![proto::ConfigEntry {
                    key: row.name.to_owned(),
                    value: Some((*value).to_owned()),
                }],
                ..Default::default()
            };
            let request = proto::CreateTopicsRequest {
                topics: vec![item],
                validate_only: true,
            };
            let created = match cluster.request(Request::CreateTopics(request)).response {
                Some(Response::CreateTopics(answer)) => code(answer.topics[0].error_code),
                other => panic!("{other:?}"),
            };
            assert_eq!((changed, replaced), (created, created), "{}={value}", row.name);
        }
    }
    for row in GROUP_KEYS {
        for value in EDGES {
            let changed = alter(&mut cluster, ConfigResourceType::Group, row.name, value, false);
            let replaced = alter(&mut cluster, ConfigResourceType::Group, row.name, value, true);
            assert_eq!(changed, replaced, "{}={value}", row.name);
        }
    }
}

/// The invalid stored value is `max.connections=0`, which an earlier release accepted.
#[test]
fn an_invalid_stored_value_does_not_prevent_other_changes() {
    let mut cluster = Cluster::with_brokers(1, 1);
    let broker = ConfigResourceType::Broker;
    assert_eq!(
        cluster.set_config(broker, "", "max.connections", Some("0")),
        ErrorCode::None
    );
    cluster.config_rules = Box::new(KafkaConfigRules::default());
    assert_eq!(
        cluster.set_config(broker, "", "log.retention.ms", Some("5")),
        ErrorCode::None
    );
    assert_eq!(
        cluster.set_config(broker, "", "max.connections", Some("0")),
        ErrorCode::InvalidRequest
    );
    assert_eq!(cluster.set_config(broker, "", "max.connections", None), ErrorCode::None);
    let left = cluster.image.broker_config(None);
    assert!(!left.contains_key("max.connections") && left.contains_key("log.retention.ms"));
}
