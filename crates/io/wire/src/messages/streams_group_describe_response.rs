//! The response of StreamsGroupDescribe (key 89, KIP-1071).

use kafka_protocol::protocol::StrBytes;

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

    /// An instance's address for interactive queries.
    Endpoint {
        host with_host: StrBytes;
        port with_port: u16;
    }

    /// The sum of a task's changelog offsets.
    TaskOffset {
        subtopology_id with_subtopology_id: StrBytes;
        partition with_partition: i32;
        offset with_offset: i64;
    }

    /// A member's tasks in each role.
    Assignment {
        active_tasks with_active_tasks: Vec<TaskIds>;
        standby_tasks with_standby_tasks: Vec<TaskIds>;
        warmup_tasks with_warmup_tasks: Vec<TaskIds>;
    }

    /// Tasks of one subtopology.
    TaskIds {
        subtopology_id with_subtopology_id: StrBytes;
        partitions with_partitions: Vec<i32>;
    }

    /// A topic configuration or a client tag.
    KeyValue {
        key with_key: StrBytes;
        value with_value: StrBytes;
    }

    /// An internal topic. A partition count or replication factor of 0 is left to the broker.
    TopicInfo {
        name with_name: TopicName;
        partitions with_partitions: i32;
        replication_factor with_replication_factor: i16;
        topic_configs with_topic_configs: Vec<KeyValue>;
    }

    /// The processors of a topology, for display.
    TopologyDescription {
        subtopologies with_subtopologies: Vec<TopologyDescriptionSubtopology>;
        global_stores with_global_stores: Vec<TopologyDescriptionGlobalStore>;
    }

    /// The nodes of one subtopology.
    TopologyDescriptionSubtopology {
        subtopology_id with_subtopology_id: StrBytes;
        nodes with_nodes: Vec<TopologyDescriptionNode>;
    }

    /// A source (type 1), processor (2) or sink (3).
    TopologyDescriptionNode {
        name with_name: StrBytes;
        node_type with_node_type: i8;
        source_topics with_source_topics: Vec<TopicName>;
        sink_topic with_sink_topic: Option<TopicName>;
        stores with_stores: Vec<StrBytes>;
        successors with_successors: Vec<StrBytes>;
    }

    /// The source and the processor that fill a global store.
    TopologyDescriptionGlobalStore {
        source with_source: TopologyDescriptionNode;
        processor with_processor: TopologyDescriptionNode;
    }
}
