//! Describes the changes of leaders and ISRs that one controller request causes, for the active controller's log
//! messages.
//!
//! A failed broker changes thousands of partitions at once. So a report has the number of changed partitions, but lists
//! only the first few.

use std::collections::{BTreeMap, BTreeSet};

use types::{BrokerId, TopicIdPartition};

use crate::image::{LeaderRecovery, MetadataImage, PartitionRegistration};
use crate::proto::MetadataRecord;
use crate::proto::control_request::Request;
use crate::proto::metadata_record::Record;
use crate::record::partition_from;

/// The limit for the number of partitions that a report lists by name.
const NAMED: usize = 5;
/// The maximum number of partitions that a report of unclean elections lists by name. The limit is high, because each
/// of these partitions may have lost records.
const NAMED_UNCLEAN: usize = 1_000;

/// The kind of a partition's change. If several kinds apply, the one listed first here is reported.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ChangeKind {
    /// The new leader may lack acknowledged records.
    UncleanElection,
    /// No replica can lead.
    LeaderLost,
    /// A different replica has become the leader.
    LeaderElected,
    /// A replica has left the ISR.
    IsrShrank,
    /// A replica has joined the ISR.
    IsrExpanded,
}

/// The partitions that one request has changed in the same way.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChangeReport {
    /// The kind of the changes.
    pub kind: ChangeKind,
    /// The event that caused the request.
    pub reason: String,
    /// The number of changed partitions, including those that `first` doesn't list.
    pub partitions: usize,
    /// Descriptions of the first few changed partitions, such as their old and new leader and ISR.
    pub first: Vec<String>,
}

/// Builds one report for each kind of change. `before` and `after` are the metadata before and after `records`.
pub(in crate::control) fn report_changes(
    request: &Request,
    records: &[MetadataRecord],
    before: &MetadataImage,
    after: &MetadataImage,
) -> Vec<ChangeReport> {
    let changed: BTreeSet<TopicIdPartition> = records.iter().filter_map(changed_partition).collect();
    let mut reports = BTreeMap::new();
    for id in changed {
        let (Some(old), Some(new), Some(topic)) = (
            before.partition(id),
            after.partition(id),
            after.topic_by_id(id.topic_id),
        ) else {
            continue;
        };
        let Some(mut kind) = kind_of(old, new) else { continue };
        // An undeleted or rescued partition gets its first leader, with the logs that its plan has named (UNDO-2, RESCUE-1).
        if matches!(request, Request::ElectLastKnown(_)) && old.partition_epoch.0 == 0 {
            kind = ChangeKind::LeaderElected;
        }
        let report = reports.entry(kind).or_insert_with(|| ChangeReport {
            kind,
            reason: reason(request, kind),
            partitions: 0,
            first: Vec::new(),
        });
        report.partitions += 1;
        let is_unclean = kind == ChangeKind::UncleanElection;
        if report.first.len() < if is_unclean { NAMED_UNCLEAN } else { NAMED } {
            let change = format!("{}-{}: {}", topic.name, id.partition, describe(old, new));
            report.first.push(change);
        }
    }
    reports.into_values().collect()
}

fn changed_partition(record: &MetadataRecord) -> Option<TopicIdPartition> {
    let Some(Record::PartitionChange(change)) = &record.record else {
        return None;
    };
    partition_from(&change.topic_id, change.index).ok()
}

fn kind_of(old: &PartitionRegistration, new: &PartitionRegistration) -> Option<ChangeKind> {
    let has_lost_member = |from: &[BrokerId], to: &[BrokerId]| from.iter().any(|replica| !to.contains(replica));
    // The partition may still be recovering from an earlier unclean election. In that case, only a leader from outside
    // the ISR and ELR indicates a new unclean election.
    let was_ineligible = |leader: BrokerId| !old.relies_on(leader);
    let is_recovering = |partition: &PartitionRegistration| partition.recovery == LeaderRecovery::Recovering;
    if is_recovering(new) && (!is_recovering(old) || new.leader.is_some_and(was_ineligible)) {
        Some(ChangeKind::UncleanElection)
    } else if old.leader != new.leader {
        Some(new.leader.map_or(ChangeKind::LeaderLost, |_| ChangeKind::LeaderElected))
    } else if has_lost_member(&old.isr, &new.isr) {
        Some(ChangeKind::IsrShrank)
    } else {
        has_lost_member(&new.isr, &old.isr).then_some(ChangeKind::IsrExpanded)
    }
}

