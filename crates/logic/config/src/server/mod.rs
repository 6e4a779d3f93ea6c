//! The checked configuration of a node.

pub(crate) mod aiven;
mod bucket;
mod groups;
mod memory;
mod overrides;
mod restore_choice;
mod server_config;
mod share;
mod streams;
mod together;

pub use bucket::{BucketConfig, BucketUrl, DrillBudget, StoreKind};
pub use groups::GroupConfig;
pub use memory::{MemoryConfig, MemoryShare};
pub use overrides::GroupLayers;
pub use restore_choice::{RestoreChoice, RestoreOptions};
pub(crate) use server_config::{LEADER_SELECTOR, RACK_AWARE_SELECTOR};
pub use server_config::{
    LogConfig, NetworkConfig, ProcessRoles, QuotaConfig, ReplicationConfig, ServerConfig, SessionConfig,
    TopicCreationConfig, TransactionConfig, refuse_unknown_keys,
};
pub use share::{DeadLetterSettings, ShareConfig, ShareGroupSettings, ShareStateConfig};
pub use streams::{StreamsConfig, StreamsGroupSettings};
