//! The only member of a consumer group (KIP-848). It sends its requests itself: librdkafka keeps a commit until a
//! coordinator is back, and would then put the restored group ahead of its records.

use admin::error_advice::accepted;
use admin::groups::{at_coordinator, committed_offsets};
use admin::message_fields::{group_id, str_bytes, topic_name};
use anyhow::Result;
use history::restore::GroupOffsets;
use wire::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use wire::messages::{ConsumerGroupHeartbeatRequest, OffsetCommitRequest};

use crate::plan::Plan;
use crate::probe::Probe;

/// With the same id, the member takes its place in the restored group at once.
const MEMBER_ID: &str = "klamm-verify";
const REBALANCE_TIMEOUT_MS: i32 = 60_000;
/// The newest version of OffsetCommit that names topics.
const OFFSET_COMMIT_VERSION: i16 = 9;

pub(super) struct Member<'a> {
    plan: &'a Plan,
    group: String,
    probe: Probe,
    coordinator: i32,
    epoch: i32,
}

impl<'a> Member<'a> {
    pub(super) fn new(plan: &'a Plan, number: u16) -> Result<Self> {
        let (group, mut probe) = (plan.group(number), Probe::new(plan.connection.clone())?);
        let coordinator = probe.ask(async |brokers| at_coordinator(brokers, &group, async |_, id| Ok(id)).await)?;
        Ok(Self {
            plan,
            group,
            probe,
            coordinator,
            epoch: 0,
        })
    }

    /// Where the group continues in each partition.
    pub(super) fn positions(&mut self) -> Result<GroupOffsets> {
        let committed = self
            .probe
            .ask(async |brokers| committed_offsets(brokers, &self.group).await)?;
        let mut positions = GroupOffsets::from_iter((0..self.plan.partitions).map(|partition| (partition, 0)));
        positions.extend(
            committed
                .iter()
                .map(|(place, found)| (place.1.unsigned_abs(), found.offset)),
        );
        Ok(positions)
    }

    /// The first heartbeat joins the group.
    pub(super) fn heartbeat(&mut self) -> Result<()> {
        let request = ConsumerGroupHeartbeatRequest::default()
            .with_group_id(group_id(&self.group))
            .with_member_id(str_bytes(MEMBER_ID))
            .with_member_epoch(self.epoch)
            .with_rebalance_timeout_ms(REBALANCE_TIMEOUT_MS)
            .with_subscribed_topic_names(Some(vec![topic_name(&self.plan.topic)]))
            .with_topic_partitions((self.epoch == 0).then(Vec::new));
        let response = self
            .probe
            .ask(async |brokers| brokers.call(self.coordinator, &request).await)?;
        accepted("the heartbeat", response.error_code, response.error_message.as_deref())?;
        self.epoch = response.member_epoch;
        Ok(())
    }

    pub(super) fn commit(&mut self, offsets: &GroupOffsets) -> Result<()> {
        let partitions = offsets.iter().map(|(partition, offset)| {
            OffsetCommitRequestPartition::default()
                .with_partition_index(partition.cast_signed())
                .with_committed_offset(*offset)
        });
        let topic = OffsetCommitRequestTopic::default()
            .with_name(topic_name(&self.plan.topic))
            .with_partitions(partitions.collect());
        let request = OffsetCommitRequest::default()
            .with_group_id(group_id(&self.group))
            .with_member_id(str_bytes(MEMBER_ID))
            .with_generation_id_or_member_epoch(self.epoch)
            .with_topics(vec![topic]);
        let response = self.probe.ask(async |brokers| {
            brokers
                .call_up_to(self.coordinator, &request, OFFSET_COMMIT_VERSION)
                .await
        })?;
        let mut results = response.topics.iter().flat_map(|topic| &topic.partitions);
        results.try_for_each(|result| accepted("the commit", result.error_code, None))
    }
}
