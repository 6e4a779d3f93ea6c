//! DeleteGroups (42): deletes groups without members, and their offsets. A share group's state goes first.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

use access::{Operation, Resource};
use coordinator::{GroupRequest, GroupResponse};
use futures::future::join_all;
use types::{ErrorCode, PartitionIndex};
use wire::messages::delete_groups_response::DeletableGroupResult;
use wire::messages::{DeleteGroupsRequest, DeleteGroupsResponse};

use crate::apis::access::RequestAccess;
use crate::apis::client_changes::{Change, ClientChanges};
use crate::apis::exchange::{Handled, decode, respond};
use crate::context::{ApiRequest, BrokerContext};

pub(crate) async fn handle(broker: Arc<BrokerContext>, request: ApiRequest) -> Handled {
    let header = request.header;
    let access = RequestAccess::new(&broker, &request.client, header.api_key);
    let changes = ClientChanges::new(&broker, &request.client, header.api_key);
    let body: DeleteGroupsRequest = decode(&header, request.body)?;
    let mut outcomes: HashMap<String, ErrorCode> = HashMap::new();
    let mut by_partition: BTreeMap<PartitionIndex, Vec<String>> = BTreeMap::new();
    let mut seen = HashSet::new();
    let mut named = body.groups_names;
    named.retain(|group| seen.insert(group.clone()));
    let mut attempts = Vec::new();
    for group in &named {
        let permitted = access.check(Operation::Delete, Resource::group(&group.0));
        match permitted.and_then(|()| broker.groups.partition_of(&group.0)) {
            Ok(partition) => {
                attempts.push((group.0.as_str(), changes.begin(Change::Group(&group.0))));
                by_partition.entry(partition).or_default().push(group.0.to_string());
            }
            Err(error) => {
                outcomes.insert(group.0.to_string(), error);
            }
        }
    }
    let asked = by_partition
        .into_iter()
        .map(|(partition, groups)| delete(&broker, partition, groups));
    outcomes.extend(join_all(asked).await.into_iter().flatten());
    let outcome = |group: &str| outcomes.get(group).copied().unwrap_or(ErrorCode::UnknownServerError);
    for (group, attempt) in attempts {
        attempt.end([outcome(group)]);
    }
    changes.recorded().await;
    let results = named.iter().map(|group| {
        DeletableGroupResult::default()
            .with_error_code(outcome(&group.0).code())
            .with_group_id(group.clone())
    });
    let response = DeleteGroupsResponse::default().with_results(results.collect());
    respond(&header, &response)
}

/// Deletes the groups of one shard.
async fn delete(broker: &BrokerContext, partition: PartitionIndex, groups: Vec<String>) -> HashMap<String, ErrorCode> {
    let first = ask_shard(broker, partition, groups).await;
    let mut results: HashMap<String, ErrorCode> = first.results.into_iter().collect();
    let settled = join_all(first.with_state.iter().map(|group| broker.share_groups.settle(group))).await;
    let mut emptied = Vec::new();
    for (group, settled) in first.with_state.into_iter().zip(settled) {
        match settled {
            Ok(()) => emptied.push(group),
            Err(error) => results.extend([(group, error)]),
        }
    }
    if !emptied.is_empty() {
        results.extend(ask_shard(broker, partition, emptied).await.results);
    }
    results
}

async fn ask_shard(
    broker: &BrokerContext,
    partition: PartitionIndex,
    groups: Vec<String>,
) -> coordinator::DeleteGroupsResponse {
    let request = GroupRequest::DeleteGroups(groups.clone());
    let error = match broker.groups.ask_partition(partition, request).await {
        Ok(GroupResponse::DeleteGroups(answer)) => return answer,
        Ok(_) => ErrorCode::UnknownServerError,
        Err(error) => error,
    };
    coordinator::DeleteGroupsResponse {
        results: groups.into_iter().map(|group| (group, error)).collect(),
        with_state: Vec::new(),
    }
}
