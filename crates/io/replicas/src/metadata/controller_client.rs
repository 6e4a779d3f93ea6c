//! Sends requests to the active controller, and finds it first if necessary.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use metadata::levels::Release;
use metadata::proto::{ClusterVersions, ControlRequest, ControlResponse, NodeRelease};
use parking_lot::Mutex;
use rpc::proto::control_reply::Outcome;
use rpc::proto::{ChangeVotersCall, ChangeVotersReply, ControlCall, NotActive, QuorumStatusCall, QuorumStatusReply};
use rpc::{ImageCheck, Network, NetworkError, PeerAddress, PeerIdentity, controller_releases};
use thiserror::Error;
use tokio::time::{Instant, sleep};
use types::MetadataOffset;

use crate::broker_shared::BrokerShared;

/// Pause after all controllers were asked and none was active. An election takes tens of milliseconds.
const RETRY_PAUSE: Duration = Duration::from_millis(20);
const RETRY_PAUSE_MAX: Duration = Duration::from_millis(500);
/// A search for the active controller keeps the shortest pause for this long.
const QUICK_SEARCH: Duration = Duration::from_secs(1);
/// Timeout of one attempt, so that a silent controller doesn't use up the whole deadline.
const ATTEMPT: Duration = Duration::from_millis(1_500);

/// Why a request to the controller got no answer.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum ControllerError {
    /// No controller was active before the deadline.
    #[error("no active controller answered in time{}", missing(.unreachable))]
    NoController {
        /// The addresses of the controllers that couldn't be reached.
        unreachable: BTreeSet<String>,
    },
    /// The request reached a controller, but the answer was lost. The change may have been made.
    #[error("the active controller's response was lost ({0}), so the change may or may not have been made")]
    Unknown(String),
}

fn missing(unreachable: &BTreeSet<String>) -> String {
    let names: Vec<&str> = unreachable.iter().map(String::as_str).collect();
    match names.as_slice() {
        [] => String::new(),
        names => format!("; not reachable: {}", names.join(", ")),
    }
}

/// Whether a call to the controller changes the metadata. A change must not be repeated after a timeout, because the
/// first attempt may have succeeded.
#[derive(Clone, Copy)]
enum CallKind {
    Change,
    Read,
}

/// One controller's answer to a call.
enum Answer<R> {
    /// The controller is active, and this is its reply.
    Active(R),
    /// The controller isn't active. Its reply may include the active controller's address.
    NotActive(NotActive),
    /// The reply is empty, or of a kind that this release doesn't know.
    Empty,
}

/// Sends requests to the active controller. It holds the controllers' addresses, and remembers which controller was
/// last active.
#[derive(Debug)]
pub struct ControllerClient {
    network: Arc<dyn Network>,
    identity: PeerIdentity,
    shared: Arc<BrokerShared>,
    controllers: Vec<PeerAddress>,
    listener_name: String,
    active: Mutex<Option<PeerAddress>>,
    image_check: ImageCheck,
}

impl ControllerClient {
    /// A client for the controllers in the configuration. It connects to their listener `listener_name`.
    #[must_use]
    pub fn new(
        network: Arc<dyn Network>,
        identity: PeerIdentity,
        shared: Arc<BrokerShared>,
        controllers: Vec<PeerAddress>,
        listener_name: String,
    ) -> Self {
        Self {
            network,
            identity,
            shared,
            controllers,
            listener_name,
            active: Mutex::new(None),
            image_check: ImageCheck::default(),
        }
    }

    /// How busy this node and its peers are.
    pub fn delays(&self) -> &rpc::Delays {
        self.identity.delays()
    }

    /// The first of `controller.listener.names`.
    pub fn listener_name(&self) -> &str {
        &self.listener_name
    }

    /// The controllers to ask, the last known active one first.
    #[must_use]
    pub fn candidates(&self) -> Vec<PeerAddress> {
        let active = self.active.lock().clone();
        let mut candidates: Vec<PeerAddress> = active.into_iter().collect();
        for controller in &self.controllers {
            if !candidates.iter().any(|known| known.is_at(controller)) {
                candidates.push(controller.clone());
            }
        }
        candidates
    }

    /// Remembers the controller that answered as the active one.
    pub fn note_active(&self, address: &PeerAddress) {
        *self.active.lock() = Some(address.clone());
    }

    /// Remembers the active controller's address, if an inactive controller's answer includes it.
    pub fn note_not_active(&self, answer: &NotActive) {
        *self.active.lock() = answer.address(&self.listener_name);
    }

    /// Sends a request until an active controller answers or the deadline passes.
    ///
    /// # Errors
    /// No answer came. After [`ControllerError::Unknown`] the caller decides whether repeating the request is safe.
    pub async fn request(
        &self,
        request: impl Into<ControlRequest>,
        deadline: Duration,
    ) -> Result<ControlResponse, ControllerError> {
        let request = &request.into();
        let attempt = |address: PeerAddress, left: Duration| async move {
            let call = ControlCall {
                header: Some(self.identity.header(self.shared.broker_epoch())),
                request: Some(request.clone()),
                deadline_ms: u32::try_from(left.as_millis()).unwrap_or(u32::MAX),
            };
            let timeout = left.min(ATTEMPT.max(deadline / 2));
            Ok(match self.network.control(&address, call, timeout).await?.outcome {
                Some(Outcome::Response(response)) => {
                    self.note_active(&address);
                    Answer::Active(response)
                }
                Some(Outcome::NotActive(answer)) => Answer::NotActive(answer),
                None => Answer::Empty,
            })
        };
        self.ask_active(CallKind::Change, deadline, attempt).await
    }

