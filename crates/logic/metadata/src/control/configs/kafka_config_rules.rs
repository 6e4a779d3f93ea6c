//! Kafka's rules for configurations, from the tables of crate `config`.

use config::client_metrics::{ClientMetricsError, ClientMetricsSubscription};
use config::group_keys::{GROUP_KEYS, validate_group_config, validate_group_configs};
use config::topic::{validate_topic_config, validate_topic_configs};
use config::topic_keys::topic_key;
use config::{BrokerDefaults, BrokerScope, ConfigError, ConfigType, broker_keys, validate_broker_config};

use crate::control::{AlterConfigsError, ConfigRules};
use crate::image::{ConfigMap, ConfigResource};

/// Validates configurations by Kafka's rules. Topic configurations take their defaults from this broker's
/// configuration.
#[derive(Debug, Clone, Default)]
pub struct KafkaConfigRules {
    broker: BrokerDefaults,
    /// Whether this broker is validating a change of its own configuration. If so, the change is checked in combination
    /// with the broker's other settings, including those from its properties file.
    is_for_own: bool,
}

impl KafkaConfigRules {
    /// Creates rules that take their defaults from `broker`.
    #[must_use]
    pub fn new(broker: BrokerDefaults) -> Self {
        Self {
            broker,
            is_for_own: false,
        }
    }

    /// Rules with which a broker checks changes of its own configuration. `broker` holds its current values.
    #[must_use]
    pub fn for_own(broker: BrokerDefaults) -> Self {
        Self {
            broker,
            is_for_own: true,
        }
    }

    fn validate_broker(&self, scope: BrokerScope, configs: &ConfigMap) -> Result<(), ConfigError> {
        for (key, value) in configs {
            validate_broker_config(key, value, scope)?;
        }
        if self.is_for_own {
            self.broker.check_change(scope, configs)?;
        }
        Ok(())
    }
}

/// Returns the error of a stored configuration value that is invalid and therefore ignored. An earlier release may have
/// accepted such a value.
#[must_use]
pub fn stored_value_error(resource: &ConfigResource, key: &str, value: &str) -> Option<ConfigError> {
    let checked = match resource {
        ConfigResource::Topic(_) => validate_topic_config(key, value),
        ConfigResource::Broker(_) => validate_broker_config(key, value, BrokerScope::Broker),
        ConfigResource::DefaultBroker => validate_broker_config(key, value, BrokerScope::Cluster),
        ConfigResource::Group(_) => validate_group_config(key, value),
        // Never ignore a value of a client metrics subscription, even an invalid one. If its `match` value were
        // ignored, the subscription would apply to every client.
        ConfigResource::ClientMetrics(_) => Ok(()),
    };
    checked.err()
}

impl ConfigRules for KafkaConfigRules {
    fn validate(&self, resource: &ConfigResource, configs: &ConfigMap) -> Result<(), AlterConfigsError> {
        let invalid = |error: ConfigError| AlterConfigsError::InvalidConfig(error.to_string());
        let texts = || configs.iter().map(|(key, value)| (key.as_str(), value.as_str()));
        // As in Kafka, an invalid broker configuration gets INVALID_REQUEST instead of INVALID_CONFIG.
        let of_broker = |scope| {
            self.validate_broker(scope, configs)
                .map_err(|error| AlterConfigsError::Invalid(error.to_string()))
        };
        match resource {
            ConfigResource::Topic(_) => validate_topic_configs(configs, &self.broker).map_err(invalid),
            ConfigResource::Broker(_) => of_broker(BrokerScope::Broker),
            ConfigResource::DefaultBroker => of_broker(BrokerScope::Cluster),
            ConfigResource::Group(_) => validate_group_configs(texts(), &self.broker).map_err(invalid),
            ConfigResource::ClientMetrics(_) => match ClientMetricsSubscription::validate(texts()) {
                Ok(()) => Ok(()),
                Err(ClientMetricsError::Request(why)) => Err(AlterConfigsError::Invalid(why)),
                Err(error @ (ClientMetricsError::Pattern(_) | ClientMetricsError::Value(_))) => {
                    Err(AlterConfigsError::InvalidConfig(error.to_string()))
                }
            },
        }
    }

    fn holds(&self, resource: &ConfigResource, key: &str, value: &str) -> bool {
        stored_value_error(resource, key, value).is_none()
    }

    fn is_list(&self, resource: &ConfigResource, key: &str) -> bool {
        let row = match resource {
            ConfigResource::Topic(_) => topic_key(key),
            ConfigResource::Broker(_) | ConfigResource::DefaultBroker => broker_keys::broker_key(key),
            ConfigResource::Group(_) => GROUP_KEYS.iter().find(|row| row.name == key),
            ConfigResource::ClientMetrics(_) => return matches!(key, "match" | "metrics"),
        };
        row.is_some_and(|row| row.kind == ConfigType::List)
    }

    fn default_value(&self, resource: &ConfigResource, key: &str) -> Option<String> {
        match resource {
            ConfigResource::Topic(_) => self.broker.topic_value(key),
            ConfigResource::Broker(_) | ConfigResource::DefaultBroker => self.broker.text(key).map(str::to_owned),
            ConfigResource::Group(_) | ConfigResource::ClientMetrics(_) => None,
        }
    }
}
