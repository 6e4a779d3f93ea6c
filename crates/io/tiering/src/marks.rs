//! Sends marks to the controller.

use std::time::Duration;

use metadata::proto::control_request::Request;
use metadata::proto::control_response::Response;
use metadata::proto::{ChangeBucketRequest, MarkProposal, TierMark};
use replicas::{Partition, TierStatus};
use tokio::time::{sleep, timeout};
use types::LeaderEpoch;

use super::Tier;

const CONTROLLER_TIMEOUT: Duration = Duration::from_secs(5);
/// The pause before a failed request is repeated.
pub(super) const PAUSE: Duration = Duration::from_millis(100);

impl Tier {
    /// Proposes marks, and waits until this broker has applied the outcome. False means refused or unknown.
    pub(super) async fn propose(&self, marks: Vec<(LeaderEpoch, TierMark)>) -> Vec<bool> {
        let (shared, count) = (self.replicas.shared(), marks.len());
        let marks = marks.into_iter().map(|(epoch, mark)| MarkProposal {
            leader_epoch: epoch.0,
            mark: Some(mark),
        });
        let request = Request::ChangeBucket(ChangeBucketRequest {
            broker_id: shared.local.0,
            broker_epoch: shared.broker_epoch().0,
            marks: marks.collect(),
        });
        if let Ok(answer) = self.controllers.request(request, CONTROLLER_TIMEOUT).await
            && let Some(Response::ChangeBucket(response)) = answer.response
        {
            let mut offsets = self.publisher.subscribe();
            let applied = offsets.wait_for(|offset| offset.0 >= answer.metadata_offset);
            if timeout(CONTROLLER_TIMEOUT, applied).await.is_ok() {
                return response.accepted;
            }
        }
        vec![false; count]
    }

    pub(super) async fn propose_one(&self, epoch: LeaderEpoch, mark: TierMark) -> bool {
        self.propose(vec![(epoch, mark)]).await == [true]
    }

    /// Waits until the cluster has a generation, and asks for one.
    pub(super) async fn await_generation(&self) {
        self.publisher.unfenced().await;
        while self.image().bucket().is_none() {
            self.propose(Vec::new()).await;
            sleep(PAUSE).await;
        }
    }
}

/// The mark that a proposal replaces.
pub(super) fn mark_of(partition: &Partition, status: &TierStatus) -> TierMark {
    status
        .mark
        .as_deref()
        .cloned()
        .unwrap_or_else(|| TierMark::blank(partition.id()))
}
