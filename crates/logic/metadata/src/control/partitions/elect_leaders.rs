//! Runs the leader elections that an operator requests (KIP-460): preferred elections, or unclean ones for partitions
//! without eligible replicas. `unclean.leader.election.enable` is a standing request for the unclean ones.

use std::collections::{BTreeMap, BTreeSet};

use thiserror::Error;
use types::{PartitionIndex, TopicIdPartition};

use crate::control::partitions::elect_last_known::{best_reported, elect_chosen};
use crate::control::partitions::partition_change::{Election, Liveness, PartitionChangeBuilder};
use crate::control::{ControlContext, ControlDefaults, Decision, after};
use crate::image::MetadataImage;
use crate::proto::{
    ElectLastKnownRequest, ElectLastKnownResponse, ElectLeadersRequest, ElectLeadersResponse, ElectLeadersResult,
    LastKnownItem, MetadataRecord,
};

/// Why a partition got no new leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum ElectLeadersError {
    /// No such topic or partition.
    #[error("no such partition")]
    UnknownPartition,
    /// The preferred replica already leads the partition or, for an unclean election, the partition already has a
    /// leader.
    #[error("leader election isn't needed for this partition")]
    ElectionNotNeeded,
    /// The preferred replica is out of sync, or its log directory is full or offline. Or its broker is fenced, shutting
    /// down, in maintenance or unreachable.
    #[error(
        "the preferred leader is out of sync, fenced, shutting down, in maintenance, unreachable, or on a full or failed disk"
    )]
    PreferredLeaderNotAvailable,
    /// Every replica is in an offline log directory, or on a broker that is fenced or shutting down.
    #[error("no eligible leader is available")]
    EligibleLeadersNotAvailable,
    /// This broker is running, and may have records that the other replicas lack.
    #[error(
        "broker {0} may have the longest log, but isn't ready yet: try again, or stop that broker to do without its log"
    )]
    LogAwaited(i32),
}

/// Handles ElectLeaders. Each partition succeeds or fails independently.
pub fn elect_leaders(
    image: &MetadataImage,
    request: &ElectLeadersRequest,
    context: &ControlContext<'_>,
) -> Decision<ElectLeadersResponse> {
    let mut records = Vec::new();
    let mut partitions = Vec::new();
    let mut seen = BTreeSet::new();
    let log_ends: BTreeMap<TopicIdPartition, &LastKnownItem> = request
        .log_ends
        .iter()
        .filter_map(|item| Some((item.partition.as_ref()?.try_into().ok()?, item)))
        .collect();
    for (name, partition) in requested(image, request) {
        let decided = match id_of(image, &name, partition) {
            None => Err(ElectLeadersError::UnknownPartition),
            Some(id) if !seen.insert(id) => Err(ElectLeadersError::ElectionNotNeeded),
            Some(id) => elect(image, id, request.unclean, log_ends.get(&id).copied(), context.defaults),
        };
        if request.all && decided.as_ref().err() == Some(&ElectLeadersError::ElectionNotNeeded) {
            continue;
        }
        let error = decided.as_ref().err();
        partitions.push(ElectLeadersResult {
            name,
            partition: partition.0,
            error_code: error.map_or(0, |error| error.code().code().into()),
            error_message: error.map(ToString::to_string).unwrap_or_default(),
        });
        records.extend(decided);
    }
    Decision {
        records,
        response: ElectLeadersResponse { partitions },
    }
}

/// The partitions without a leader whose topics allow an unclean election, and that have a replica to elect.
#[must_use]
pub fn awaiting_unclean_election(image: &MetadataImage, defaults: &ControlDefaults) -> Vec<TopicIdPartition> {
    let leaderless = image.leaderless_partitions();
    leaderless
        .filter(|id| awaits_unclean_election(image, *id, defaults))
        .collect()
}

fn awaits_unclean_election(image: &MetadataImage, id: TopicIdPartition, defaults: &ControlDefaults) -> bool {
    PartitionChangeBuilder::new(Liveness::of(image), id, defaults)
        .is_some_and(|builder| builder.allows_unclean && builder.first_available().is_some())
}

