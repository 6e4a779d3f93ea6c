//! The response of StreamsGroupDescribe (key 89, KIP-1071).

use kafka_protocol::protocol::StrBytes;

pub use super::streams_group_heartbeat_request::{Endpoint, KeyValue, TaskIds, TaskOffset, TopicInfo};
pub use super::streams_group_topology_description_update_request::{
    TopologyDescription, TopologyDescriptionGlobalStore, TopologyDescriptionNode, TopologyDescriptionSubtopology,
};
use super::structure::structures;
use super::{GroupId, TopicName};

structures! {
    /// The response to StreamsGroupDescribe.
    StreamsGroupDescribeResponse {
        throttle_time_ms with_throttle_time_ms: i32;
        groups with_groups: Vec<DescribedGroup>;
    }

    /// A group, or its error.
    DescribedGroup {
        error_code with_error_code: i16;
        error_message with_error_message: Option<StrBytes>;
        group_id with_group_id: GroupId;
        group_state with_group_state: StrBytes;
        group_epoch with_group_epoch: i32;
        assignment_epoch with_assignment_epoch: i32;
        topology with_topology: Option<Topology>;
        members with_members: Vec<Member>;
        authorized_operations with_authorized_operations: i32 = i32::MIN;
        topology_description with_topology_description: Option<TopologyDescription> [1..];
        topology_description_status with_topology_description_status: i8 [1..];
        assignor_name with_assignor_name: Option<StrBytes> [1..];
    }

    /// The application's topology.
    Topology {
        epoch with_epoch: i32;
        subtopologies with_subtopologies: Option<Vec<Subtopology>>;
    }

    /// A part of the topology with its own tasks.
    Subtopology {
        subtopology_id with_subtopology_id: StrBytes;
        source_topics with_source_topics: Vec<TopicName>;
        repartition_sink_topics with_repartition_sink_topics: Vec<TopicName>;
        state_changelog_topics with_state_changelog_topics: Vec<TopicInfo>;
        repartition_source_topics with_repartition_source_topics: Vec<TopicInfo>;
    }

    /// A member of the group.
    Member {
        member_id with_member_id: StrBytes;
        member_epoch with_member_epoch: i32;
        instance_id with_instance_id: Option<StrBytes>;
        rack_id with_rack_id: Option<StrBytes>;
        client_id with_client_id: StrBytes;
        client_host with_client_host: StrBytes;
        topology_epoch with_topology_epoch: i32;
        process_id with_process_id: StrBytes;
        user_endpoint with_user_endpoint: Option<Endpoint>;
        client_tags with_client_tags: Vec<KeyValue>;
        task_offsets with_task_offsets: Vec<TaskOffset>;
        task_end_offsets with_task_end_offsets: Vec<TaskOffset>;
        assignment with_assignment: Assignment;
        target_assignment with_target_assignment: Assignment;
        is_classic with_is_classic: bool;
    }

    /// A member's tasks in each role.
    Assignment {
        active_tasks with_active_tasks: Vec<TaskIds>;
        standby_tasks with_standby_tasks: Vec<TaskIds>;
        warmup_tasks with_warmup_tasks: Vec<TaskIds>;
    }
}
