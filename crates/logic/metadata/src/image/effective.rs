//! The effective values of the topic settings that the controller's decisions depend on.
//!
//! The topic's own value takes precedence, then the cluster-wide dynamic default, then the caller's static default. A
//! single broker's dynamic value is ignored, because a decision must not depend on which broker is the leader.

use config::MinIsr;
use types::TopicName;

use super::MetadataImage;

/// `min.insync.replicas`, a key of topics and of brokers.
pub(crate) const MIN_INSYNC_REPLICAS: &str = "min.insync.replicas";
/// `unclean.leader.election.enable`, a key of topics and of brokers.
const UNCLEAN_LEADER_ELECTION: &str = "unclean.leader.election.enable";

impl MetadataImage {
    /// The topic's `min.insync.replicas`. It never comes from a properties file, so that all nodes agree (`broker_settings`).
    #[must_use]
    pub fn min_insync_replicas(&self, topic: &TopicName) -> MinIsr {
        MinIsr::parse(self.effective(topic, MIN_INSYNC_REPLICAS))
    }

    /// The topic's `unclean.leader.election.enable`.
    #[must_use]
    pub fn unclean_leader_election(&self, topic: &TopicName, static_default: bool) -> bool {
        self.effective(topic, UNCLEAN_LEADER_ELECTION)
            .map_or(static_default, |value| value.eq_ignore_ascii_case("true"))
    }

    fn effective(&self, topic: &TopicName, key: &str) -> Option<&str> {
        self.topic_config(topic)
            .get(key)
            .or_else(|| self.broker_config(None).get(key))
            .map(|value| value.trim())
    }
}
