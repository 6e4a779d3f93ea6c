//! DescribeQuorum (55, KIP-595): the metadata quorum's leader, voters and observers, as the active controller sees
//! them.

use std::sync::Arc;
use std::time::Duration;

use access::{Operation, Resource};
use metadata::proto::Message as _;
use metadata::record::CLUSTER_METADATA_TOPIC;
use rpc::proto::{QuorumReplica, QuorumStatusReply};
use types::{ErrorCode, TimestampMs, Uuid};
use wire::messages::describe_quorum_request::TopicData as AskedTopic;
use wire::messages::describe_quorum_response::{Listener, Node, PartitionData, ReplicaState, TopicData};
use wire::messages::{DescribeQuorumRequest, DescribeQuorumResponse};
use wire::{HIDDEN_TOPICS_TAG, STALE_VIEW_TAG, VERSIONS_TAG};

use crate::apis::access::RequestAccess;
use crate::apis::controller_call::ApiError;
use crate::apis::exchange::{Handled, decode, respond, text};
use crate::context::{ApiRequest, NodeContext};

const FIRST_VERSION_WITH_TIMES: i16 = 1;
const FIRST_VERSION_WITH_NODES: i16 = 2;
/// Maximum wait for the active controller, chosen to be longer than an election. If the wait times out, the response
/// has the error NOT_CONTROLLER.
const WAIT: Duration = Duration::from_secs(2);

pub(crate) async fn handle(node: Arc<NodeContext>, request: ApiRequest) -> Handled {
    let header = &request.header;
    let version = header.api_version;
    let body: DescribeQuorumRequest = decode(header, request.body.clone())?;
    if !asks_for_the_quorum(&body.topics) {
        let response = DescribeQuorumResponse::default().with_topics(unknown(&body.topics));
        return respond(header, &response);
    }
    let status = match node.own_quorum_status().filter(|own| own.not_active.is_none()) {
        Some(own) => Ok(own),
        None => node.controllers.quorum_status(WAIT).await,
    };
    let status = match status {
        Ok(status) => status,
        Err(error) => return refuse(&request, &error.into()),
    };
    let now = node.shared.clock.now();
    let replicas = |replicas: &[QuorumReplica]| {
        replicas
            .iter()
            .map(|replica| state(replica, now, version))
            .collect::<Vec<_>>()
    };
    let partition = PartitionData::default()
        .with_leader_id(status.leader_id.into())
        .with_leader_epoch(i32::try_from(status.term).unwrap_or(i32::MAX))
        .with_high_watermark(status.high_watermark)
        .with_current_voters(replicas(&status.voters))
        .with_observers(replicas(&status.observers));
    let topic = TopicData::default()
        .with_topic_name(wire::messages::TopicName(text(CLUSTER_METADATA_TOPIC)))
        .with_partitions(vec![partition]);
    let mut response = DescribeQuorumResponse::default().with_topics(vec![topic]);
    if version >= FIRST_VERSION_WITH_NODES {
        response.nodes = nodes(&status, node.controllers.listener_name());
    }
    if body.unknown_tagged_fields.contains_key(&STALE_VIEW_TAG) {
        if !node.catches_up_with(&status).await {
            response.unknown_tagged_fields.insert(STALE_VIEW_TAG, "".into());
        }
        // An API may check only the permissions of its row in the table, and this is about what Metadata shows.
        let access = RequestAccess::new(&node, &request.client, wire::messages::ApiKey::Metadata as i16);
        let image = node.shared.image.load_full();
        let may_see = |topic: &str| access.may_see(Operation::Describe, Resource::topic(topic));
        if !image.topics().all(|topic| may_see(topic.name.as_str())) {
            response.unknown_tagged_fields.insert(HIDDEN_TOPICS_TAG, "".into());
        }
    }
    if body.unknown_tagged_fields.contains_key(&VERSIONS_TAG) {
        let versions = node.controllers.versions(&status).await.encode_to_vec();
        response.unknown_tagged_fields.insert(VERSIONS_TAG, versions.into());
    }
    respond(header, &response)
}

pub(crate) fn refuse(request: &ApiRequest, refused: &ApiError) -> Handled {
    let _: DescribeQuorumRequest = decode(&request.header, request.body.clone())?;
    let message = refused
        .text()
        .filter(|_| request.header.api_version >= FIRST_VERSION_WITH_NODES);
    let response = DescribeQuorumResponse::default()
        .with_error_code(refused.code.code())
        .with_error_message(message);
    respond(&request.header, &response)
}

/// Whether the request names exactly partition 0 of the metadata topic.
fn asks_for_the_quorum(topics: &[AskedTopic]) -> bool {
    matches!(topics, [topic] if topic.topic_name.0.as_str() == CLUSTER_METADATA_TOPIC
        && matches!(&*topic.partitions, [partition] if partition.partition_index == 0))
}