    /// Asks the active controller to add or remove a voter.
    ///
    /// # Errors
    /// No answer came. The change may have been made.
    pub async fn change_voters(
        &self,
        change: ChangeVotersCall,
        deadline: Duration,
    ) -> Result<ChangeVotersReply, ControllerError> {
        let change = &change;
        let attempt = |address: PeerAddress, left: Duration| async move {
            let call = ChangeVotersCall {
                header: Some(self.identity.header(self.shared.broker_epoch())),
                ..change.clone()
            };
            let mut reply = self.network.change_voters(&address, call, left).await?;
            Ok(reply.not_active.take().map_or(Answer::Active(reply), Answer::NotActive))
        };
        self.ask_active(CallKind::Change, deadline, attempt).await
    }

    /// The state of the metadata quorum, from the active controller.
    ///
    /// # Errors
    /// No answer came.
    pub async fn quorum_status(&self, deadline: Duration) -> Result<QuorumStatusReply, ControllerError> {
        self.status_with_digest(None, deadline).await
    }

    /// The cluster's format level (see `docs/reference/levels.md`), and the releases that the brokers and controllers
    /// run.
    pub async fn versions(&self, quorum: &QuorumStatusReply) -> ClusterVersions {
        let controllers = controller_releases(self.network.as_ref(), &self.identity, quorum, &self.listener_name).await;
        let image = self.shared.image.load();
        let brokers = image.brokers().map(|broker| NodeRelease {
            node_id: broker.id.0,
            release: Some(Release::from_features(&broker.features).to_message()),
            certificates: Vec::new(),
        });
        ClusterVersions {
            level: image.level().0,
            controllers,
            brokers: brokers.collect(),
        }
    }

    /// Whether this broker's metadata image differs from that of the active controller.
    #[must_use]
    pub fn image_differs(&self) -> bool {
        self.image_check.differs()
    }

    /// Periodically compares this broker's metadata image with the active controller's, to detect divergence. Runs
    /// until the node stops.
    pub async fn compare_images(self: Arc<Self>) {
        let this = &*self;
        let ask = |offset| async move { this.status_with_digest(Some(offset), ATTEMPT).await.ok()?.digest };
        this.image_check.run(|| this.shared.image.load_full(), ask).await;
    }

    async fn status_with_digest(
        &self,
        digest_offset: Option<MetadataOffset>,
        deadline: Duration,
    ) -> Result<QuorumStatusReply, ControllerError> {
        let attempt = |address: PeerAddress, left: Duration| async move {
            let call = QuorumStatusCall {
                clocks: None,
                digest_offset: digest_offset.map(|offset| offset.0),
                header: Some(self.identity.header(self.shared.broker_epoch())),
            };
            let mut reply = self.network.quorum_status(&address, call, left.min(ATTEMPT)).await?;
            Ok(reply.not_active.take().map_or(Answer::Active(reply), Answer::NotActive))
        };
        self.ask_active(CallKind::Read, deadline, attempt).await
    }

    /// Calls the controllers in turn, until the active one answers or the deadline passes. `attempt` makes one call. It
    /// gets the controller's address and the time that is left.
    async fn ask_active<R, F: Future<Output = Result<Answer<R>, NetworkError>>>(
        &self,
        kind: CallKind,
        deadline: Duration,
        attempt: impl Fn(PeerAddress, Duration) -> F,
    ) -> Result<R, ControllerError> {
        let began = Instant::now();
        let until = began + deadline;
        let mut unreachable = BTreeSet::new();
        while Instant::now() < until {
            for address in self.candidates() {
                let left = until.saturating_duration_since(Instant::now());
                if left.is_zero() {
                    return Err(ControllerError::NoController { unreachable });
                }
                match attempt(address.clone(), left).await {
                    Ok(Answer::Active(reply)) => return Ok(reply),
                    Ok(Answer::NotActive(answer)) => {
                        unreachable.remove(&address.to_string());
                        self.note_not_active(&answer);
                    }
                    Ok(Answer::Empty) => {}
                    Err(error) => {
                        if matches!(error, NetworkError::Unreachable { .. }) {
                            unreachable.insert(address.to_string());
                        }
                        if matches!(kind, CallKind::Change) {
                            self.note_failed_change(&address, error)?;
                        }
                    }
                }
            }
            sleep(retry_pause(began.elapsed()).min(until.saturating_duration_since(Instant::now()))).await;
        }
        Err(ControllerError::NoController { unreachable })
    }

    /// Handles a failed attempt to make a change. After a timeout the change may have been made, so it isn't repeated.
    fn note_failed_change(&self, address: &PeerAddress, error: NetworkError) -> Result<(), ControllerError> {
        match error {
            NetworkError::Timeout { .. } => return Err(ControllerError::Unknown("no response in time".to_owned())),
            NetworkError::Refused { reason, .. } => {
                tracing::warn!(%address, reason, "a controller refused this broker's metadata change");
            }
            NetworkError::Unreachable { .. } => {
                self.active.lock().take_if(|active| *active == *address);
            }
        }
        Ok(())
    }
}

/// The pause grows in a long search. Every waiting request asks all voters, which may be too busy to hold an election.
fn retry_pause(searched: Duration) -> Duration {
    (searched.saturating_sub(QUICK_SEARCH) / 5).clamp(RETRY_PAUSE, RETRY_PAUSE_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_search_slows_down_only_after_its_first_second() {
        let pauses = [0, 1, 2, 60].map(|seconds| retry_pause(Duration::from_secs(seconds)).as_millis());
        assert_eq!(pauses, [20, 20, 200, 500]);
    }
}
