//! Rules for the topics in which coordinators store offsets, groups and transactions. They refuse changes that would
//! lose this state without an error.

use crate::image::ConfigMap;

const CLEANUP_POLICY: &str = "cleanup.policy";
const COMPACT: &str = "compact";

/// Whether a coordinator stores its state in this topic. The hash of a group id or transactional id, modulo the
/// partition count, selects the partition. So the count must never change.
pub(crate) fn is_coordinator_topic(name: &str) -> bool {
    matches!(name, "__consumer_offsets" | "__transaction_state")
}

/// Keeps retention away from a coordinator's topic, because it would delete the only record of an old offset. A missing
/// `cleanup.policy` becomes `compact`, since the brokers' default is usually `delete`. A policy that an earlier release
/// has stored in `before` doesn't block other changes.
///
/// # Errors
/// The change sets another policy than `compact`.
pub(crate) fn keep_compacted(name: &str, before: &ConfigMap, after: &mut ConfigMap) -> Result<(), String> {
    if !is_coordinator_topic(name) {
        return Ok(());
    }
    match after.get(CLEANUP_POLICY) {
        None => {
            after.insert(CLEANUP_POLICY.to_owned(), COMPACT.to_owned());
            Ok(())
        }
        Some(policy) if policy.trim() == COMPACT || before.get(CLEANUP_POLICY) == Some(policy) => Ok(()),
        Some(policy) => Err(format!(
            "{name} needs {CLEANUP_POLICY}={COMPACT}, not '{policy}': otherwise its coordinators lose state that is still in use"
        )),
    }
}
