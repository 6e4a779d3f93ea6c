//! The list of all supported APIs. The ApiVersions response is built from this table, so every advertised API has a
//! handler.
//!
//! TABLE-1: the table is sorted by API key and has no duplicates. The crate `wire` supports every key in the table.

use std::sync::Arc;

use access::{Operation, Resource, ResourceType, Rule};
use futures::FutureExt as _;
use futures::future::ready;
use wire::messages::ApiKey;
use wire::{DecodeError, ServedApi, api_versions_fallback, served_api};

use super::access::{RequestAccess, denied};
use super::controller_call::ApiError;
use super::exchange::{ApiFault, Handled, Handling};
use super::{
    configs, groups, node, records, reservation, security, share, share_groups, streams, topics, transactions,
};
use crate::context::{ApiRequest, BrokerContext, NodeContext};

pub(super) type Handler<Context> = fn(Arc<Context>, ApiRequest) -> Handling;

/// The roles that serve an API, with their handlers.
#[derive(Debug, Clone, Copy)]
enum Handlers {
    Broker(Handler<BrokerContext>),
    Both(Handler<NodeContext>),
    Each(Handler<BrokerContext>, Handler<NodeContext>),
}

/// A function that builds an API's error response for a client that lacks the permission.
type Refuse = fn(&ApiRequest, &ApiError) -> Handled;

/// One API with its handler, and the permissions that its clients need.
#[derive(Debug, Clone, Copy)]
pub(super) struct ApiRow {
    /// The API key in Kafka's protocol.
    pub(super) key: ApiKey,
    /// Kafka's name of the API, for metrics and logs.
    pub(super) name: &'static str,
    handlers: Handlers,
    access: Access,
}

