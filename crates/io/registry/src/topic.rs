//! The topic `_schemas`: its creation, the settings that it needs, and the mark that makes it the registry's.

use std::time::Duration;

use config::TopicSettings;
use coordinators::{create_topic, setting};
use metadata::MetadataImage;
use metadata::proto::CreateTopicItem;
use metadata::proto::control_request::Request;
use metadata::proto::control_response::Response;
use metadata::schemas::{OWNED_KEY, claim, safe_settings};
use subjects::TOPIC;
use types::{ErrorCode, PartitionIndex, TopicIdPartition, TopicName};

use crate::{Registry, Unavailable};

pub(crate) const PARTITION: PartitionIndex = PartitionIndex(0);
/// The active segment isn't compacted, and each new leader reads it.
const SEGMENT_BYTES: u32 = 16 << 20;
pub(crate) const CONTROLLER_WAIT: Duration = Duration::from_secs(5);

pub(crate) fn partition_id(image: &MetadataImage) -> Option<TopicIdPartition> {
    Some(TopicIdPartition {
        topic_id: image.topic(TOPIC)?.id,
        partition: PARTITION,
    })
}

impl Registry {
    /// Refuses a broker without metadata, and a topic that would lose or reorder schemas.
    pub(crate) fn check_usable(&self) -> Result<(), Unavailable> {
        let image = self.image();
        if image.cluster_id().is_none() {
            return Err(Unavailable("this broker has no metadata yet".to_owned()));
        }
        let Some(topic) = image.topic(TOPIC) else {
            return Ok(());
        };
        let count = topic.partition_count();
        if count != 1 {
            return Err(Unavailable(format!(
                "{TOPIC} has {count} partitions and needs exactly one; delete it if it holds no schemas"
            )));
        }
        let policy = self.topic_settings(&image).cleanup_policy;
        if policy.delete || !policy.compact {
            return Err(Unavailable(format!(
                "{TOPIC} must only be compacted; run `klamm topic alter {TOPIC} -c cleanup.policy=compact`"
            )));
        }
        Ok(())
    }

    fn is_min_isr_one(&self) -> bool {
        self.topic_settings(&self.image()).min_insync_replicas == config::MinIsr::Set(1)
    }

    fn topic_settings(&self, image: &MetadataImage) -> TopicSettings {
        TopicSettings::resolve(
            image.topic_config(&TopicName::new(TOPIC)),
            &self.replicas.configs(image),
        )
    }

    pub(crate) async fn create_topic(&self) -> Result<(), Unavailable> {
        let factor = self.config.groups.offsets_topic_replication_factor;
        let mut configs = safe_settings(factor > 2 && self.is_min_isr_one());
        configs.push(setting("segment.bytes", SEGMENT_BYTES));
        let topic = CreateTopicItem {
            name: TOPIC.to_owned(),
            partitions: 1,
            replication_factor: factor.into(),
            assignments: Vec::new(),
            configs,
            wait_for_replication: true,
        };
        create_topic(&self.controllers, topic).await.map_err(|reason| {
            Unavailable(format!(
                "{TOPIC} can't be created with offsets.topic.replication.factor={factor}: {reason}"
            ))
        })
    }

    pub(crate) fn owns_topic(&self) -> bool {
        let image = self.image();
        let mark = image.topic_config(&TopicName::new(TOPIC)).get(OWNED_KEY);
        mark.is_some_and(|value| value.trim().eq_ignore_ascii_case("true"))
    }

    /// Marks a topic that another program has created, and waits until this broker refuses that program's records.
    pub(crate) async fn claim_topic(&self) -> Result<(), ErrorCode> {
        let request = Request::AlterConfigs(claim(&self.image(), self.is_min_isr_one()));
        let response = self.controllers.request(request, CONTROLLER_WAIT).await;
        let Ok(Some(Response::AlterConfigs(altered))) = response.map(|it| it.response) else {
            return Err(ErrorCode::NotController);
        };
        if altered.resources.iter().any(|it| it.error_code != 0) {
            return Err(ErrorCode::InvalidConfig);
        }
        tracing::info!(topic = TOPIC, "the schema registry has become the topic's writer");
        let _ = self.calls.image_changes().wait_for(|()| self.owns_topic()).await;
        Ok(())
    }
}
