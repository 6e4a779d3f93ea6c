//! Kafka's configuration keys, and the configuration of a node and of a topic.
//!
//! - Text: [`decode_text`] and [`decode_properties`] decode files. [`Properties`] parses `server.properties`, and
//!   [`properties_from_environment`] maps `KAFKA_*` variables to keys.
//! - Sources: [`GatheredProperties`] remembers where each key was set. [`resolve_providers`] replaces `${...}` in
//!   values.
//! - Tables: [`broker_keys`], [`topic_keys`] and [`group_keys`] have a [`ConfigKey`] for each key. [`differences`]
//!   lists the defaults that differ from Kafka's.
//! - Types: [`ServerConfig`] is the checked configuration of a node, [`TopicSettings`] that of a topic.
//! - Security: [`security`] has the settings of TLS, SASL and authorization, also for clients.
//! - DescribeConfigs: [`describe`] has the entries of its responses.
//!
//! The caller reads the files and the environment. No input makes this crate panic.

mod allowed_values;
pub mod broker_keys;
mod caveats;
pub mod client_metrics;
mod defaults;
pub mod describe;
pub mod differences;
mod durability;
mod dynamic;
mod error;
pub mod group_keys;
mod host_limits;
mod java_regex;
mod key;
mod listeners;
pub mod metadata_version;
mod nearest;
mod pattern;
mod quorum;
mod reader;
#[cfg(test)]
mod readers_tests;
pub mod security;
mod server;
mod share_offset_reset;
mod sources;
mod table;
mod throttled_replicas;
mod tight_limits;
pub mod topic;
pub mod topic_keys;
pub mod topic_schema;
mod topic_tier;
mod validator;
mod value;
mod without_effect;

pub use caveats::{COMPACTED_SEGMENT_BYTES_MAX, FETCHERS_MAX, OFFSETS_ROLL_BYTES, caveat, overruled};
pub use defaults::BrokerDefaults;
pub use describe::{ConfigEntry, ConfigSource, ConfigSynonym};
pub use durability::{MinIsr, RETENTION_GRACE_MS, USUAL_REPLICAS, changelog_grace_ms};
pub use dynamic::{BrokerScope, validate_broker_config};
pub use error::{ConfigError, ConfigErrors, Warning, shown_key};
pub use host_limits::host_limits;
pub use java_regex::{JavaRegex, Substitution};
pub use key::{ConfigKey, ConfigType, DefaultValue, Support, UpdateMode};
pub use listeners::{Endpoint, Listener, Listeners, SecurityProtocol};
pub use nearest::nearest;
pub use pattern::compile_whole_match;
pub use quorum::{QuorumConfig, QuorumVoter};
pub use server::{
    BucketConfig, BucketUrl, DeadLetterSettings, DrillBudget, GroupConfig, GroupLayers, LogConfig, MemoryConfig,
    MemoryShare, NetworkConfig, ProcessRoles, QuotaConfig, ReplicationConfig, RestoreChoice, RestoreOptions,
    ServerConfig, SessionConfig, ShareConfig, ShareGroupSettings, ShareStateConfig, StoreKind, StreamsConfig,
    StreamsGroupSettings, TopicCreationConfig, TransactionConfig, refuse_unknown_keys,
};
pub use share_offset_reset::ShareOffsetReset;
pub use sources::environment::properties_from_environment;
pub use sources::gathered::GatheredProperties;
pub use sources::properties::Properties;
pub use sources::providers::{NoSources, ProviderSources, resolve_providers};
pub use sources::text::{EncodingError, decode_lossy, decode_properties, decode_text};
pub use throttled_replicas::ThrottledReplicas;
pub use topic::{CleanupPolicy, CompressionType, TimestampType, TopicSettings};
pub use topic_tier::TierSettings;
pub use validator::Validator;
pub use without_effect::{stored_without_effect, without_effect};
