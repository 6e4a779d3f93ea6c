//! Kafka's config resources: the topic, broker, group or client metrics subscription that a configuration belongs to.

use clap::ValueEnum;

/// The type of a config resource. Kafka's broker loggers are missing, because they set log4j levels.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum ResourceType {
    /// A topic.
    #[value(alias = "topics")]
    Topic,
    /// One broker, or all of them.
    #[value(alias = "brokers")]
    Broker,
    /// A group of any type.
    #[value(alias = "groups")]
    Group,
    /// A subscription to client metrics (KIP-714).
    #[value(alias = "client-metric")]
    ClientMetrics,
}

impl ResourceType {
    /// Kafka's number for the type.
    pub fn code(self) -> i8 {
        match self {
            Self::Topic => 2,
            Self::Broker => 4,
            Self::ClientMetrics => 16,
            Self::Group => 32,
        }
    }

    /// The type's name in messages for the user.
    pub fn name(self) -> &'static str {
        match self {
            Self::Topic => "topic",
            Self::Broker => "broker",
            Self::Group => "group",
            Self::ClientMetrics => "client-metrics",
        }
    }
}

/// A config resource. A broker's name is its id, or empty for the defaults of all brokers.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ConfigResource {
    code: i8,
    name: String,
}

impl ConfigResource {
    /// A resource with this name.
    pub fn new(kind: ResourceType, name: impl Into<String>) -> Self {
        Self {
            code: kind.code(),
            name: name.into(),
        }
    }

    /// Kafka's number for its type.
    pub fn code(&self) -> i8 {
        self.code
    }

    /// The name. It is empty for the defaults of all brokers.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// For a broker resource, the broker that must get the request. Only that broker knows its own properties file.
    pub fn broker(&self) -> Option<i32> {
        let is_broker = self.code == ResourceType::Broker.code();
        is_broker.then(|| self.name.parse().ok()).flatten()
    }

    /// Describes the resource for error messages, as in `topic orders`.
    pub fn title(&self) -> String {
        let kinds = ResourceType::value_variants();
        let kind = kinds.iter().find(|kind| kind.code() == self.code);
        match (kind, self.name.as_str()) {
            (Some(ResourceType::Broker), "") => "all brokers".to_owned(),
            (Some(kind), name) => format!("{} {name}", kind.name()),
            (None, name) => name.to_owned(),
        }
    }
}
