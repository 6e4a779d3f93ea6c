//! The effective settings of share groups and streams groups, and of their dead-letter topics.

use config::{GroupLayers, ShareConfig, ShareGroupSettings, StreamsConfig, StreamsGroupSettings};
use types::{BrokerId, TopicName};

use super::{ConfigResource, MetadataImage};
use crate::features::serves_dead_letters;

impl MetadataImage {
    /// The settings of a share group. It has no dead-letter topic while `share.version` is below 2.
    #[must_use]
    pub fn share_group_settings(&self, group_id: &str, config: &ShareConfig) -> ShareGroupSettings {
        let mut settings = config.settings(self.group_layers(group_id, config.node_id));
        settings.dead_letters.take_if(|_| !serves_dead_letters(self));
        settings
    }

    /// The settings of a streams group.
    #[must_use]
    pub fn streams_group_settings(&self, group_id: &str, config: &StreamsConfig) -> StreamsGroupSettings {
        config.settings(self.group_layers(group_id, config.node_id))
    }

    /// Whether share groups may write dead letters to the topic.
    #[must_use]
    pub fn accepts_dead_letters(&self, topic: &TopicName) -> bool {
        let value = self.topic_config(topic).get("errors.deadletterqueue.group.enable");
        value.is_some_and(|value| value.trim().eq_ignore_ascii_case("true"))
    }

    fn group_layers(&self, group_id: &str, broker: BrokerId) -> GroupLayers<'_> {
        GroupLayers {
            group: self.config(&ConfigResource::Group(group_id.to_owned())),
            broker: self.broker_config(Some(broker)),
            cluster: self.broker_config(None),
        }
    }
}