/// The access rule of an API.
#[derive(Debug, Clone, Copy)]
enum Access {
    /// Every client may send the request.
    Everyone,
    /// The client needs a permission on the cluster. [`dispatch`] checks it.
    Cluster { rule: Rule, refuse: Refuse },
    /// One rule for each type of resource that the request names. The handler checks them with `RequestAccess`.
    Named(&'static [Rule]),
}

macro_rules! access {
    ($family:ident::$module:ident everyone) => {
        Access::Everyone
    };
    ($family:ident::$module:ident cluster $operation:ident) => {
        Access::Cluster {
            rule: Rule {
                operation: Operation::$operation,
                resource_type: ResourceType::Cluster,
                or_on_cluster: None,
            },
            refuse: $family::$module::refuse,
        }
    };
    ($family:ident::$module:ident $($operation:ident on $resource:ident $(or $instead:ident on Cluster)?),+) => {
        Access::Named(&[$(Rule {
            operation: Operation::$operation,
            resource_type: ResourceType::$resource,
            or_on_cluster: access!(instead $($instead)?),
        }),+])
    };
    (instead) => {
        None
    };
    (instead $operation:ident) => {
        Some(Operation::$operation)
    };
}

macro_rules! handlers {
    ($family:ident::$module:ident) => {
        Handlers::Broker(|context, request| Box::pin($family::$module::handle(context, request)))
    };
    ($family:ident::$module:ident both) => {
        Handlers::Both(|context, request| Box::pin($family::$module::handle(context, request)))
    };
    ($family:ident::$module:ident $of_controller:ident) => {
        Handlers::Each(
            |context, request| Box::pin($family::$module::handle(context, request)),
            |context, request| Box::pin($family::$of_controller::handle(context, request)),
        )
    };
}

macro_rules! rows {
    ($($key:ident => $family:ident::$module:ident ($($access:tt)+) $([$controller:tt])?,)+) => {
        &[$(ApiRow {
            key: ApiKey::$key,
            name: stringify!($key),
            handlers: handlers!($family::$module $($controller)?),
            access: access!($family::$module $($access)+),
        }),+]
    };
}

/// Controllers serve the rows with brackets (KIP-919): `[both]` with the broker's handler, `[module]` with their own.
static TABLE: &[ApiRow] = rows! {
    Produce => records::produce (Write on Topic, Write on TransactionalId),
    Fetch => records::fetch (Read on Topic, ClusterAction on Cluster),
    ListOffsets => records::list_offsets (Describe on Topic),
    Metadata => topics::metadata (Describe on Topic, Create on Topic or Create on Cluster),
    OffsetCommit => groups::offset_commit (Read on Group, Read on Topic),
    OffsetFetch => groups::offset_fetch (Describe on Group, Describe on Topic),
    FindCoordinator => groups::find_coordinator
        (Describe on Group, Describe on TransactionalId, ClusterAction on Cluster),
    JoinGroup => groups::join_group (Read on Group),
    Heartbeat => groups::heartbeat (Read on Group),
    LeaveGroup => groups::leave_group (Read on Group),
    SyncGroup => groups::sync_group (Read on Group),
    DescribeGroups => groups::describe_groups (Describe on Group),
    ListGroups => groups::list_groups (Describe on Group or Describe on Cluster),
    SaslHandshake => security::sasl_handshake (everyone) [both],
    ApiVersions => node::api_versions (everyone) [both],
    CreateTopics => topics::create_topics (Create on Topic or Create on Cluster, DescribeConfigs on Topic),
    DeleteTopics => topics::delete_topics (Delete on Cluster, Delete on Topic, Describe on Topic),
    DeleteRecords => records::delete_records (Delete on Topic),
    InitProducerId => transactions::init_producer_id
        (Write on TransactionalId, Write on Topic or IdempotentWrite on Cluster),
    OffsetForLeaderEpoch => records::offset_for_leader_epoch (Describe on Topic or ClusterAction on Cluster),
    AddPartitionsToTxn => transactions::add_partitions_to_txn
        (Write on TransactionalId, Write on Topic, ClusterAction on Cluster),
    AddOffsetsToTxn => transactions::add_offsets_to_txn (Write on TransactionalId, Read on Group),
    EndTxn => transactions::end_txn (Write on TransactionalId),
    WriteTxnMarkers => transactions::write_txn_markers (Alter on Cluster or ClusterAction on Cluster),
    TxnOffsetCommit => groups::txn_offset_commit (Write on TransactionalId, Read on Group, Read on Topic),
    DescribeAcls => security::describe_acls (cluster Describe) [both],
    CreateAcls => security::create_acls (cluster Alter) [both],
    DeleteAcls => security::delete_acls (cluster Alter) [both],
    DescribeConfigs => configs::describe_configs
        (DescribeConfigs on Topic, DescribeConfigs on Group, DescribeConfigs on Cluster) [both],
    AlterConfigs => configs::alter_configs
        (AlterConfigs on Topic, AlterConfigs on Group, AlterConfigs on Cluster) [both],
    AlterReplicaLogDirs => node::alter_replica_log_dirs (cluster Alter),
    DescribeLogDirs => node::describe_log_dirs (cluster Describe),
    SaslAuthenticate => security::sasl_authenticate (everyone) [both],
    CreatePartitions => topics::create_partitions (Alter on Topic),
    CreateDelegationToken => security::create_delegation_token (CreateTokens on User),
    RenewDelegationToken => security::renew_delegation_token (everyone),
    ExpireDelegationToken => security::expire_delegation_token (everyone),
    DescribeDelegationToken => security::describe_delegation_token
        (Describe on DelegationToken, DescribeTokens on User),
    DeleteGroups => groups::delete_groups (Delete on Group),
    ElectLeaders => topics::elect_leaders (cluster Alter),
    IncrementalAlterConfigs => configs::incremental_alter_configs
        (AlterConfigs on Topic, AlterConfigs on Group, AlterConfigs on Cluster, ClusterAction on Cluster) [both],
    AlterPartitionReassignments => topics::alter_partition_reassignments (cluster Alter) [both],
    ListPartitionReassignments => topics::list_partition_reassignments (cluster Describe) [both],
    OffsetDelete => groups::offset_delete (Delete on Group, Read on Topic),
    DescribeClientQuotas => configs::describe_client_quotas (cluster DescribeConfigs),
    AlterClientQuotas => configs::alter_client_quotas (cluster AlterConfigs),
    DescribeUserScramCredentials => security::describe_user_scram_credentials (cluster Describe),
    AlterUserScramCredentials => security::alter_user_scram_credentials (cluster Alter),
    DescribeQuorum => node::describe_quorum (cluster Describe) [both],
    UpdateFeatures => node::update_features (cluster Alter) [both],
    DescribeCluster => node::describe_cluster
        (Describe on Cluster, Alter on Cluster, ClusterAction on Cluster, Describe on Topic, DescribeConfigs on Topic,
         Describe on Group, DescribeConfigs on Group, DescribeConfigs on Cluster, Delete on Cluster, Delete on Topic,
         Write on Topic, AlterConfigs on Topic)
        [describe_controllers],
    DescribeProducers => records::describe_producers (Read on Topic),
    UnregisterBroker => node::unregister_broker (cluster Alter) [both],
    DescribeTransactions => transactions::describe_transactions (Describe on TransactionalId, Describe on Topic),
    ListTransactions => transactions::list_transactions (Describe on TransactionalId),
    ConsumerGroupHeartbeat => groups::consumer_group_heartbeat (Read on Group, Describe on Topic),
    ConsumerGroupDescribe => groups::consumer_group_describe (Describe on Group, Describe on Topic),
    GetTelemetrySubscriptions => node::get_telemetry_subscriptions (everyone),
    PushTelemetry => node::push_telemetry (everyone),
    ListConfigResources => configs::list_config_resources (cluster DescribeConfigs),
    DescribeTopicPartitions => topics::describe_topic_partitions (Describe on Topic),
    ShareGroupHeartbeat => share_groups::share_group_heartbeat (Read on Group, Describe on Topic),
    ShareGroupDescribe => share_groups::share_group_describe (Describe on Group, Describe on Topic),
    ShareFetch => share::share_fetch (Read on Group, Read on Topic),
    ShareAcknowledge => share::share_acknowledge (Read on Group, Read on Topic),
    AddRaftVoter => node::add_raft_voter (cluster Alter) [both],
    RemoveRaftVoter => node::remove_raft_voter (cluster Alter) [both],
    StreamsGroupHeartbeat => streams::streams_group_heartbeat (Read on Group, Describe on Topic, Create on Topic or Create on Cluster),
    StreamsGroupDescribe => streams::streams_group_describe (Describe on Group, Describe on Topic),
    DescribeShareGroupOffsets => share_groups::describe_share_group_offsets (Describe on Group, Describe on Topic),
    AlterShareGroupOffsets => share_groups::alter_share_group_offsets (Read on Group, Read on Topic),
    DeleteShareGroupOffsets => share_groups::delete_share_group_offsets (Delete on Group, Read on Topic),
    StreamsGroupTopologyDescriptionUpdate => streams::streams_group_topology_description_update (Read on Group),
    UnregisterController => node::unregister_controller (cluster Alter) [both],
};

impl ApiRow {
    /// Returns the error response if this API needs a permission on the cluster and the client lacks that permission.
    fn refusal(&self, node: &NodeContext, request: &ApiRequest) -> Option<Handled> {
        let Access::Cluster { rule, refuse } = self.access else {
            return None;
        };
        let access = RequestAccess::new(node, &request.client, request.header.api_key);
        access.check(rule.operation, Resource::CLUSTER).err()?;
        Some(refuse(request, &denied(ResourceType::Cluster)))
    }
}

fn row(api_key: i16) -> Option<&'static ApiRow> {
    let at = TABLE.binary_search_by_key(&api_key, |row| row.key as i16).ok()?;
    TABLE.get(at)
}

