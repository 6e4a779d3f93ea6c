//! The topics in which coordinators store their state. Clients may read them, but not write or delete their records.

use crate::coordinator::{OFFSETS_TOPIC, TRANSACTIONS_TOPIC};

/// The share coordinator's topic.
const SHARE_TOPIC: &str = "__share_group_state";

/// Whether the topic belongs to a coordinator.
pub(super) fn is_internal(topic: &str) -> bool {
    matches!(topic, OFFSETS_TOPIC | TRANSACTIONS_TOPIC | SHARE_TOPIC)
}
