//! StreamsGroupDescribe (KIP-1071): a streams group's topology, and its members with their tasks.

use types::ErrorCode;

use crate::group::shard::GroupShard;
use crate::group::streams::{
    ConfiguredTopology, InternalTopic, ReportedOffsets, StreamsGroup, StreamsGroupState, StreamsMemberMetadata, Tasks,
    Topology,
};
use crate::{ClusterView, CoordinatorResponse, GroupEffects, ReplyToken};

/// StreamsGroupDescribe (key 89) for one group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StreamsGroupDescribeRequest {
    /// The group id.
    pub group_id: String,
}

/// The description of one streams group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StreamsGroupDescribeResponse(
    /// The group, or the error code and its reason.
    pub Result<DescribedStreamsGroup, (ErrorCode, Option<String>)>,
);

/// A streams group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DescribedStreamsGroup {
    /// The group's state.
    pub state: StreamsGroupState,
    /// The group epoch.
    pub epoch: i32,
    /// The epoch of the target assignment.
    pub target_epoch: i32,
    /// The topology, with subtopologies and topics sorted by name. Once it is ready, the internal topics have their
    /// partition counts.
    pub topology: Option<Topology>,
    /// The members, by member id.
    pub members: Vec<DescribedStreamsMember>,
}

/// A member of a streams group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DescribedStreamsMember {
    /// The member id.
    pub member_id: String,
    /// The member epoch.
    pub epoch: i32,
    /// What the member has reported about itself.
    pub metadata: StreamsMemberMetadata,
    /// The offsets that the member has reported to this coordinator.
    pub reported: ReportedOffsets,
    /// The tasks that the member may run.
    pub assigned: Tasks,
    /// The member's target assignment.
    pub target: Tasks,
}

impl CoordinatorResponse for StreamsGroupDescribeResponse {
    fn with_error(self, error: ErrorCode) -> Self {
        Self(Err((error, None)))
    }
}

impl GroupShard {
    /// Describes a streams group. The response waits until the state that it shows is committed.
    pub fn streams_group_describe(
        &self,
        token: ReplyToken,
        request: StreamsGroupDescribeRequest,
        cluster: &dyn ClusterView,
    ) -> GroupEffects {
        let StreamsGroupDescribeRequest { group_id } = request;
        let described = match self.groups.streams(&group_id) {
            Some(group) => Ok(self.described_streams_group(group, cluster)),
            None => Err((ErrorCode::GroupIdNotFound, Some(self.no_streams_group(&group_id)))),
        };
        GroupEffects::read(token, StreamsGroupDescribeResponse(described))
    }

    fn described_streams_group(&self, group: &StreamsGroup, cluster: &dyn ClusterView) -> DescribedStreamsGroup {
        let memory = self.streams_memory.get(&group.id);
        let members = group.members.iter().map(|(member_id, member)| {
            let reported = memory.and_then(|memory| memory.reported.get(member_id));
            DescribedStreamsMember {
                member_id: member_id.clone(),
                epoch: member.current.epoch,
                metadata: member.metadata.clone(),
                reported: reported.cloned().unwrap_or_default(),
                assigned: member.current.assigned.keys().cloned().collect(),
                target: group.targets.get(member_id).cloned().unwrap_or_default(),
            }
        });
        let topology = group.topology.as_deref().map(|topology| {
            let configured = self.configured_topology(&group.id, topology, cluster).ok();
            let is_ready = configured.as_deref().is_some_and(ConfiguredTopology::is_ready);
            described_topology(topology, is_ready.then_some(cluster))
        });
        DescribedStreamsGroup {
            state: group.state(),
            epoch: group.epoch.epoch,
            target_epoch: group.target_epoch.epoch,
            topology,
            members: members.collect(),
        }
    }
}

/// Sorts a topology. With a `cluster`, the internal topics get the partition counts that they have there.
fn described_topology(topology: &Topology, cluster: Option<&dyn ClusterView>) -> Topology {
    let describe = |topics: &mut Vec<InternalTopic>| {
        topics.sort_by(|left, right| left.name.cmp(&right.name));
        for topic in topics {
            if let Some(existing) = cluster.and_then(|cluster| cluster.topic(&topic.name)) {
                topic.partitions = existing.partitions;
            }
        }
    };
    let mut topology = topology.clone();
    topology.subtopologies.sort_by(|left, right| left.id.cmp(&right.id));
    for subtopology in &mut topology.subtopologies {
        // Sorting makes their positions wrong, and the response has no field for them.
        subtopology.copartition_groups.clear();
        subtopology.source_topics.sort();
        subtopology.repartition_sink_topics.sort();
        describe(&mut subtopology.repartition_source_topics);
        describe(&mut subtopology.changelog_topics);
    }
    topology
}
