//! The decisions of the active controller, each in its own file. A decision is a function that handles one request. It
//! never directly changes the `MetadataImage`, which is the cluster's metadata in memory.
//!
//! A decision reads the request, the `ControlContext`, and the image with the batch's earlier records applied. It
//! returns records and a response. The controller's metadata writer combines many decisions into one batch
//! ([`decide_batch`]) and commits it. All nodes replay the records, and then the writer sends the responses.

mod adopt_cluster;
mod allocate_producer_ids;
mod audit;
mod authorization;
mod balance;
mod batch;
mod bootstrap;
mod brokers;
mod changed_partition;
mod configs;
mod decision;
mod error_codes;
mod events;
mod mark_history;
mod mirrors;
mod partitions;
mod policies;
mod raise_level;
mod requests;
mod restore;
mod schema_ids;
mod security;
#[cfg(test)]
mod tests;
pub(crate) mod topics;
mod update_features;

pub use allocate_producer_ids::{PRODUCER_ID_BLOCK_SIZE, allocate_producer_ids};
pub use audit::AuditedChange;
pub use authorization::{Denial, authorize_voter_change};
pub use balance::{
    BalancerRound, LARGE_MOVES_MAX, Loads, SMALL_MOVE_BYTES, SMALL_MOVES_MAX, Situation, preview_balance, report_load,
};
pub use batch::{BatchDecision, decide_batch};
pub use bootstrap::bootstrap;
pub use brokers::broker_reachability::broker_reachability;
pub use brokers::controlled_shutdown::controlled_shutdown;
pub use brokers::directories_offline::directories_offline;
pub use brokers::fence_broker::fence_broker;
pub use brokers::register_broker::{RegisterBrokerError, register_broker};
pub use brokers::replicas_damaged::replicas_damaged;
pub use brokers::replicas_full::replicas_full;
pub use brokers::unfence_broker::unfence_broker;
pub use brokers::unregister_broker::unregister_broker;
use changed_partition::after;
pub use configs::alter_client_quotas::{AlterClientQuotasError, alter_client_quotas};
pub use configs::alter_configs::{AlterConfigsError, alter_configs, altered};
pub use configs::config_rules::{AnyConfig, ConfigRules};
pub use configs::kafka_config_rules::{KafkaConfigRules, stored_value_error};
pub use configs::tiered_topics::bucket_feature;
pub(crate) use configs::tiered_topics::is_true;
pub use decision::{ApiError, BrokerEpochError, ControlContext, ControlDefaults, Decision};
pub use mark_history::mark_history;
pub use mirrors::{SOURCE_EPOCH_MAX, check_new_mirror, has_epoch_jumped, has_epoch_margin};
pub use partitions::alter_partition::{AlterPartitionError, alter_partition};
pub use partitions::alter_partition_reassignments::{ReassignmentError, alter_partition_reassignments};
pub use partitions::change_report::{ChangeKind, ChangeReport};
pub use partitions::elect_last_known::{elect_last_known, has_enough_reports, is_waiting_for_reports};
pub use partitions::elect_leaders::{
    ElectLeadersError, awaiting_unclean_election, can_elect_preferred, elect_leaders, leaderless_of,
};
pub use partitions::log_comparison::REPORTED_EPOCHS;
pub use partitions::rebalance_leaders::rebalance_leaders;
pub use partitions::store_deletions::must_store_deletion;
pub use partitions::tier_mark::change_bucket;
pub use policies::report_sizes;
pub use requests::{Sender, decide_one, sender};
pub use topics::create_partitions::{CreatePartitionsError, create_partitions};
pub use topics::create_topics::{CreateTopicError, create_topics};
pub use topics::default_replicas::can_grow_topics;
pub use topics::delete_topics::{DeleteTopicError, ONLY_COMPACTED, check_deletable, delete_topics};
pub use topics::erase::check_erasable;
pub use topics::kept_topics::expire_kept_topics;
pub use topics::letter_case::ignores_case_feature;
pub use topics::mutation_quota::{MutationAccount, MutationMeter, QuotaUsedUp, Unmetered};
pub use topics::placement::PlacementError;
pub use topics::rescue_topic::{begin_replacement, rescue_topic};
pub use update_features::update_features;
