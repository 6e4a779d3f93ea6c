//! The topics in which coordinators store their state. Clients may read them, but not write or delete their records.

/// The topic that holds groups and their committed offsets.
pub const OFFSETS_TOPIC: &str = "__consumer_offsets";
/// The topic that holds the state of share-partitions.
pub const SHARE_STATE_TOPIC: &str = "__share_group_state";
/// The topic that holds the transactional ids.
pub const TRANSACTIONS_TOPIC: &str = "__transaction_state";

/// Whether the topic belongs to a coordinator.
#[must_use]
pub fn is_internal(topic: &str) -> bool {
    matches!(topic, OFFSETS_TOPIC | TRANSACTIONS_TOPIC | SHARE_STATE_TOPIC)
}
