//! Sends the leaders' ISR proposals to the active controller (Kafka: AlterPartition). One request holds many
//! partitions.
//!
//! A proposal is sent again until the metadata image shows its outcome or the controller refuses it. A duplicate is
//! harmless, because the controller refuses a proposal with an outdated partition epoch.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use metadata::proto::control_request::Request;
use metadata::proto::control_response::Response;
use metadata::proto::{AlterPartitionItem, AlterPartitionRequest, IsrMember, PartitionId};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep_until};
use types::{ErrorCode, MetadataOffset, PartitionEpoch, TopicIdPartition};

use crate::manager::ReplicaManager;
use crate::metadata::ControllerClient;

/// Maximum partitions in one request to the controller. Their records fit into one Raft entry.
const REQUEST_PARTITIONS: usize = 5_000;
/// Timeout of a request that sends ISR changes to the controller.
const DEADLINE: Duration = Duration::from_secs(3);
/// Interval at which ISR proposals are sent again until they are committed or refused.
const RETRY: Duration = Duration::from_millis(500);

/// The partitions with a pending ISR proposal. An accepted proposal has the metadata offset that shows its outcome.
type Waiting = BTreeMap<TopicIdPartition, Option<MetadataOffset>>;

/// Sends ISR proposals to the controller, and repeats each until it is committed or refused. Runs until the broker
/// stops.
pub async fn report_isr_changes(
    replicas: Arc<ReplicaManager>,
    controller: Arc<ControllerClient>,
    mut proposals: mpsc::Receiver<TopicIdPartition>,
) {
    let (mut waiting, mut again) = (Waiting::new(), Instant::now());
    loop {
        let mut due = BTreeSet::new();
        tokio::select! {
            id = proposals.recv() => {
                let Some(id) = id else { return };
                due.insert(id);
            }
            () = sleep_until(again), if !waiting.is_empty() => {
                again = Instant::now() + RETRY;
                due = to_repeat(&replicas, &mut waiting);
                if due.is_empty() {
                    continue;
                }
            }
        }
        while due.len() < REQUEST_PARTITIONS {
            let Ok(id) = proposals.try_recv() else { break };
            due.insert(id);
        }
        if waiting.is_empty() {
            again = Instant::now() + RETRY;
        }
        waiting.extend(due.iter().map(|id| (*id, None)));
        for some in Vec::from_iter(due).chunks(REQUEST_PARTITIONS) {
            send(&replicas, &controller, some, &mut waiting).await;
        }
    }
}

/// Forgets the proposals that have ended, and returns those to send again. An accepted proposal isn't repeated while
/// its records are on their way, or a broker that lags behind thousands of changes would send them all again.
fn to_repeat(replicas: &ReplicaManager, waiting: &mut Waiting) -> BTreeSet<TopicIdPartition> {
    let applied = Some(replicas.shared().image.load().offset());
    waiting.retain(|id, _| {
        replicas
            .partition(*id)
            .is_some_and(|partition| partition.pending_proposal().is_some())
    });
    if replicas.shared().proposals_overflowed.swap(false, Ordering::AcqRel) {
        for id in replicas.partitions_with_proposals() {
            waiting.entry(id).or_default();
        }
    }
    let due = waiting.iter().filter(|(_, accepted)| **accepted <= applied);
    due.map(|(id, _)| *id).collect()
}

async fn send(
    replicas: &ReplicaManager,
    controller: &ControllerClient,
    due: &[TopicIdPartition],
    waiting: &mut Waiting,
) {
    let partitions: Vec<AlterPartitionItem> = due
        .iter()
        .filter_map(|&id| {
            let proposal = replicas.partition(id)?.pending_proposal()?;
            Some(AlterPartitionItem {
                partition: Some(id.into()),
                leader_epoch: proposal.leader_epoch.0,
                partition_epoch: proposal.partition_epoch.0,
                new_isr: proposal
                    .new_isr
                    .iter()
                    .map(|(broker, epoch)| IsrMember {
                        broker_id: broker.0,
                        broker_epoch: epoch.0,
                    })
                    .collect(),
                recovering: false,
            })
        })
        .collect();
    if partitions.is_empty() {
        return;
    }
    let sent: BTreeMap<TopicIdPartition, PartitionEpoch> = partitions
        .iter()
        .filter_map(|item| Some((id_of(item.partition.as_ref()?)?, PartitionEpoch(item.partition_epoch))))
        .collect();
    let request = AlterPartitionRequest {
        broker_id: replicas.shared().local.0,
        broker_epoch: replicas.shared().broker_epoch().0,
        partitions,
    };
    let response = match controller.request(Request::AlterPartition(request), DEADLINE).await {
        Ok(response) if response.error_code == 0 => response,
        Ok(response) => {
            tracing::debug!(
                code = response.error_code,
                message = response.error_message,
                "the controller refused the ISR changes"
            );
            return;
        }
        Err(error) => {
            tracing::debug!(%error, "the controller didn't answer the proposed ISR changes");
            return;
        }
    };
    let Some(Response::AlterPartition(answers)) = response.response else {
        return;
    };
    for answer in answers.partitions {
        let code = ErrorCode::from_code(i16::try_from(answer.error_code).unwrap_or(-1));
        let Some(id) = answer.partition.as_ref().and_then(id_of) else {
            continue;
        };
        let Some(epoch) = sent.get(&id) else { continue };
        if code.is_none() {
            waiting.insert(id, Some(MetadataOffset(response.metadata_offset)));
            continue;
        }
        tracing::debug!(%id, %code, message = answer.error_message, "the controller refused an ISR change");
        // NOT_CONTROLLER doesn't reject the proposal, so it is kept and sent again to the active controller.
        if code != ErrorCode::NotController
            && let Some(partition) = replicas.partition(id)
        {
            partition.on_proposal_refused(*epoch);
        }
    }
}

fn id_of(partition: &PartitionId) -> Option<TopicIdPartition> {
    partition.try_into().ok()
}