/// Elects the best of the reported logs, where the topic still allows that.
pub(in crate::control) fn elect_uncleanly(
    image: &MetadataImage,
    request: &ElectLastKnownRequest,
    context: &ControlContext<'_>,
) -> Decision<ElectLastKnownResponse> {
    let mut decision = Decision::unchanged(ElectLastKnownResponse::default());
    for item in &request.partitions {
        if let Some(id) = item
            .partition
            .as_ref()
            .and_then(|id| TopicIdPartition::try_from(id).ok())
            && awaits_unclean_election(image, id, context.defaults)
            && let Ok(record) = elect(image, id, true, Some(item), context.defaults)
        {
            decision.records.push(record);
            decision.response.elected.push(id.into());
        }
    }
    decision
}

/// The requested partitions that have no leader.
#[must_use]
pub fn leaderless_of(image: &MetadataImage, request: &ElectLeadersRequest) -> Vec<TopicIdPartition> {
    if request.all {
        return image.leaderless_partitions().collect();
    }
    let named = requested(image, request).into_iter();
    let ids = named.filter_map(|(name, partition)| id_of(image, &name, partition));
    ids.filter(|id| image.partition(*id).is_some_and(|it| it.leader.is_none()))
        .collect()
}

/// Whether an election would make the preferred replica the partition's new leader.
#[must_use]
pub fn can_elect_preferred(image: &MetadataImage, id: TopicIdPartition) -> bool {
    elect(image, id, false, None, &ControlDefaults::default()).is_ok()
}

fn id_of(image: &MetadataImage, name: &str, partition: PartitionIndex) -> Option<TopicIdPartition> {
    let topic_id = image.topic(name)?.id;
    Some(TopicIdPartition { topic_id, partition })
}

fn requested(image: &MetadataImage, request: &ElectLeadersRequest) -> Vec<(String, PartitionIndex)> {
    let mut partitions = Vec::new();
    if request.all {
        for topic in image.topics() {
            for (index, _) in topic.partitions() {
                partitions.push((topic.name.as_str().to_owned(), index));
            }
        }
    } else {
        for topic in &request.topics {
            for index in &topic.partitions {
                partitions.push((topic.name.clone(), PartitionIndex(*index)));
            }
        }
    }
    partitions
}

fn elect(
    image: &MetadataImage,
    id: TopicIdPartition,
    unclean: bool,
    logs: Option<&LastKnownItem>,
    defaults: &ControlDefaults,
) -> Result<MetadataRecord, ElectLeadersError> {
    let builder =
        PartitionChangeBuilder::new(Liveness::of(image), id, defaults).ok_or(ElectLeadersError::UnknownPartition)?;
    let partition = builder.partition();
    let (has_it, unavailable) = if unclean {
        (
            partition.leader.is_some(),
            ElectLeadersError::EligibleLeadersNotAvailable,
        )
    } else {
        (
            partition.has_preferred_leader(),
            ElectLeadersError::PreferredLeaderNotAvailable,
        )
    };
    if has_it {
        return Err(ElectLeadersError::ElectionNotNeeded);
    }
    if let Some(broker) = logs.and_then(|logs| logs.awaited_broker_ids.first()) {
        return Err(ElectLeadersError::LogAwaited(*broker));
    }
    let choice = logs
        .filter(|_| unclean)
        .zip(builder.first_available())
        .and_then(|(logs, first)| best_reported(image, id, &logs.reports, first));
    let record = match choice {
        Some(choice) => elect_chosen(builder, choice),
        None if unclean => builder.election(Election::Unclean).build(),
        None => builder.election(Election::Preferred).build(),
    };
    let record = record.ok_or(unavailable)?;
    let after = after(partition, Some(&record));
    let got_it = if unclean {
        after.leader.is_some()
    } else {
        after.has_preferred_leader()
    };
    if got_it { Ok(record) } else { Err(unavailable) }
}
