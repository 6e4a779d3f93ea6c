//! The table of the active controller's request types, each with its kind of sender and the function that handles it.

use types::ErrorCode;

use super::adopt_cluster::adopt_cluster;
use super::balance::{balance, balancer_step, report_load};
use super::events::{audit_written, report_audit, report_events};
use super::mirrors::{change_mirror, renew_mirror_epochs};
use super::partitions::elect_leaders::elect_uncleanly;
use super::partitions::store_deletions::store_deletions;
use super::partitions::tier_mark::new_generation;
use super::policies::{alter_policy, report_sizes, set_policy_fullness};
use super::restore::restore;
use super::schema_ids::store_schema_id;
use super::security::{
    alter_scram_credentials, alter_user_groups, create_acls, create_token, delete_acls, disconnect_user, expire_token,
    remove_expired_tokens, renew_token,
};
use super::topics::default_replicas::grow_topics;
use super::topics::erase::{change_erasures, erase};
use super::topics::kept_topics::{expire_kept_topics, preview_deletion, purge_topic};
use super::topics::store_outcome::store_outcome;
use super::topics::undelete_topic::undelete_topic;
use super::{
    ApiError, ControlContext, Decision, allocate_producer_ids, alter_client_quotas, alter_configs, alter_partition,
    alter_partition_reassignments, begin_replacement, bootstrap, broker_reachability, change_bucket,
    controlled_shutdown, create_partitions, create_topics, delete_topics, directories_offline, elect_last_known,
    elect_leaders, fence_broker, mark_history, rebalance_leaders, register_broker, replicas_damaged, replicas_full,
    rescue_topic, unfence_broker, unregister_broker, update_features,
};
use crate::image::MetadataImage;
use crate::proto::ControlRequest;
use crate::proto::control_request::Request;
use crate::proto::control_response::Response;

/// The sender of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Sender {
    /// A client, through any broker. The response waits up to 1 s until all brokers have applied the change (the
    /// guarantee named META).
    Client,
    /// A broker, over the network.
    Broker,
    /// The active controller itself, for example when a broker's session ends. Such a request is refused if it arrives
    /// over the network.
    Controller,
}

macro_rules! requests {
    (($image:ident, $request:ident, $context:ident) $($kind:ident from $sender:ident: $decision:expr,)+) => {
        /// The kind of sender that may send this request.
        #[must_use]
        pub fn sender(request: &Request) -> Sender {
            match request {
                $(Request::$kind(_) => Sender::$sender,)+
            }
        }

        /// The request's name in the audit trail.
        pub(super) fn request_name(request: &Request) -> &'static str {
            match request {
                $(Request::$kind(_) => stringify!($kind),)+
            }
        }

        /// The name and the sender of each request.
        #[cfg(test)]
        pub(super) const REQUESTS: &[(&str, Sender)] = &[$((stringify!($kind), Sender::$sender)),+];

        fn decide(
            $image: &MetadataImage,
            request: &Request,
            $context: &mut ControlContext<'_>,
        ) -> Result<Decision<Response>, ApiError> {
            Ok(match request {
                $(Request::$kind($request) => $decision.map(Response::$kind),)+
            })
        }
    };
}

