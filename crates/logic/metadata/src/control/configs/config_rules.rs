//! The interface through which the controller validates configuration changes.

use crate::control::AlterConfigsError;
use crate::image::{ConfigMap, ConfigResource};

/// The rules for configuration keys and values, on the node that checks a change.
pub trait ConfigRules {
    /// Checks the whole configuration of a resource after a change.
    ///
    /// # Errors
    /// A key or value is invalid. The first such error is returned, with Kafka's error code.
    fn validate(&self, resource: &ConfigResource, configs: &ConfigMap) -> Result<(), AlterConfigsError>;

    /// Whether a stored value takes effect. A value that an earlier release accepted but that is now invalid has no
    /// effect.
    fn holds(&self, resource: &ConfigResource, key: &str, value: &str) -> bool;

    /// Whether the key is a comma-separated list. Only lists support APPEND and SUBTRACT.
    fn is_list(&self, resource: &ConfigResource, key: &str) -> bool;

    /// The default of the key for this resource. APPEND and SUBTRACT start from it.
    fn default_value(&self, resource: &ConfigResource, key: &str) -> Option<String>;
}

/// Accepts every configuration. For tests and simulations that aren't about configuration.
#[derive(Debug, Clone, Copy, Default)]
pub struct AnyConfig;

impl ConfigRules for AnyConfig {
    fn validate(&self, _: &ConfigResource, _: &ConfigMap) -> Result<(), AlterConfigsError> {
        Ok(())
    }

    fn holds(&self, _: &ConfigResource, _: &str, _: &str) -> bool {
        true
    }

    fn is_list(&self, _: &ConfigResource, key: &str) -> bool {
        matches!(key, "cleanup.policy") || key.ends_with(".replication.throttled.replicas")
    }

    fn default_value(&self, _: &ConfigResource, _: &str) -> Option<String> {
        None
    }
}