/// The APIs for ApiVersions, with the versions that `wire` decodes, ascending by key.
pub(super) fn served() -> impl Iterator<Item = ServedApi> {
    TABLE.iter().filter_map(|row| served_api(row.key as i16))
}

pub(super) fn is_served_by_controllers(api_key: i16) -> bool {
    row(api_key).is_some_and(|row| !matches!(row.handlers, Handlers::Broker(_)))
}

/// The access rules of an API.
pub(super) fn rules(api_key: i16) -> &'static [Rule] {
    match row(api_key).map(|row| &row.access) {
        Some(Access::Named(rules)) => rules,
        Some(Access::Cluster { rule, .. }) => std::slice::from_ref(rule),
        Some(Access::Everyone) | None => &[],
    }
}

/// The name of an API for metrics and logs.
pub(crate) fn api_name(api_key: i16) -> &'static str {
    row(api_key).map_or("Unknown", |row| row.name)
}

/// Passes a request to its handler. Work that must happen in request order, such as an append, is done during the first
/// poll of the returned future.
pub(crate) fn dispatch(broker: &Arc<BrokerContext>, request: ApiRequest) -> Handling {
    match broker.tier.as_ref().filter(|tier| tier.config.copy).cloned() {
        None => start(broker, request),
        Some(tier) if tier.is_closed() => Box::pin(ready(Err(ApiFault::Closed))),
        Some(tier) => {
            let unless_closed = move |handled: Handled| {
                if tier.is_closed() {
                    Err(ApiFault::Closed)
                } else {
                    handled
                }
            };
            Box::pin(start(broker, request).map(unless_closed))
        }
    }
}

