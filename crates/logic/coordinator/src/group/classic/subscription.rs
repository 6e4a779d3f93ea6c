//! The topics that a classic group of consumers subscribes to. Committed offsets of these topics don't expire and can't
//! be deleted.

use std::collections::BTreeSet;

use super::ClassicGroup;
use crate::group::consumer::decode_topics;

/// The protocol type of consumers. The coordinator can parse the subscriptions in their JoinGroup metadata.
pub(crate) const CONSUMER: &str = "consumer";

impl ClassicGroup {
    pub(crate) fn is_consumers(&self) -> bool {
        self.protocol_type.as_deref() == Some(CONSUMER)
    }

    /// The topics that the members are subscribed to. `None` if they aren't consumers, or their metadata is malformed.
    pub(super) fn compute_subscribed_topics(&self) -> Option<BTreeSet<String>> {
        if !self.is_consumers() {
            return None;
        }
        let mut all = BTreeSet::new();
        if self.members.is_empty() {
            return Some(all);
        }
        let protocol = self.protocol.as_deref()?;
        for member in self.members.values() {
            let topics = decode_topics(&member.metadata(Some(protocol))).ok()?;
            all.extend(topics.iter().map(|topic| topic.as_str().to_owned()));
        }
        Some(all)
    }

    /// Whether any member subscribes to the topic. Also returns true if the members are consumers whose subscriptions
    /// can't be parsed.
    pub(crate) fn is_subscribed_to(&self, topic: &str) -> bool {
        self.subscribed_topics
            .as_ref()
            .map_or_else(|| self.is_consumers(), |topics| topics.contains(topic))
    }
}
