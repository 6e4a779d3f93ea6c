//! Metadata records, the `MetadataImage` that they are replayed into, and the decisions of the active controller.
//!
//! The metadata log stores the results of decisions, not the requests. Only the active controller makes decisions
//! ([`control`]), based on the committed image and the records of the current batch. All nodes replay the records
//! ([`MetadataImage::replay`]). The controller's requests and responses are messages of [`proto`], which the transport
//! sends unchanged.
//!
//! This crate does no I/O. The caller passes in the time, random numbers and configuration defaults.

mod advertised;
mod aside_log;
pub mod audit;
pub mod balance;
mod broker_settings;
pub mod cluster_time;
pub mod control;
mod damaged_copies;
mod delta;
pub mod events;
pub mod features;
mod image;
mod inter_broker;
pub mod invariants;
pub mod levels;
pub mod lockout;
mod log_fate;
pub mod policies;
pub mod proto;
pub mod record;
pub mod rescue_plan;
mod safe_to_stop;
pub mod schemas;
pub mod undelete_plan;
pub mod undo;
pub mod usage;

pub use advertised::{AdvertisedAddress, SharedAddress, addresses_to_try, shared_addresses};
pub use aside_log::{AsideLog, LEADER_LACKED, MOVE_UNCHECKED, TOPIC_REPLACED};
pub use broker_settings::setting_features;
pub use damaged_copies::{DamagedCopies, PartitionDamage};
pub use delta::ImageDelta;
pub use image::{
    BalancerMove, BrokerListener, BrokerRegistration, CLIENT_ID, ConfigMap, ConfigResource, CredentialIdentity,
    ERASED_KEYS_MAX, EntityName, ErasureReach, Erasures, FormerMember, IP, KeyHasher, LETTERS_PLACE, LeaderRecovery,
    MetadataImage, Mirroring, PartitionRegistration, QuotaEntity, QuotaMap, QuotaValue, TopicImage, USER,
    security_protocol_code,
};
pub use inter_broker::inter_broker_feature;
pub use log_fate::{LogFate, StoredLog, fate_of, fate_of_kept, was_copied};
pub use proto::DelegationToken;
pub use record::ReplayError;
pub use safe_to_stop::{PartitionRisk, QuorumRisk, StopPartition, StopRisks, StopVoter, risks_of_stopping};
