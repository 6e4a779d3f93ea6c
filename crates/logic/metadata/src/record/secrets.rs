//! `Debug` implementations that hide the secrets in protobuf messages.

use std::fmt;

use crate::proto::{Config, ConfigAlteration, ConfigResourceType, MetadataChunk, MirrorSetting, UserScramCredential};

impl fmt::Debug for UserScramCredential {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("UserScramCredential")
            .field("name", &self.name)
            .field("mechanism", &self.mechanism)
            .field("iterations", &self.iterations)
            .finish_non_exhaustive()
    }
}

impl fmt::Debug for Config {
    /// Hides the values of broker configurations, because only those can be passwords or keys.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let is_hidden = self.resource_type() == ConfigResourceType::Broker;
        let value = self
            .value
            .as_deref()
            .map(|value| if is_hidden { "[hidden]" } else { value });
        f.debug_struct("Config")
            .field("resource_type", &self.resource_type())
            .field("resource_name", &self.resource_name)
            .field("key", &self.key)
            .field("value", &value)
            .finish()
    }
}

impl fmt::Debug for ConfigAlteration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ConfigAlteration")
            .field("key", &self.key)
            .field("operation", &self.operation)
            .finish_non_exhaustive()
    }
}

impl fmt::Debug for MirrorSetting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("MirrorSetting")
            .field("key", &self.key)
            .finish_non_exhaustive()
    }
}

impl fmt::Debug for MetadataChunk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("MetadataChunk")
            .field("base_offset", &self.base_offset)
            .field("records", &self.records.len())
            .field("snapshot", &self.snapshot)
            .finish_non_exhaustive()
    }
}
