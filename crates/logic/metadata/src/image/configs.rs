//! Dynamic configurations and the resources that have them.

use std::collections::BTreeMap;

use types::{BrokerId, TopicName};

use crate::proto::ConfigResourceType;

/// The keys and values of one resource, without defaults.
pub type ConfigMap = BTreeMap<String, String>;

/// A resource with dynamic configuration.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ConfigResource {
    /// A topic.
    Topic(TopicName),
    /// One broker.
    Broker(BrokerId),
    /// The cluster-wide defaults, which apply to every broker that doesn't override them.
    DefaultBroker,
    /// A consumer or share group.
    Group(String),
    /// A client metrics subscription.
    ClientMetrics(String),
}

impl ConfigResource {
    /// Converts Kafka's resource type and name. Returns `None` for an unknown type or an invalid broker id.
    #[must_use]
    pub fn from_wire(resource_type: ConfigResourceType, name: &str) -> Option<Self> {
        match resource_type {
            ConfigResourceType::Topic => Some(Self::Topic(TopicName::new(name))),
            ConfigResourceType::Broker if name.is_empty() => Some(Self::DefaultBroker),
            ConfigResourceType::Broker => name
                .parse()
                .ok()
                .filter(|id| *id >= 0)
                .map(|id| Self::Broker(BrokerId(id))),
            ConfigResourceType::Group => Some(Self::Group(name.to_owned())),
            ConfigResourceType::ClientMetrics => Some(Self::ClientMetrics(name.to_owned())),
            ConfigResourceType::Unknown => None,
        }
    }

    /// Kafka's resource type.
    #[must_use]
    pub fn resource_type(&self) -> ConfigResourceType {
        match self {
            Self::Topic(_) => ConfigResourceType::Topic,
            Self::Broker(_) | Self::DefaultBroker => ConfigResourceType::Broker,
            Self::Group(_) => ConfigResourceType::Group,
            Self::ClientMetrics(_) => ConfigResourceType::ClientMetrics,
        }
    }

    /// Kafka's resource name. The name of the cluster-wide broker defaults is empty.
    #[must_use]
    pub fn name(&self) -> String {
        match self {
            Self::Topic(name) => name.as_str().to_owned(),
            Self::Broker(id) => id.to_string(),
            Self::DefaultBroker => String::new(),
            Self::Group(name) | Self::ClientMetrics(name) => name.clone(),
        }
    }
}