fn start(broker: &Arc<BrokerContext>, request: ApiRequest) -> Handling {
    match admit(request.header.api_key, request.header.api_version) {
        Ok(row) => match row.handlers {
            Handlers::Broker(handler) | Handlers::Each(handler, _) => run(broker, row, handler, broker, request),
            Handlers::Both(handler) => run(broker, row, handler, &broker.node, request),
        },
        Err(error) => not_served(&request, error),
    }
}

/// Like [`dispatch`], for a request to a controller's listener.
pub(crate) fn dispatch_on_controller(node: &Arc<NodeContext>, request: ApiRequest) -> Handling {
    let api_key = request.header.api_key;
    match admit(api_key, request.header.api_version) {
        Ok(row) => match row.handlers {
            Handlers::Both(handler) | Handlers::Each(_, handler) => run(node, row, handler, node, request),
            Handlers::Broker(_) => not_served(&request, DecodeError::UnknownApi { api_key }),
        },
        Err(error) => not_served(&request, error),
    }
}

/// Runs the handler of an admitted request, unless the request can never fit into the node's memory, or the client lacks
/// the row's permission on the cluster.
fn run<Context: Send + Sync + 'static>(
    node: &NodeContext,
    row: &ApiRow,
    handler: Handler<Context>,
    context: &Arc<Context>,
    request: ApiRequest,
) -> Handling {
    let budgets = &node.shared.budgets;
    let refused = match reservation::weigh(budgets, row.key, &request) {
        Ok(weight) => match row.refusal(node, &request) {
            None => return reservation::start(budgets, row.key, weight, handler, Arc::clone(context), request),
            Some(refused) => refused,
        },
        Err(fault) => Err(fault),
    };
    Box::pin(ready(refused))
}

fn not_served(request: &ApiRequest, error: DecodeError) -> Handling {
    if request.header.api_key == ApiKey::ApiVersions as i16 {
        return Box::pin(ready(Ok(Some(api_versions_fallback(request.header.correlation_id)))));
    }
    Box::pin(ready(Err(ApiFault::Decode(error))))
}

fn admit(api_key: i16, version: i16) -> Result<&'static ApiRow, DecodeError> {
    let row = row(api_key).ok_or(DecodeError::UnknownApi { api_key })?;
    if served_api(api_key).is_some_and(|api| api.serves(version)) {
        Ok(row)
    } else {
        Err(DecodeError::UnsupportedVersion { api_key, version })
    }
}

#[cfg(test)]
#[path = "access_tests.rs"]
mod access_tests;

#[cfg(test)]
#[path = "audit_tests.rs"]
mod audit_tests;

#[cfg(test)]
#[path = "reservation_tests.rs"]
mod reservation_tests;

#[cfg(test)]
#[path = "controller_tests.rs"]
mod controller_tests;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_are_sorted_and_known_to_the_codec() {
        assert!(TABLE.is_sorted_by(|left, right| (left.key as i16) < (right.key as i16)));
        assert_eq!(served().count(), TABLE.len());
    }

    #[test]
    fn the_manual_lists_each_api_with_its_versions() {
        let page = std::fs::read_to_string("../../../docs/reference/compatibility.md").unwrap();
        let (_, section) = page.split_once("## APIs").unwrap();
        let listed: Vec<_> = section.lines().filter(|line| line.starts_with('|')).skip(2).collect();
        let expected: Vec<_> = served()
            .map(|ServedApi { key, min, max }| format!("| {key} | {} | {min} | {max} |", api_name(key)))
            .collect();
        assert_eq!(listed, expected);
    }

    #[test]
    fn what_is_not_served_is_told_apart() {
        assert!(admit(ApiKey::Produce as i16, 3).is_ok());
        assert_eq!(
            admit(ApiKey::Produce as i16, 2).unwrap_err(),
            DecodeError::UnsupportedVersion { api_key: 0, version: 2 }
        );
        assert_eq!(admit(4, 0).unwrap_err(), DecodeError::UnknownApi { api_key: 4 });
        assert_eq!(api_name(1), "Fetch");
        assert_eq!(api_name(999), "Unknown");
    }
}
