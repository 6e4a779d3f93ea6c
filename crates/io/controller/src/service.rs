//! The controller's network services: Raft, control requests, quorum changes and broker sessions.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use metadata::MetadataImage;
use metadata::control::{Sender, sender};
use metadata::proto::control_request::Request;
use metadata::proto::{ControlRequest, ControlResponse};
use parking_lot::Mutex;
use rpc::proto::control_reply::Outcome;
use rpc::proto::{
    BrokerToController, ChangeVotersCall, ChangeVotersReply, ControlCall, ControlReply, ControllerToBroker, NotActive,
    QuorumStatusCall, QuorumStatusReply, RaftCall, RaftReply,
};
use rpc::{CallRefused, ControllerService, ImageCheck, Link, Network, PeerIdentity, RaftService};
use tokio::time::{Instant, sleep_until};
use types::{BrokerId, ErrorCode, MetadataOffset};

use crate::active::ControllerConfig;
use crate::adoption::OldNodes;
use crate::balancer::BalancerMemory;
use crate::log_ends::LogEnds;
use crate::paths::PathReports;
use crate::policy_sizes::ReportedSizes;
use crate::raft::MetadataQuorum;
use crate::reachability::RefusedAddresses;
use crate::sessions::Sessions;
use crate::stalled_disks::WorkingDisks;
use crate::voters::listener_message;
use crate::write_totals::WriteTotals;
use crate::writer::{WriteFailure, Writer, WriterHandle};

/// The longest time that the response to a metadata change waits for all unfenced brokers to apply the change (see
/// "promise META" in the glossary).
const APPLIED_EVERYWHERE: Duration = Duration::from_secs(1);

/// A controller, active or standby.
#[derive(Debug)]
pub struct Controller {
    pub(crate) quorum: MetadataQuorum,
    pub(crate) identity: PeerIdentity,
    pub(crate) network: Arc<dyn Network>,
    pub(crate) config: Arc<ControllerConfig>,
    writer: WriterHandle,
    write_totals: Arc<Mutex<WriteTotals>>,
    pub(crate) sessions: Sessions,
    pub(crate) log_ends: LogEnds,
    pub(crate) working_disks: WorkingDisks,
    pub(crate) balancer: BalancerMemory,
    pub(crate) sizes: ReportedSizes,
    pub(crate) refused_addresses: RefusedAddresses,
    pub(crate) paths: PathReports,
    pub(crate) image_check: ImageCheck,
    pub(crate) old_nodes: OldNodes,
}

impl Controller {
    /// Starts the controller's tasks on the current runtime.
    #[must_use]
    pub fn start(
        quorum: MetadataQuorum,
        identity: PeerIdentity,
        network: Arc<dyn Network>,
        config: ControllerConfig,
    ) -> Arc<Self> {
        let config = Arc::new(config);
        let (writer, requests) = WriterHandle::channel();
        let balancer = BalancerMemory::default();
        let task = Writer::new(quorum.clone(), Arc::clone(&config), balancer.loads.subscribe());
        let write_totals = Arc::clone(&task.totals);
        tokio::spawn(task.run(requests));
        let controller = Arc::new(Self {
            quorum,
            identity,
            network,
            config,
            writer,
            write_totals,
            sessions: Sessions::default(),
            log_ends: LogEnds::default(),
            working_disks: WorkingDisks::default(),
            balancer,
            sizes: ReportedSizes::default(),
            refused_addresses: RefusedAddresses::default(),
            paths: PathReports::default(),
            image_check: ImageCheck::default(),
            old_nodes: OldNodes::default(),
        });
        tokio::spawn(Arc::clone(&controller).watch_leadership());
        tokio::spawn(Arc::clone(&controller).judge_paths());
        tokio::spawn(Arc::clone(&controller).compare_images());
        controller
    }

    /// The metadata quorum.
    #[must_use]
    pub fn quorum(&self) -> &MetadataQuorum {
        &self.quorum
    }

    /// This node's identity in messages to other nodes.
    #[must_use]
    pub fn identity(&self) -> &PeerIdentity {
        &self.identity
    }

    /// The node's wall clock.
    #[must_use]
    pub fn clock(&self) -> &Arc<dyn types::Clock> {
        &self.config.clock
    }

    /// Totals of this controller's commits, for metrics.
    #[must_use]
    pub fn write_totals(&self) -> WriteTotals {
        *self.write_totals.lock()
    }

    pub(crate) fn image(&self) -> Arc<MetadataImage> {
        Arc::clone(&self.quorum.images().borrow().image)
    }

    pub(crate) fn not_active(&self) -> NotActive {
        let leadership = self.quorum.leadership().borrow().clone();
        match leadership.leader {
            Some((id, address)) => NotActive {
                leader_id: id.0,
                host: address.host,
                port: u32::from(address.port),
                listeners: leadership.listeners.iter().map(listener_message).collect(),
            },
            None => NotActive {
                leader_id: -1,
                ..NotActive::default()
            },
        }
    }

    pub(crate) fn active_term(&self) -> Option<u64> {
        let leadership = self.quorum.leadership();
        let leadership = leadership.borrow();
        leadership.active.then_some(leadership.term)
    }

