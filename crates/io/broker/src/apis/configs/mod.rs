//! Configuration of topics, brokers, groups and client metrics, log levels, and client quotas.

pub(super) mod alter_client_quotas;
pub(super) mod alter_configs;
mod config_changes;
pub(super) mod describe_client_quotas;
pub(super) mod describe_configs;
pub(super) mod incremental_alter_configs;
pub(super) mod list_config_resources;
mod loggers;