fn unknown(topics: &[AskedTopic]) -> Vec<TopicData> {
    let topics = topics.iter().map(|topic| {
        let partitions = topic.partitions.iter().map(|partition| {
            PartitionData::default()
                .with_partition_index(partition.partition_index)
                .with_error_code(ErrorCode::UnknownTopicOrPartition.code())
        });
        TopicData::default()
            .with_topic_name(topic.topic_name.clone())
            .with_partitions(partitions.collect())
    });
    topics.collect()
}

fn state(replica: &QuorumReplica, now: TimestampMs, version: i16) -> ReplicaState {
    let at = |ms_ago: i64| if ms_ago < 0 { -1 } else { now.0.saturating_sub(ms_ago) };
    let mut state = ReplicaState::default()
        .with_replica_id(replica.node_id.into())
        .with_log_end_offset(replica.log_end_offset);
    if version >= FIRST_VERSION_WITH_TIMES {
        state.last_fetch_timestamp = at(replica.last_fetch_ms_ago);
        state.last_caught_up_timestamp = at(replica.last_caught_up_ms_ago);
    }
    if version >= FIRST_VERSION_WITH_NODES {
        state.replica_directory_id = Uuid::from_slice(&replica.directory_id).unwrap_or_default();
    }
    state
}

/// The controller endpoints of the voters, and of the observers that can become voters. A controller with a single
/// listener reports no listener name. Its endpoint gets `own_name`, this broker's controller listener name.
fn nodes(status: &QuorumStatusReply, own_name: &str) -> Vec<Node> {
    let listener = |name: &str, host: &str, port: u32| {
        Listener::default()
            .with_name(text(name))
            .with_host(text(host))
            .with_port(u16::try_from(port).unwrap_or(0))
    };
    let observers = status.observers.iter().filter(|observer| observer.port > 0);
    let nodes = status.voters.iter().chain(observers).map(|voter| {
        let named = voter
            .listeners
            .iter()
            .map(|named| listener(&named.name, &named.host, named.port));
        let single = voter
            .listeners
            .is_empty()
            .then(|| listener(own_name, &voter.host, voter.port));
        Node::default()
            .with_node_id(voter.node_id.into())
            .with_listeners(named.chain(single).collect())
    });
    nodes.collect()
}

#[cfg(test)]
mod tests {
    use wire::messages::describe_quorum_request::PartitionData as AskedPartition;

    use super::*;
    use crate::apis::fixture::received;

    #[test]
    fn every_version_carries_the_voters() {
        let voter = QuorumReplica {
            node_id: 2,
            directory_id: vec![7; 16].into(),
            log_end_offset: 9,
            last_fetch_ms_ago: 3,
            last_caught_up_ms_ago: -1,
            host: "h".to_owned(),
            port: 9093,
            listeners: Vec::new(),
        };
        for version in 0..=2 {
            let voters = vec![state(&voter, TimestampMs(10), version)];
            let partition = PartitionData::default()
                .with_leader_id(2.into())
                .with_current_voters(voters);
            let topic = TopicData::default().with_partitions(vec![partition]);
            let mut response = DescribeQuorumResponse::default().with_topics(vec![topic]);
            if version == 2 {
                response.nodes = nodes(
                    &QuorumStatusReply {
                        voters: vec![voter.clone()],
                        ..Default::default()
                    },
                    "CONTROLLER",
                );
            }
            let received = received::<DescribeQuorumRequest>(version, &response);
            let partition = &received.topics[0].partitions[0];
            assert_eq!(partition.leader_id.0, 2);
            let [found] = &partition.current_voters[..] else {
                panic!("version {version}: {received:?}");
            };
            assert_eq!((found.replica_id.0, found.log_end_offset), (2, 9));
            assert_eq!(found.last_fetch_timestamp, if version == 0 { -1 } else { 7 });
            assert_eq!(found.last_caught_up_timestamp, -1);
            let directory = if version == 2 { [7; 16] } else { [0; 16] };
            assert_eq!(found.replica_directory_id, Uuid::from_bytes(directory));
            let nodes = received.nodes.iter().map(|node| {
                let listener = &node.listeners[0];
                (node.node_id.0, listener.host.as_str(), listener.port)
            });
            let expected = if version == 2 { vec![(2, "h", 9093)] } else { vec![] };
            assert_eq!(nodes.collect::<Vec<_>>(), expected, "version {version}");
        }
    }

    #[test]
    fn only_the_metadata_partition_is_known() {
        let asked = |name: &str, index| {
            let partition = AskedPartition::default().with_partition_index(index);
            vec![
                AskedTopic::default()
                    .with_topic_name(wire::messages::TopicName(text(name)))
                    .with_partitions(vec![partition]),
            ]
        };
        assert!(asks_for_the_quorum(&asked(CLUSTER_METADATA_TOPIC, 0)));
        assert!(!asks_for_the_quorum(&asked(CLUSTER_METADATA_TOPIC, 1)));
        assert!(!asks_for_the_quorum(&asked("t", 0)));
        assert!(!asks_for_the_quorum(&[]));
    }
}
