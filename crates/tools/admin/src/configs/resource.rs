//! Kafka's config resources: the topic, broker, group or client metrics subscription that a configuration belongs to.

/// The type of a config resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ResourceType {
    /// A topic.
    Topic,
    /// One broker, or all of them.
    Broker,
    /// The log levels of one running node (KIP-412).
    BrokerLogger,
    /// A group of any type.
    Group,
    /// A subscription to client metrics (KIP-714).
    ClientMetrics,
}

impl ResourceType {
    /// Kafka's number for the type.
    pub fn code(self) -> i8 {
        match self {
            Self::Topic => 2,
            Self::Broker => 4,
            Self::BrokerLogger => 8,
            Self::ClientMetrics => 16,
            Self::Group => 32,
        }
    }

    /// Whether a resource of this type is named by a node's id.
    pub fn is_of_node(self) -> bool {
        matches!(self, Self::Broker | Self::BrokerLogger)
    }

    /// The type's name in messages for the user.
    pub fn name(self) -> &'static str {
        match self {
            Self::Topic => "topic",
            Self::Broker => "broker",
            Self::BrokerLogger => "broker-logger",
            Self::Group => "group",
            Self::ClientMetrics => "client-metrics",
        }
    }
}

/// A config resource. A broker's name is its id, or empty for the defaults of all brokers.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ConfigResource {
    kind: ResourceType,
    name: String,
}

impl ConfigResource {
    /// A resource with this name.
    pub fn new(kind: ResourceType, name: impl Into<String>) -> Self {
        Self {
            kind,
            name: name.into(),
        }
    }

    /// Kafka's number for the resource's type.
    pub fn code(&self) -> i8 {
        self.kind.code()
    }

    /// The name. It is empty for the defaults of all brokers.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// For a broker resource, the broker that must get the request. Only that broker knows its own properties file.
    pub fn broker(&self) -> Option<i32> {
        self.kind.is_of_node().then(|| self.name.parse().ok()).flatten()
    }

    /// Describes the resource for error messages, as in `topic orders`.
    pub fn title(&self) -> String {
        match (self.kind, self.name.as_str()) {
            (ResourceType::Broker, "") => "all brokers".to_owned(),
            (kind, name) => format!("{} {name}", kind.name()),
        }
    }

    /// The config source that DescribeConfigs reports for values set on this resource itself, such as
    /// `DYNAMIC_TOPIC_CONFIG`.
    pub fn own_source(&self) -> &'static str {
        match self.kind {
            ResourceType::Topic => "DYNAMIC_TOPIC_CONFIG",
            ResourceType::Broker if self.name.is_empty() => "DYNAMIC_DEFAULT_BROKER_CONFIG",
            ResourceType::Broker => "DYNAMIC_BROKER_CONFIG",
            ResourceType::BrokerLogger => "DYNAMIC_BROKER_LOGGER_CONFIG",
            ResourceType::Group => "DYNAMIC_GROUP_CONFIG",
            ResourceType::ClientMetrics => "DYNAMIC_CLIENT_METRICS_CONFIG",
        }
    }
}