    /// Waits up to [`APPLIED_EVERYWHERE`] until every unfenced broker has applied `offset`. This delays only the
    /// response, not other writes. Returns the unused part of that timeout. A fenced broker that sent the request uses
    /// the returned time to wait until it has applied `offset` itself.
    async fn applied_everywhere(&self, offset: MetadataOffset) -> Duration {
        let deadline = Instant::now() + APPLIED_EVERYWHERE;
        let mut progress = self.sessions.progress();
        loop {
            progress.borrow_and_update();
            let image = self.image();
            let unfenced: Vec<BrokerId> = image
                .brokers()
                .filter(|broker| !broker.fenced)
                .map(|broker| broker.id)
                .collect();
            let laggards = self.sessions.laggards(&unfenced, offset);
            if laggards.is_empty() {
                return deadline.saturating_duration_since(Instant::now());
            }
            tokio::select! {
                changed = progress.changed() => if changed.is_err() { return Duration::ZERO },
                () = sleep_until(deadline) => {
                    // Don't warn if this controller is no longer active. The brokers now report their offsets to the
                    // new active controller, so this one can't know whether they lag.
                    if self.active_term().is_none() {
                        return Duration::ZERO;
                    }
                    tracing::warn!(lagging_brokers = ?laggards, metadata_offset = %offset,
                        effect = "the request is answered anyway",
                        "timed out waiting for brokers to apply a metadata change");
                    return Duration::ZERO;
                }
            }
        }
    }

    pub(crate) async fn submit(&self, request: impl Into<ControlRequest>) -> Result<ControlResponse, WriteFailure> {
        let request = request.into();
        // Every other decision assumes an adopted cluster.
        if self.image().needs_adoption() && !matches!(request.request, Some(Request::AdoptCluster(_))) {
            return Err(WriteFailure::NotActive);
        }
        self.writer.submit(request).await
    }
}

#[async_trait]
impl RaftService for Controller {
    async fn call(&self, call: RaftCall) -> Result<RaftReply, CallRefused> {
        let header = self.identity.check_release(call.header.as_ref());
        let header = header.inspect_err(|_| self.note_caller(call.header.as_ref()))?;
        self.check_level(header)?;
        if self.identity.check_cluster(Some(header)).is_ok() {
            self.identity.delays().hear(header);
        }
        Ok(RaftReply {
            payload: self.quorum.handle(call.payload).await,
        })
    }
}

#[async_trait]
impl ControllerService for Controller {
    async fn call(&self, call: ControlCall) -> Result<ControlReply, CallRefused> {
        self.identity.check(call.header.as_ref())?;
        let Some(mut request) = call.request else {
            return Err(CallRefused("the call carries no request".to_owned()));
        };
        let Some(kind) = &request.request else {
            return Err(CallRefused(
                "the controller received a request of an unknown kind".to_owned(),
            ));
        };
        let sender = sender(kind);
        if sender == Sender::Controller {
            return Err(CallRefused(
                "only the controller itself may send this request".to_owned(),
            ));
        }
        if self.active_term().is_none() {
            return Ok(ControlReply {
                outcome: Some(Outcome::NotActive(self.not_active())),
            });
        }
        let balance = match kind {
            Request::ReportLoad(report) => {
                let outcome = Some(Outcome::Response(self.take_load_report(report)));
                return Ok(ControlReply { outcome });
            }
            Request::ReportSizes(report) => {
                let outcome = Some(Outcome::Response(self.take_size_report(report)));
                return Ok(ControlReply { outcome });
            }
            Request::Balance(call) => Some(*call),
            _ => None,
        };
        if let Some(Request::UpdateFeatures(update)) = &mut request.request {
            update.controllers = self.member_releases().await;
        }
        if let Some(Request::AlterConfigs(change)) = &mut request.request {
            let status = self.quorum.status();
            let members = status.voters.iter().chain(&status.learners);
            change.controller_ids = members.map(|member| member.node_id.0).collect();
        }
        if let Some(Request::ElectLeaders(election)) = &mut request.request
            && election.unclean
        {
            election.log_ends = self.log_ends_for(election).await;
        }
        let outcome = match self.submit(request).await {
            Ok(mut response) => {
                if let Some(call) = &balance {
                    self.add_balance_status(call, &mut response).await;
                }
                if sender == Sender::Client && !balance.is_some_and(|call| call.is_read_only()) {
                    let left = self.applied_everywhere(MetadataOffset(response.metadata_offset)).await;
                    response.apply_wait_left_ms = u32::try_from(left.as_millis()).unwrap_or(0);
                }
                Outcome::Response(response)
            }
            Err(WriteFailure::NotActive) => Outcome::NotActive(self.not_active()),
            Err(WriteFailure::Unknown) => Outcome::Response(ControlResponse {
                error_code: i32::from(ErrorCode::RequestTimedOut.code()),
                error_message: "the active controller changed, so it is unknown whether the request was carried out"
                    .to_owned(),
                ..ControlResponse::default()
            }),
        };
        Ok(ControlReply { outcome: Some(outcome) })
    }

    async fn quorum_status(&self, call: QuorumStatusCall) -> Result<QuorumStatusReply, CallRefused> {
        self.identity.check_cluster(call.header.as_ref())?;
        Ok(QuorumStatusReply {
            digest: self.digest_at(call.digest_offset).await,
            certificates: self.identity.certificate_findings(),
            ..self.describe_quorum()
        })
    }

    async fn change_voters(&self, call: ChangeVotersCall) -> Result<ChangeVotersReply, CallRefused> {
        self.identity.check(call.header.as_ref())?;
        Ok(self.change_quorum(call).await)
    }

    async fn session(&self, link: Link<ControllerToBroker, BrokerToController>) {
        self.serve_session(link).await;
    }
}
