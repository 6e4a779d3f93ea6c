//! AlterReplicaLogDirs (34, KIP-113): moves replicas of this broker to other log directories. The response doesn't wait
//! for the moves to finish. While a move runs, DescribeLogDirs lists its copy as a future replica.
//!
//! `klamm log` and `klamm bucket` send their calls in tagged fields of this request, which needs the permission to
//! alter the cluster.

use std::collections::BTreeMap;
use std::sync::Arc;

use metadata::proto::{ClusterEvent, EventKind};
use types::{ErrorCode, PartitionIndex};
use wire::messages::alter_replica_log_dirs_response::{
    AlterReplicaLogDirPartitionResult, AlterReplicaLogDirTopicResult,
};
use wire::messages::{AlterReplicaLogDirsRequest, AlterReplicaLogDirsResponse, TopicName};
use wire::{POINT_TAG, SET_ASIDE_TAG, SKIP_DAMAGE_TAG};

use crate::apis::client_changes::ClientChanges;
use crate::apis::controller_call::ApiError;
use crate::apis::exchange::{Handled, decode, respond};
use crate::apis::own_calls::{make_point, set_aside_logs, skip_damage};
use crate::context::{ApiRequest, BrokerContext};

pub(crate) async fn handle(broker: Arc<BrokerContext>, request: ApiRequest) -> Handled {
    let changes = ClientChanges::new(&broker, &request.client, request.header.api_key);
    let handled = alter(&broker, &request, changes).await;
    changes.recorded().await;
    handled
}

async fn alter(broker: &Arc<BrokerContext>, request: &ApiRequest, changes: ClientChanges<'_>) -> Handled {
    let body: AlterReplicaLogDirsRequest = decode(&request.header, request.body.clone())?;
    if let Some(call) = body.unknown_tagged_fields.get(&SET_ASIDE_TAG) {
        let reply = set_aside_logs::handle(broker, &request.client, changes, call.clone()).await;
        return respond(&request.header, &set_aside_logs::response(reply));
    }
    if let Some(call) = body.unknown_tagged_fields.get(&SKIP_DAMAGE_TAG) {
        return respond(
            &request.header,
            &skip_damage::handle(broker, changes, call.clone()).await,
        );
    }
    if let Some(call) = body.unknown_tagged_fields.get(&POINT_TAG) {
        return respond(
            &request.header,
            &make_point::handle(broker, changes, call.clone()).await,
        );
    }
    answer(request, |topic, partition, path| {
        let Some(to) = broker.replicas.logs().position(path) else {
            return ErrorCode::LogDirNotFound;
        };
        let moved = broker.replicas.alter_directory(&topic.0, PartitionIndex(partition), to);
        if moved.is_ok() {
            let (name, id) = (topic.0.as_str(), broker.shared.local);
            let text = format!("moved {name}-{partition} to {path} on broker {id}");
            changes.made(ClusterEvent::new(EventKind::Topic, text).of_topic(name));
        }
        moved.err().unwrap_or(ErrorCode::None)
    })
}

pub(crate) fn refuse(request: &ApiRequest, refused: &ApiError) -> Handled {
    let body: AlterReplicaLogDirsRequest = decode(&request.header, request.body.clone())?;
    if body.unknown_tagged_fields.contains_key(&SET_ASIDE_TAG) {
        return respond(&request.header, &set_aside_logs::response(Err(refused.clone())));
    }
    if body.unknown_tagged_fields.contains_key(&SKIP_DAMAGE_TAG) {
        return respond(&request.header, &skip_damage::refuse(refused.code));
    }
    if body.unknown_tagged_fields.contains_key(&POINT_TAG) {
        return respond(&request.header, &make_point::refuse(refused.code));
    }
    answer(request, |_, _, _| refused.code)
}

/// Calls `alter` for each partition, and responds with the codes that it returns.
fn answer(request: &ApiRequest, alter: impl Fn(&TopicName, i32, &str) -> ErrorCode) -> Handled {
    let header = &request.header;
    let body: AlterReplicaLogDirsRequest = decode(header, request.body.clone())?;
    // If the request lists a partition twice, the last directory wins, as in Kafka.
    let mut wanted: BTreeMap<&TopicName, BTreeMap<i32, &str>> = BTreeMap::new();
    for directory in &body.dirs {
        for topic in directory.topics.iter().filter(|topic| !topic.partitions.is_empty()) {
            let paths = topic.partitions.iter().map(|index| (*index, directory.path.as_str()));
            wanted.entry(&topic.name).or_default().extend(paths);
        }
    }
    let results = wanted.into_iter().map(|(topic, paths)| {
        let partitions = paths.into_iter().map(|(partition, path)| {
            AlterReplicaLogDirPartitionResult::default()
                .with_partition_index(partition)
                .with_error_code(alter(topic, partition, path).code())
        });
        AlterReplicaLogDirTopicResult::default()
            .with_topic_name(topic.clone())
            .with_partitions(partitions.collect())
    });
    let response = AlterReplicaLogDirsResponse::default().with_results(results.collect());
    respond(header, &response)
}
