//! Elects a leader for a partition whose ISR and ELR have no active replica, by comparing the logs (`log_comparison`).
//!
//! - With a witness, the reports of a majority of the replicas are enough. The other logs guard against a witness whose volume
//!   is an old snapshot.
//! - Without one, no eligible replica may be left, and *every* member of the last known ELR must have reported. An absent member
//!   could be the only replica with some acknowledged records. The last known ELR then holds all replicas (META-12).
//! - A missing disk isn't an empty one. It may have the only copy of the last committed records, so without a witness the
//!   partition waits for it, or for an unclean election. An earlier disk that returns in its place doesn't end the wait.

use std::collections::BTreeMap;

use types::{BrokerEpoch, BrokerId, TopicIdPartition};

use super::eligibility::can_be_elected;
use super::log_comparison::{Choice, compare, is_missing};
use super::release_5_order;
use crate::control::partitions::partition_change::{Election, Liveness, PartitionChangeBuilder};
use crate::control::{ControlContext, Decision};
use crate::image::{MIN_INSYNC_REPLICAS, MetadataImage, PartitionRegistration};
use crate::proto::{ElectLastKnownRequest, ElectLastKnownResponse, FormerLog, LogEndReport, MetadataRecord};

/// Whether the partition can only get a leader by comparing the logs of its last known ELR, or by an unclean election.
#[must_use]
pub fn is_waiting_for_reports(partition: &PartitionRegistration) -> bool {
    partition.leader.is_none()
        && partition.isr.is_empty()
        && partition.elr.is_empty()
        && !partition.last_known_elr.is_empty()
}

/// Whether the reports of these replicas may be enough for an election.
#[must_use]
pub fn has_enough_reports(partition: &PartitionRegistration, has_reported: &dyn Fn(BrokerId) -> bool) -> bool {
    has_all_reports(partition, has_reported) || has_majority_with_witness(partition, has_reported)
}

fn has_all_reports(partition: &PartitionRegistration, has_reported: &dyn Fn(BrokerId) -> bool) -> bool {
    is_waiting_for_reports(partition) && partition.last_known_elr.iter().all(|id| has_reported(*id))
}

fn has_majority_with_witness(partition: &PartitionRegistration, has_reported: &dyn Fn(BrokerId) -> bool) -> bool {
    let settled = || partition.replicas.iter().filter(|id| !partition.adding.contains(id));
    let is_witness = |id: &BrokerId| partition.former_log(*id) == Some(FormerLog::Synced) && has_reported(*id);
    partition.leader.is_none()
        && partition.replicas.iter().any(is_witness)
        && 2 * settled().filter(|id| has_reported(**id)).count() > settled().count()
}

/// Elects the replica with the best log. A partition is skipped until it has enough reports.
pub fn elect_last_known(
    image: &MetadataImage,
    request: &ElectLastKnownRequest,
    context: &ControlContext<'_>,
) -> Decision<ElectLastKnownResponse> {
    let mut records = Vec::new();
    let mut elected = BTreeMap::new();
    for item in &request.partitions {
        let id = item
            .partition
            .as_ref()
            .and_then(|id| TopicIdPartition::try_from(id).ok());
        let Some(id) = id.filter(|id| !elected.contains_key(id)) else {
            continue;
        };
        let record = choose(image, id, &item.reports).and_then(|choice| {
            let builder = PartitionChangeBuilder::new(Liveness::of(image), id, context.defaults)?;
            // After an undelete, only an unclean election makes the leader end the open transactions.
            let is_proven = choice.is_proven && !builder.partition().is_returning();
            elect_chosen(builder, Choice { is_proven, ..choice })
        });
        if let Some(record) = record {
            records.push(record);
            elected.insert(id, id.into());
        }
    }
    Decision {
        records,
        response: ElectLastKnownResponse {
            elected: elected.into_values().collect(),
        },
    }
}

/// The change that elects the winner of a comparison, and makes it repeat a deletion that it has missed.
pub(super) fn elect_chosen(builder: PartitionChangeBuilder<'_>, choice: Choice) -> Option<MetadataRecord> {
    let stored = builder.partition().deleted.map_or(0, |deleted| deleted.below);
    let missed = Some(choice.deleted_below).filter(|below| *below > stored);
    let builder = builder.deleted_below(missed.unwrap_or(0));
    builder.election(Election::Compared(choice)).build()
}

