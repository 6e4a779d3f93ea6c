//! The metadata image: the state of the cluster after the replay of the metadata log up to an offset.
//!
//! The controllers' state machine, the brokers' cache, and the active controller's working copy all have this type. The
//! maps are persistent data structures, so a clone shares all data, and applying a record takes O(log n) time. All maps
//! are ordered, so that every node and every run of a simulation iterates in the same order.
//!
//! META-7: the lookup indexes (partitions by broker, leaderless partitions, topic ids by name) always match the topics.

mod balancer;
mod broker;
mod bucket;
mod configs;
mod disconnections;
mod effective;
mod erasure_succession;
mod erasures;
mod former_members;
mod group_settings;
mod history;
mod kept;
mod lineage;
mod metadata_image;
mod mirror_succession;
mod mirrors;
mod outcomes;
mod partition;
mod partition_set;
mod policies;
mod quotas;
mod replay;
mod security;
mod shared_states;
mod snapshot;
#[cfg(test)]
mod tests;
mod topic;

pub use balancer::BalancerMove;
pub(crate) use broker::replica_records;
pub use broker::{BrokerListener, BrokerRegistration, security_protocol_code};
pub use configs::{ConfigMap, ConfigResource};
pub(crate) use effective::MIN_INSYNC_REPLICAS;
pub(crate) use erasures::DIGEST_BYTES;
pub use erasures::{ERASED_KEYS_MAX, ErasureReach, Erasures, KeyHasher, LETTERS_PLACE};
pub use former_members::FormerMember;
pub(crate) use lineage::topic_ids;
pub use metadata_image::MetadataImage;
use metadata_image::collision_name;
pub use partition::{LeaderRecovery, Mirroring, PartitionRegistration};
pub(crate) use partition::{broker_ids, numbers};
pub(crate) use quotas::quota_record;
pub use quotas::{CLIENT_ID, EntityName, IP, QuotaEntity, QuotaMap, QuotaValue, USER};
pub use security::CredentialIdentity;
pub(crate) use snapshot::config_record;
pub use topic::TopicImage;
