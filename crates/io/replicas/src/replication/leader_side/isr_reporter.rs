//! Sends the leaders' ISR proposals to the active controller (Kafka: AlterPartition). One request holds many
//! partitions.
//!
//! A proposal is sent again until the metadata image shows its outcome or the controller refuses it. A duplicate is
//! harmless, because the controller refuses a proposal with an outdated partition epoch.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use metadata::proto::control_request::Request;
use metadata::proto::control_response::Response;
use metadata::proto::{AlterPartitionItem, AlterPartitionRequest, IsrMember, PartitionId};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep_until};
use types::{ErrorCode, PartitionEpoch, TopicIdPartition};

use crate::logging;
use crate::manager::ReplicaManager;
use crate::metadata::ControllerClient;

/// Maximum partitions in one request to the controller.
const REQUEST_PARTITIONS: usize = 1_000;
/// Timeout of a request that sends ISR changes to the controller.
const DEADLINE: Duration = Duration::from_secs(3);
/// Interval at which ISR proposals are sent again until they are committed or refused.
const RETRY: Duration = Duration::from_millis(500);

/// Sends ISR proposals to the controller, and repeats each until it is committed or refused. Runs until the broker
/// stops.
pub async fn report_isr_changes(
    replicas: Arc<ReplicaManager>,
    controller: Arc<ControllerClient>,
    mut proposals: mpsc::Receiver<TopicIdPartition>,
) {
    // The partitions whose ISR proposal is neither committed nor refused yet, and the time of the next retry.
    let (mut waiting, mut again) = (BTreeSet::new(), Instant::now());
    loop {
        let mut due = BTreeSet::new();
        tokio::select! {
            id = proposals.recv() => {
                let Some(id) = id else { return };
                due.insert(id);
            }
            () = sleep_until(again), if !waiting.is_empty() => {
                again = Instant::now() + RETRY;
                let proposes = |id: &TopicIdPartition| {
                    replicas.partition(*id).is_some_and(|partition| partition.pending_proposal().is_some())
                };
                waiting.retain(proposes);
                if replicas.shared().proposals_overflowed.swap(false, Ordering::AcqRel) {
                    waiting.extend(replicas.partitions_with_proposals());
                }
                due.clone_from(&waiting);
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
        waiting.extend(&due);
        send(&replicas, &controller, due).await;
    }
}

async fn send(replicas: &ReplicaManager, controller: &ControllerClient, due: BTreeSet<TopicIdPartition>) {
    let partitions: Vec<AlterPartitionItem> = due
        .into_iter()
        .filter_map(|id| {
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
    let sent: Vec<(TopicIdPartition, PartitionEpoch)> = partitions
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
            logging::debug!(
                code = response.error_code,
                message = response.error_message,
                "the controller refused the ISR changes"
            );
            return;
        }
        Err(error) => {
            logging::debug!(%error, "the controller didn't answer the proposed ISR changes");
            return;
        }
    };
    let Some(Response::AlterPartition(answers)) = response.response else {
        return;
    };
    for answer in answers.partitions {
        let code = ErrorCode::from_code(i16::try_from(answer.error_code).unwrap_or(-1));
        if code.is_none() {
            continue;
        }
        let Some(id) = answer.partition.as_ref().and_then(id_of) else {
            continue;
        };
        let Some((_, epoch)) = sent.iter().find(|(sent, _)| *sent == id) else {
            continue;
        };
        logging::debug!(%id, %code, message = answer.error_message, "the controller refused an ISR change");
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