fn choose(image: &MetadataImage, id: TopicIdPartition, reports: &[LogEndReport]) -> Option<Choice> {
    let partition = image.partition(id)?;
    let mut reports = current_reports(image, id, reports);
    let has_reported = |broker: BrokerId| reports.iter().any(|report| report.broker_id == broker.0);
    if !has_all_reports(partition, &has_reported) {
        // The plan of an undelete has shown the longest log, so the election waits for each one that can lead.
        let is_due = |broker: &BrokerId| !has_reported(*broker) && can_be_elected(image, id, *broker);
        let waits = partition.is_returning() && partition.last_known_elr.iter().any(is_due);
        let is_enough = !waits && has_majority_with_witness(partition, &has_reported);
        let choice = is_enough.then(|| compare(image, id, &reports));
        return choice.flatten().filter(|choice| choice.is_proven);
    }
    // After an undelete or a rescue, the list names the logs of its plan.
    let is_known = |broker| partition.last_known_elr.contains(&broker) || partition.former_log(broker).is_some();
    reports.retain(|report| is_known(BrokerId(report.broker_id)));
    if waits_for_disk(image, id, &reports) {
        return None;
    }
    compare(image, id, &reports)
}

/// Whether an election could lose records that a missing disk has.
///
/// With `min.insync.replicas=1`, the disk that failed last is nearly always the only one that is known to be current. An operator
/// who sets that on the topic has accepted its loss, so the partition goes on if another replica has a log. The cluster-wide value
/// is no such consent, because the first controller stores one by itself.
fn waits_for_disk(image: &MetadataImage, id: TopicIdPartition, reports: &[&LogEndReport]) -> bool {
    let (Some(partition), Some(topic)) = (image.partition(id), image.topic_by_id(id.topic_id)) else {
        return false;
    };
    let own_min_isr = image.topic_config(&topic.name).get(MIN_INSYNC_REPLICAS);
    let needs_one_copy = own_min_isr.is_some_and(|value| value.trim() == "1");
    let has_other_log = reports.len() > 1 && reports.iter().any(|report| report.log_end_offset > 0);
    (reports.iter().any(|report| is_missing(report)) || partition.has_only_outdated_logs())
        && !partition.has_complete_log()
        && !(needs_one_copy && has_other_log)
}

/// The choice of an operator's unclean election. `first` would lead without a comparison, and only loses to a log that was
/// compared with its own. So there is no result if it hasn't reported.
pub(super) fn best_reported(
    image: &MetadataImage,
    id: TopicIdPartition,
    reports: &[LogEndReport],
    first: BrokerId,
) -> Option<Choice> {
    let reports = current_reports(image, id, reports);
    let choice = compare(image, id, &reports)?;
    // The operator may have overruled the wait for a majority.
    let is_proven = false;
    let has_first = reports.iter().any(|report| report.broker_id == first.0);
    has_first.then_some(Choice { is_proven, ..choice })
}

/// The reports of replicas that could lead now, in the order of the assignment.
fn current_reports<'a>(
    image: &MetadataImage,
    id: TopicIdPartition,
    reports: &'a [LogEndReport],
) -> Vec<&'a LogEndReport> {
    let current = |replica: &BrokerId| {
        // The replica's log directory may have failed since the report.
        let broker = image.broker(*replica).filter(|_| can_be_elected(image, id, *replica))?;
        let is_current = |it: &&LogEndReport| it.broker_id == replica.0 && BrokerEpoch(it.broker_epoch) == broker.epoch;
        reports.iter().rfind(is_current)
    };
    let replicas = image.partition(id).into_iter().flat_map(|it| &it.replicas);
    replicas.filter_map(current).collect()
}

/// The replicas of a waiting partition that may have records which the others lack.
pub(super) fn eligible_last(image: &MetadataImage, id: TopicIdPartition) -> Vec<BrokerId> {
    match image.partition(id).map(|partition| &partition.former_members[..]) {
        None | Some([]) => release_5_order::eligible_last(image, id).collect(),
        Some(members) => {
            let last = members.iter().filter(|member| member.was_eligible_last());
            last.map(|member| member.broker).collect()
        }
    }
}
