//! The group coordinator's view of the cluster metadata.

use config::group_keys::validate_group_config;
use coordinator::{ClusterView, GroupOverrides, KeptView, MirroredTopic, Successor, TopicView};
use metadata::ConfigResource;
use types::{TimestampMs, TopicId, TopicIdPartition, TopicName};

use crate::shards::image_view::ImageView;

impl ClusterView for ImageView {
    fn version(&self) -> i64 {
        self.topics_since
    }

    fn topic(&self, name: &TopicName) -> Option<TopicView> {
        let topic = self.image.topic(name.as_str())?;
        Some(TopicView {
            id: topic.id,
            partitions: topic.partition_count(),
        })
    }

    fn name_of(&self, topic: TopicId) -> Option<TopicName> {
        self.image.topic_by_id(topic).map(|topic| topic.name.clone())
    }

    fn is_rescued_from(&self, topic: TopicId, former: TopicId) -> bool {
        self.image.is_rescued_from(topic, former)
    }

    fn awaits_rescue(&self, name: &TopicName) -> bool {
        self.image.replaced_topic(name.as_str()).is_some()
    }

    fn mirrored_topic(&self, name: &TopicName) -> Option<MirroredTopic> {
        let id = self.image.topic(name.as_str())?.id;
        let state = self.image.mirror_topic(id).filter(|state| !state.is_stopped())?;
        Some(MirroredTopic {
            id,
            start: TimestampMs(state.started_ms),
            is_adopted: state.is_adopted,
            is_running: state.is_running(),
        })
    }

    fn undo_keep_ms(&self) -> i64 {
        self.image.undo_keep_ms(self.file_undo_keep_ms)
    }

    fn kept_topic(&self, topic: TopicId) -> Option<KeptView> {
        self.image.kept_topic(topic).map(|kept| KeptView {
            name: TopicName::new(&kept.name),
            deleted_at: TimestampMs(kept.deleted_ms),
            deadline: TimestampMs(kept.deadline_ms),
        })
    }

    fn stores_first_views(&self) -> bool {
        self.image.level() >= metadata::levels::Level::FIRST_VIEWS
    }

    fn successor(&self, kept: TopicIdPartition) -> Option<Successor> {
        self.image.successor(kept.topic_id).map(|topic| Successor {
            name: topic.name.clone(),
            id: topic.id,
            end: self.image.returned_end(kept),
        })
    }

    fn predecessors(&self, topic: TopicId) -> &[TopicId] {
        self.image.predecessors(topic)
    }

    fn topic_names(&self) -> Vec<TopicName> {
        self.image.topics().map(|topic| topic.name.clone()).collect()
    }

    fn group_setting(&self, group_id: &str, key: &str) -> Option<String> {
        let value = self
            .image
            .config(&ConfigResource::Group(group_id.to_owned()))
            .get(key)?;
        validate_group_config(key, value).is_ok().then(|| value.clone())
    }

    fn overrides(&self, group_id: &str) -> GroupOverrides {
        let set = self.image.config(&ConfigResource::Group(group_id.to_owned()));
        let of_brokers = self.image.broker_config(None);
        let number = |text: &String| text.trim().parse().ok();
        let of_group = |key: &str| {
            let value = set.get(key)?;
            validate_group_config(key, value).ok().and_then(|()| number(value))
        };
        GroupOverrides {
            session_timeout_ms: of_group("consumer.session.timeout.ms"),
            heartbeat_interval_ms: of_group("consumer.heartbeat.interval.ms"),
            // If the group doesn't set an interval, the cluster-wide dynamic broker configuration applies.
            assignment_interval_ms: of_group("consumer.assignment.interval.ms").or_else(|| {
                let all = of_brokers.get("group.consumer.assignment.interval.ms");
                all.and_then(number)
            }),
        }
    }
}
