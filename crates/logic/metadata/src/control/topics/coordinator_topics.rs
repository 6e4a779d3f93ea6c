//! Rules for the topics in which coordinators store offsets, groups, transactions and the state of share groups. They
//! refuse changes that would lose this state without an error.

use crate::audit::{AUDIT_TOPIC, keep_records};
use crate::image::ConfigMap;

const CLEANUP_POLICY: &str = "cleanup.policy";
/// The only key of [`required_configs`] that isn't added if it is missing, since Kafka's topic doesn't have it.
const RETENTION_BYTES: &str = "retention.bytes";

/// The configurations that a coordinator's topic needs. Other topics need none.
fn required_configs(name: &str) -> &'static [(&'static str, &'static str)] {
    match name {
        // Retention would delete the only record of an old offset.
        "__consumer_offsets" | "__transaction_state" => &[(CLEANUP_POLICY, "compact")],
        // Compaction would drop all but the last update of a share-partition. The coordinator itself deletes the
        // records that a snapshot has replaced.
        "__share_group_state" => &[
            (CLEANUP_POLICY, "delete"),
            ("retention.ms", "-1"),
            (RETENTION_BYTES, "-1"),
        ],
        _ => &[],
    }
}

/// Whether a coordinator stores its state in this topic. The hash of a key such as the group id, modulo the partition
/// count, selects the partition. So the count must never change. The topic of the audit trail has the same protection.
pub(crate) fn is_coordinator_topic(name: &str) -> bool {
    !required_configs(name).is_empty() || name == AUDIT_TOPIC
}

/// Keeps the cleanup that would lose state away from a coordinator's topic. A missing value is added, since the brokers'
/// default is usually another. A value that an earlier release has stored in `before` doesn't block other changes.
///
/// # Errors
/// The change sets another value than the required one.
pub(crate) fn keep_state(name: &str, before: &ConfigMap, after: &mut ConfigMap) -> Result<(), String> {
    if name == AUDIT_TOPIC {
        return keep_records(after);
    }
    for &(key, required) in required_configs(name) {
        match after.get(key) {
            None if key == RETENTION_BYTES => {}
            None => {
                after.insert(key.to_owned(), required.to_owned());
            }
            Some(value) if value.trim() == required || before.get(key) == Some(value) => {}
            Some(value) => {
                return Err(format!(
                    "{name} needs {key}={required}, not '{value}': otherwise its coordinators lose state that is still in use"
                ));
            }
        }
    }
    Ok(())
}
