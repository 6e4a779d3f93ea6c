//! The response of StreamsGroupHeartbeat (key 88, KIP-1071).

use kafka_protocol::protocol::StrBytes;

use super::TopicName;
pub use super::streams_group_heartbeat_request::{Endpoint, TaskIds};
use super::structure::structures;

structures! {
    /// The response to StreamsGroupHeartbeat.
    StreamsGroupHeartbeatResponse {
        throttle_time_ms with_throttle_time_ms: i32;
        error_code with_error_code: i16;
        error_message with_error_message: Option<StrBytes>;
        member_id with_member_id: StrBytes;
        member_epoch with_member_epoch: i32;
        heartbeat_interval_ms with_heartbeat_interval_ms: i32;
        acceptable_recovery_lag_legacy with_acceptable_recovery_lag_legacy: i32 [..=0];
        task_offset_interval_ms with_task_offset_interval_ms: i32;
        acceptable_recovery_lag with_acceptable_recovery_lag: i64 [1..] = -1;
        status with_status: Option<Vec<Status>> = Some(Vec::new());
        active_tasks with_active_tasks: Option<Vec<TaskIds>>;
        standby_tasks with_standby_tasks: Option<Vec<TaskIds>>;
        warmup_tasks with_warmup_tasks: Option<Vec<TaskIds>>;
        topology_description_required with_topology_description_required: bool [1..];
        endpoint_information_epoch with_endpoint_information_epoch: i32;
        partitions_by_user_endpoint with_partitions_by_user_endpoint: Option<Vec<EndpointToPartitions>>;
    }

    /// The partitions that an instance serves in interactive queries.
    EndpointToPartitions {
        user_endpoint with_user_endpoint: Endpoint;
        active_partitions with_active_partitions: Vec<TopicPartition>;
        standby_partitions with_standby_partitions: Vec<TopicPartition>;
    }

    /// A condition of the group that the member must know, such as missing topics.
    Status {
        status_code with_status_code: i8;
        status_detail with_status_detail: StrBytes;
    }

    /// Partitions of one topic.
    TopicPartition {
        topic with_topic: TopicName;
        partitions with_partitions: Vec<i32>;
    }
}
