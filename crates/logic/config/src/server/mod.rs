//! The checked configuration of a node.

mod groups;
mod server_config;
mod together;

pub use groups::GroupConfig;
pub use server_config::{
    LogConfig, NetworkConfig, ProcessRoles, QuotaConfig, ReplicationConfig, ServerConfig, SessionConfig,
    TopicCreationConfig, TransactionConfig, refuse_unknown_keys,
};