/// Describes a partition's change, for example `leader 1 -> 2, ISR [1,2,3] -> [2,3]`.
fn describe(old: &PartitionRegistration, new: &PartitionRegistration) -> String {
    let leader = |partition: &PartitionRegistration| partition.leader.map_or("none".to_owned(), |id| id.to_string());
    let isr = |partition: &PartitionRegistration| {
        let ids: Vec<String> = partition.isr.iter().map(ToString::to_string).collect();
        format!("[{}]", ids.join(","))
    };
    let change = |old: String, new: String| if old == new { old } else { format!("{old} -> {new}") };
    format!(
        "leader {}, ISR {}",
        change(leader(old), leader(new)),
        change(isr(old), isr(new))
    )
}

fn reason(request: &Request, kind: ChangeKind) -> String {
    let of_broker = |id: i32, event: &str| format!("broker {id} {event}");
    match request {
        Request::FenceBroker(request) => of_broker(request.broker_id, "was fenced"),
        Request::UnfenceBroker(request) => of_broker(request.broker_id, "was unfenced"),
        Request::RegisterBroker(request) => of_broker(request.broker_id, "has registered after a restart"),
        Request::UnregisterBroker(request) => of_broker(request.broker_id, "was unregistered"),
        Request::ControlledShutdown(request) => of_broker(request.broker_id, "is shutting down"),
        Request::DirectoriesOffline(request) => of_broker(request.broker_id, "has an offline log directory"),
        Request::ReplicasDamaged(request) => of_broker(request.broker_id, "has a damaged or missing log"),
        Request::ReplicasFull(request) => of_broker(
            request.broker_id,
            "has reported that a disk is full or stalled, or takes writes again",
        ),
        Request::BrokerReachability(request) if request.unreachable => of_broker(request.broker_id, "is unreachable"),
        Request::BrokerReachability(request) => of_broker(request.broker_id, "is reachable again"),
        Request::AlterPartition(request) => match kind {
            ChangeKind::IsrExpanded => format!("a follower has caught up with broker {}", request.broker_id),
            ChangeKind::IsrShrank => format!(
                "a follower of broker {} lags, has a full or stalled disk, or was reassigned",
                request.broker_id
            ),
            ChangeKind::UncleanElection | ChangeKind::LeaderLost | ChangeKind::LeaderElected => {
                of_broker(request.broker_id, "has changed the ISR, and no longer leads")
            }
        },
        Request::ElectLeaders(_) => "a client has requested an election".to_owned(),
        Request::ElectLastKnown(_) => "the replicas have reported their logs".to_owned(),
        Request::ElectUncleanly(_) => "unclean.leader.election.enable is true".to_owned(),
        Request::RebalanceLeaders(_) => "the preferred leader is in sync".to_owned(),
        Request::AlterPartitionReassignments(_) => "a client has changed a reassignment".to_owned(),
        Request::AlterConfigs(_) => "a client has changed a configuration".to_owned(),
        Request::ChangeMirror(_) | Request::RenewMirrorEpochs(_) => "a mirror has changed the partition".to_owned(),
        Request::Balance(_) => "a client has changed a broker's mode, or cancelled moves".to_owned(),
        Request::BalancerStep(_) => "the balancer has changed the replicas".to_owned(),
        Request::GrowTopics(_) => "the topic gets its default number of replicas".to_owned(),
        Request::StoreDeletions(_) => "a client has deleted records".to_owned(),
        // These requests change no existing partition.
        Request::CreateTopics(_)
        | Request::AdoptCluster(_)
        | Request::NewGeneration(_)
        | Request::DeleteTopics(_)
        | Request::CreatePartitions(_)
        | Request::AlterClientQuotas(_)
        | Request::AlterPolicy(_)
        | Request::SetPolicyFullness(_)
        | Request::ReportSizes(_)
        | Request::UpdateFeatures(_)
        | Request::AlterUserGroups(_)
        | Request::CreateAcls(_)
        | Request::DeleteAcls(_)
        | Request::AlterScramCredentials(_)
        | Request::CreateToken(_)
        | Request::RenewToken(_)
        | Request::ExpireToken(_)
        | Request::DisconnectUser(_)
        | Request::RemoveExpiredTokens(_)
        | Request::AllocateProducerIds(_)
        | Request::StoreSchemaId(_)
        | Request::MarkHistory(_)
        | Request::RescueTopic(_)
        | Request::PreviewDeletion(_)
        | Request::PurgeTopic(_)
        | Request::Erase(_)
        | Request::ChangeErasures(_)
        | Request::StoreOutcome(_)
        | Request::UndeleteTopic(_)
        | Request::ExpireKeptTopics(_)
        | Request::SetTopicAside(_)
        | Request::ChangeBucket(_)
        | Request::ReportLoad(_)
        | Request::ReportEvents(_)
        | Request::ReportAudit(_)
        | Request::AuditWritten(_)
        | Request::Restore(_)
        | Request::Bootstrap(_) => "the metadata has changed".to_owned(),
    }
}
