//! The topics that only brokers write.

use metadata::audit::AUDIT_TOPIC;

/// Whether clients see the topic as internal. They can neither write to it nor delete its records.
pub(crate) fn is_internal(topic: &str) -> bool {
    replicas::is_internal(topic) || topic == AUDIT_TOPIC
}