requests! {
    (image, request, context)
    CreateTopics from Client: create_topics(image, request, context),
    DeleteTopics from Client: delete_topics(image, request, context),
    CreatePartitions from Client: create_partitions(image, request, context),
    AlterConfigs from Client: alter_configs(image, request, context),
    ElectLeaders from Client: elect_leaders(image, request, context),
    AlterPartitionReassignments from Client: alter_partition_reassignments(image, request, context),
    UnregisterBroker from Client: unregister_broker(image, request, context)?,
    AlterClientQuotas from Client: alter_client_quotas(image, request),
    AlterPolicy from Client: alter_policy(image, request)?,
    UpdateFeatures from Client: update_features(image, request, context.defaults)?,
    AlterUserGroups from Client: alter_user_groups(image, request)?,
    CreateAcls from Client: create_acls(image, request)?,
    DeleteAcls from Client: delete_acls(image, request)?,
    AlterScramCredentials from Client: alter_scram_credentials(image, request)?,
    CreateToken from Client: create_token(image, request, context.now)?,
    RenewToken from Client: renew_token(image, request, context.now)?,
    ExpireToken from Client: expire_token(image, request, context.now)?,
    DisconnectUser from Client: disconnect_user(image, request, context.now)?,
    RescueTopic from Client: rescue_topic(image, request, context)?,
    SetTopicAside from Client: begin_replacement(image, request)?,
    PurgeTopic from Client: purge_topic(image, request)?,
    Erase from Client: erase(image, request, context.now)?,
    ChangeErasures from Client: change_erasures(image, request, context.now)?,
    UndeleteTopic from Client: undelete_topic(image, request, context)?,
    ChangeMirror from Client: change_mirror(image, request, context)?,
    Balance from Client: balance(image, request, context.defaults)?,
    PreviewDeletion from Broker: preview_deletion(image, request, context),
    StoreOutcome from Broker: store_outcome(image, request)?,
    ReportLoad from Broker: report_load(image, request)?,
    ReportSizes from Broker: report_sizes(image, request)?,
    ReportEvents from Broker: report_events(image, request),
    ReportAudit from Broker: report_audit(image, request, context.now),
    AuditWritten from Broker: audit_written(image, request, context.now),
    AlterPartition from Broker: alter_partition(image, request, context)?,
    StoreDeletions from Broker: store_deletions(image, request, context)?,
    AllocateProducerIds from Broker: allocate_producer_ids(image, request)?,
    StoreSchemaId from Broker: store_schema_id(image, request.id),
    RenewMirrorEpochs from Broker: renew_mirror_epochs(image, request)?,
    ChangeBucket from Broker: change_bucket(image, request, context)?,
    Bootstrap from Controller: bootstrap(image, request, context)?,
    AdoptCluster from Controller: adopt_cluster(image, request, context.defaults),
    Restore from Controller: restore(image, request, context)?,
    MarkHistory from Controller: mark_history(image, request, context),
    RegisterBroker from Controller: register_broker(image, request, context)?,
    ControlledShutdown from Controller: controlled_shutdown(image, request, context)?,
    DirectoriesOffline from Controller: directories_offline(image, request, context)?,
    ReplicasFull from Controller: replicas_full(image, request, context)?,
    ReplicasDamaged from Controller: replicas_damaged(image, request, context)?,
    FenceBroker from Controller: fence_broker(image, request, context)?,
    UnfenceBroker from Controller: unfence_broker(image, request, context)?,
    BrokerReachability from Controller: broker_reachability(image, request, context)?,
    ElectLastKnown from Controller: elect_last_known(image, request, context),
    RebalanceLeaders from Controller: rebalance_leaders(image, request, context),
    BalancerStep from Controller: balancer_step(image, request, context),
    ExpireKeptTopics from Controller: expire_kept_topics(image, request),
    ElectUncleanly from Controller: elect_uncleanly(image, request, context),
    NewGeneration from Controller: new_generation(image, request, context),
    SetPolicyFullness from Controller: set_policy_fullness(image, request),
    GrowTopics from Controller: grow_topics(image, request, context),
    RemoveExpiredTokens from Controller: remove_expired_tokens(image, request, context.now),
}

/// Decides one request of any kind.
///
/// # Errors
/// The request type is unknown, or its decision refuses the request as a whole.
pub fn decide_one(
    image: &MetadataImage,
    request: &ControlRequest,
    context: &mut ControlContext<'_>,
) -> Result<Decision<Response>, ApiError> {
    match &request.request {
        Some(request) => decide(image, request, context),
        None => Err(ApiError::new(
            ErrorCode::UnsupportedVersion,
            "the controller doesn't support this request type",
        )),
    }
}
