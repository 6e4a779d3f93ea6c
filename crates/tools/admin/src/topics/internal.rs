//! Says what is lost with an internal topic.

/// A warning for the deletion of this topic. `None` unless it is an internal topic.
pub fn deletion_warning(topic: &str) -> Option<String> {
    let loss = match topic {
        "__consumer_offsets" => "all consumer groups lose their committed offsets",
        "__transaction_state" => {
            "all transactional ids lose their state, and open transactions block read_committed consumers"
        }
        "__share_group_state" => "all share groups lose their progress",
        metadata::audit::AUDIT_TOPIC => "the audit trail loses all its records",
        _ => return None,
    };
    Some(format!("warning: {topic} is an internal topic. Without it, {loss}."))
}
