//! The controller's decisions about configurations and client quotas.

pub(crate) mod alter_client_quotas;
pub(crate) mod alter_configs;
pub(crate) mod config_rules;
pub(crate) mod kafka_config_rules;
pub(crate) mod tiered_topics;
