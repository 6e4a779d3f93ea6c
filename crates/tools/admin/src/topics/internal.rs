//! Says what is lost with an internal topic.

/// A warning for the deletion of this topic. `None` unless it is one of Kafka's internal topics.
pub fn deletion_warning(topic: &str) -> Option<String> {
    let loss = match topic {
        "__consumer_offsets" => "all consumer groups lose their committed offsets",
        "__transaction_state" => {
            "all transactional ids lose their state, and open transactions block read_committed consumers"
        }
        "__share_group_state" => "all share groups lose their progress",
        _ => return None,
    };
    Some(format!("warning: {topic} is an internal topic. Without it, {loss}."))
}
