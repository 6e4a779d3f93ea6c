//! Converts a StreamsGroupHeartbeat request into the coordinator's form.

use std::sync::Arc;

use config::StreamsGroupSettings;
use coordinator::StreamsGroupHeartbeatRequest;
use coordinator::streams::{
    AssignorSettings, CopartitionGroup, Endpoint, InternalTopic, Role, StreamsSettings, Subtopology, Task, TaskId,
    Topology,
};
use coordinators::milliseconds;
use types::PartitionIndex;
use wire::messages::{self, streams_group_heartbeat_request as sent};

use crate::apis::exchange::topic_name;
use crate::apis::groups::group_answers::owned;
use crate::context::ApiRequest;

pub(super) fn to_request(
    request: &ApiRequest,
    body: messages::StreamsGroupHeartbeatRequest,
    settings: &StreamsGroupSettings,
) -> StreamsGroupHeartbeatRequest {
    StreamsGroupHeartbeatRequest {
        api_version: request.header.api_version,
        group_id: body.group_id.0.to_string(),
        member_id: body.member_id.to_string(),
        member_epoch: body.member_epoch,
        endpoint_epoch: body.endpoint_information_epoch,
        instance_id: owned(body.instance_id),
        rack_id: owned(body.rack_id),
        rebalance_timeout_ms: body.rebalance_timeout_ms,
        topology: body.topology.map(|topology| Topology {
            epoch: topology.epoch,
            subtopologies: topology.subtopologies.into_iter().map(subtopology).collect(),
        }),
        owned: [
            body.active_tasks.map(|lists| tasks(Role::Active, lists)),
            body.standby_tasks.map(|lists| tasks(Role::Standby, lists)),
            body.warmup_tasks.map(|lists| tasks(Role::Warmup, lists)),
        ],
        process_id: owned(body.process_id),
        endpoint: body.user_endpoint.map(|endpoint| Endpoint {
            host: endpoint.host.to_string(),
            port: endpoint.port,
        }),
        client_tags: body.client_tags.as_deref().map(pairs),
        task_offsets: body.task_offsets.as_deref().map(offsets),
        task_end_offsets: body.task_end_offsets.as_deref().map(offsets),
        shutdown_application: body.shutdown_application,
        client_id: request.header.client_id.clone().unwrap_or_default(),
        client_host: format!("/{}", request.client.address),
        settings: StreamsSettings {
            session_timeout_ms: milliseconds(settings.session_timeout),
            initial_rebalance_delay_ms: milliseconds(settings.initial_rebalance_delay),
            assignment_interval_ms: milliseconds(settings.assignment_interval),
            assignor: AssignorSettings {
                standby_replicas: settings.num_standby_replicas as usize,
                rack_aware_tags: settings.rack_aware_assignment_tags.clone(),
            },
        },
    }
}

fn subtopology(sent: sent::Subtopology) -> Subtopology {
    let groups = sent.copartition_groups.into_iter().map(|group| CopartitionGroup {
        source_topics: group.source_topics,
        source_topic_patterns: group.source_topic_regex,
        repartition_source_topics: group.repartition_source_topics,
    });
    Subtopology {
        id: sent.subtopology_id.to_string(),
        source_topics: sent.source_topics.iter().map(topic_name).collect(),
        source_topic_patterns: sent.source_topic_regex.iter().map(ToString::to_string).collect(),
        changelog_topics: sent.state_changelog_topics.iter().map(internal_topic).collect(),
        repartition_sink_topics: sent.repartition_sink_topics.iter().map(topic_name).collect(),
        repartition_source_topics: sent.repartition_source_topics.iter().map(internal_topic).collect(),
        copartition_groups: groups.collect(),
    }
}

fn internal_topic(sent: &sent::TopicInfo) -> InternalTopic {
    InternalTopic {
        name: topic_name(&sent.name),
        partitions: sent.partitions,
        replication_factor: sent.replication_factor,
        configs: pairs(&sent.topic_configs),
    }
}

fn pairs(sent: &[sent::KeyValue]) -> Vec<(String, String)> {
    let pairs = sent.iter().map(|pair| (pair.key.to_string(), pair.value.to_string()));
    pairs.collect()
}

fn tasks(role: Role, lists: Vec<sent::TaskIds>) -> Vec<Task> {
    let lists = lists.into_iter();
    let tasks = lists.flat_map(|list| Task::list(role, &list.subtopology_id, list.partitions));
    tasks.collect()
}

fn offsets(sent: &[sent::TaskOffset]) -> Vec<(TaskId, i64)> {
    let offsets = sent.iter().map(|offset| {
        let task = TaskId {
            subtopology: Arc::from(offset.subtopology_id.as_str()),
            partition: PartitionIndex(offset.partition),
        };
        (task, offset.offset)
    });
    offsets.collect()
}
