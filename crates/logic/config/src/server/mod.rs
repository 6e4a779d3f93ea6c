//! The checked configuration of a node.

mod groups;
mod overrides;
mod server_config;
mod share;
mod streams;
mod together;

pub use groups::GroupConfig;
pub use overrides::GroupLayers;
pub use server_config::{
    LogConfig, NetworkConfig, ProcessRoles, QuotaConfig, ReplicationConfig, ServerConfig, SessionConfig,
    TopicCreationConfig, TransactionConfig, refuse_unknown_keys,
};
pub use share::{DeadLetterSettings, ShareConfig, ShareGroupSettings, ShareStateConfig};
pub use streams::{StreamsConfig, StreamsGroupSettings};
