//! The broker's session: a stream to the active controller that registers the broker, carries its heartbeats and brings
//! the metadata records. It replaces Kafka's BrokerRegistration, BrokerHeartbeat and the metadata log's Fetch.
//!
//! - SESS-3: a heartbeat reports a metadata offset only after this broker has fully applied it. The controller waits
//!   for these reports before it answers a metadata change ("promise META" in `docs/reference/promises.md`).
//! - SESS-4: a process registers once. When the active controller changes, the session continues with the same broker
//!   epoch.
//! - SESS-5: the controller refuses a broker that has seen metadata which the quorum lacks. The broker exits. If the
//!   operator accepts the loss, it sets all its logs aside instead, and registers without them.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use metadata::levels::Level;
use metadata::proto::{MetadataPosition, RegisterBrokerRequest};
use rpc::proto::broker_to_controller::Message as ToController;
use rpc::proto::controller_to_broker::Message as FromController;
use rpc::proto::{BrokerToController, ControllerToBroker, Heartbeat, QuorumStatusCall, SessionHello, SessionRefused};
use rpc::{LevelWait, Link, LinkReceiver, Network, PeerAddress, PeerIdentity, name_lag};
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, MissedTickBehavior, interval, sleep, timeout};
use types::{Backoff, BrokerEpoch, ClusterId, ErrorCode, MetadataOffset};

use super::ControllerClient;
use super::applier::Applier;
use super::controller_search::ControllerSearch;
use super::lease::Renewals;
use super::publisher::MetadataPublisher;
use super::session_openings::SessionOpenings;
use super::session_state::SessionState;

/// Timeout for a registration, for which the controller must commit a record to the metadata log.
const REGISTER_TIMEOUT: Duration = Duration::from_secs(5);
/// Timeout for resuming a session at another controller. It is short, because that controller can answer at once.
const RESUME_TIMEOUT: Duration = Duration::from_millis(750);
/// After this many unanswered heartbeats, the broker tries the other controllers. Another controller may already be
/// active, and would fence this broker after the session timeout. The session timeout is at least this many heartbeat
/// intervals.
const UNANSWERED_BEATS: u32 = 4;
/// Initial pause between attempts to open a session. A controller election takes tens of milliseconds.
const RETRY_PAUSE: Duration = Duration::from_millis(20);
/// Maximum unanswered heartbeats before the stream is reopened. The limit is high, because each applied chunk of
/// metadata triggers a heartbeat.
const UNANSWERED_MAX: usize = 1_024;
/// The retry pause doubles up to this value while no controller is reachable.
const RETRY_PAUSE_MAX: Duration = Duration::from_millis(250);

/// The data for this broker's registration.
#[derive(Debug, Clone)]
pub struct BrokerIdentity {
    /// The registration request. Its unclean shutdown flags are derived from the data directories at startup.
    pub registration: RegisterBrokerRequest,
    /// How long to retry after DUPLICATE_BROKER_REGISTRATION. The controller may not have noticed yet that the previous
    /// process has exited. If the refusals last longer, another running process must be using this broker id.
    pub duplicate_wait: Duration,
    /// The metadata that earlier processes of this broker have acted on (SESS-5).
    pub seen: Vec<MetadataPosition>,
    /// `klamm.accept.metadata.loss`.
    pub accepts_metadata_loss: bool,
}

/// The task that registers this broker, sends its heartbeats and receives metadata from the active controller.
#[derive(Debug)]
pub struct BrokerSession {
    network: Arc<dyn Network>,
    identity: PeerIdentity,
    controllers: Arc<ControllerClient>,
    broker: BrokerIdentity,
    publisher: Arc<MetadataPublisher>,
    applier: Applier,
    state: watch::Sender<SessionState>,
    shutdown: watch::Receiver<bool>,
    /// The advertised addresses that the controller can't connect to. They are remembered so that the warning isn't
    /// repeated.
    refused_addresses: BTreeSet<String>,
    search: ControllerSearch,
    openings: SessionOpenings,
    /// `None` once a controller has reported a level that isn't old.
    level_wait: Option<LevelWait>,
}

enum Ended {
    /// The stream broke or the active controller changed.
    Retry,
    /// The controller hasn't accepted the stream yet.
    Opening,
    /// The controller belongs to another cluster. If at least half of the controllers do, for longer than names
    /// may lag, this broker has the wrong controller addresses or data, and exits.
    Stranger(String),
    /// The controller has rejected this process, which must exit. Holds the controller's error code and message.
    Rejected(ErrorCode, String),
}

impl BrokerSession {
    /// Creates a session that isn't open yet. Metadata is applied on the caller's tokio runtime, even if the session
    /// runs on a different runtime. Setting `shutdown` to true requests a controlled shutdown.
    #[must_use]
    pub fn new(
        network: Arc<dyn Network>,
        identity: PeerIdentity,
        controllers: Arc<ControllerClient>,
        broker: BrokerIdentity,
        publisher: Arc<MetadataPublisher>,
        shutdown: watch::Receiver<bool>,
    ) -> Self {
        let state = watch::Sender::new(SessionState::default());
        Self {
            network,
            identity,
            controllers,
            broker,
            applier: Applier::start(Arc::clone(&publisher)),
            publisher,
            state,
            shutdown,
            refused_addresses: BTreeSet::new(),
            search: ControllerSearch::default(),
            openings: SessionOpenings::default(),
            level_wait: Some(LevelWait::default()),
        }
    }

    /// A receiver that sees every change of the session's state.
    #[must_use]
    pub fn state(&self) -> watch::Receiver<SessionState> {
        self.state.subscribe()
    }

    /// Keeps a session open until the controller rejects this process.
    pub async fn run(mut self) {
        let mut backoff = Backoff::new(RETRY_PAUSE, RETRY_PAUSE_MAX);
        loop {
            let candidates = self.controllers.candidates();
            let mut strangers = Vec::new();
            for address in &candidates {
                let began = Instant::now();
                match self.session(address).await {
                    Ended::Stranger(message) => {
                        self.network.resolve_again(address);
                        self.search.failed(address, &message);
                        strangers.push((name_lag(&address.host), message));
                    }
                    Ended::Rejected(code, message) => {
                        if code != ErrorCode::OffsetOutOfRange || !self.accept_loss(&message).await {
                            return self.reject(code, message);
                        }
                    }
                    Ended::Retry if began.elapsed() > RETRY_PAUSE_MAX => backoff.reset(),
                    Ended::Opening => backoff.reset(),
                    Ended::Retry => {}
                }
            }
            if let Some(message) = self.search.judge_strangers(&strangers, candidates.len()) {
                return self.reject(ErrorCode::InconsistentClusterId, message);
            }
            if let Some(controllers) = self.search.warning() {
                // A name of several controllers may have led to one that is cut off.
                for address in &candidates {
                    self.network.resolve_again(address);
                }
                tracing::warn!(
                    errors_by_controller = controllers,
                    "no active controller found, trying again"
                );
            }
            sleep(backoff.next_pause()).await;
        }
    }

    /// Sets all logs aside, if the operator accepts the loss of metadata and no replica has started (SESS-5). Returns
    /// whether the broker may register.
    async fn accept_loss(&mut self, reason: &str) -> bool {
        let is_registered = self.publisher.shared().broker_epoch() != BrokerEpoch::NONE;
        if is_registered || !std::mem::take(&mut self.broker.accepts_metadata_loss) {
            return false;
        }
        tracing::warn!(
            reason,
            effect = "the broker sets all its logs aside",
            hint = "run `klamm log rescue`, and remove klamm.accept.metadata.loss",
            "accepting a loss of metadata"
        );
        self.broker.seen.clear();
        self.broker.registration.unclean_shutdown = true;
        self.broker.registration.has_seen_lost_metadata = true;
        self.publisher.replicas().set_all_aside().await
    }

    /// The metadata that the controller must have. This process's image continues that of the earlier ones.
    fn seen(&self) -> Vec<MetadataPosition> {
        match self.publisher.shared().image.load().position() {
            position if position.offset > 0 => vec![position],
            _ => self.broker.seen.clone(),
        }
    }

    fn reject(&self, code: ErrorCode, message: String) {
        self.state.send_modify(|state| {
            state.rejected = Some(code);
            state.rejection = Some(message.into());
        });
    }

    async fn session(&mut self, address: &PeerAddress) -> Ended {
        let slack = self.identity.delays().own_slack();
        let link = match self.openings.open(&self.network, address, slack).await {
            None => return Ended::Opening,
            Some(Ok(link)) => link,
            Some(Err(error)) => {
                self.search.failed(address, error);
                return Ended::Retry;
            }
        };
        let Link { tx, mut rx } = link;
        let epoch = self.publisher.shared().broker_epoch();
        let hello = SessionHello {
            header: Some(self.identity.header(epoch)),
            register: (epoch == BrokerEpoch::NONE).then(|| self.broker.registration.clone()),
            metadata_offset: self.publisher.applied().0,
            seen: self.seen(),
        };
        if !send(&tx, ToController::Hello(hello)).await {
            return Ended::Retry;
        }
        let patience = if epoch == BrokerEpoch::NONE {
            REGISTER_TIMEOUT
        } else {
            RESUME_TIMEOUT
        };
        let reply = timeout(patience + slack, rx.recv()).await.ok().flatten();
        let accepted = match reply.and_then(|reply| reply.message) {
            Some(FromController::Accepted(accepted)) => accepted,
            Some(FromController::NotActive(answer)) => {
                self.search.failed(address, "isn't the active controller");
                self.controllers.note_not_active(&answer);
                return Ended::Retry;
            }
            Some(FromController::Refused(refused)) => {
                if epoch == BrokerEpoch::NONE && self.may_be_for_old_level(address, &refused).await {
                    return Ended::Retry;
                }
                return self.on_refused(address, &refused);
            }
            _ => {
                self.search.failed(address, "gave no response");
                return Ended::Retry;
            }
        };
        if !accepted.cluster_id.is_empty() && !self.identity.learn_cluster(&ClusterId(accepted.cluster_id.clone())) {
            let ours = self.identity.cluster_id().map(|id| id.0).unwrap_or_default();
            let message = format!(
                "this node belongs to cluster {ours}, but the controller {address} belongs to cluster {}: \
                 configure the controllers of this node's cluster, or use an empty data directory",
                accepted.cluster_id
            );
            return Ended::Stranger(message);
        }
        self.search = ControllerSearch::default();
        self.openings = SessionOpenings::default();
        self.controllers.note_active(address);
        let epoch = BrokerEpoch(accepted.broker_epoch);
        self.publisher.shared().broker_epoch.store(epoch.0, Ordering::Release);
        self.state.send_modify(|state| {
            state.broker_epoch = Some(epoch);
            state.open = true;
        });
        tracing::info!(controller = %address, broker_epoch = %epoch, "opened the session with the active controller");
        let every = Duration::from_millis(u64::from(accepted.heartbeat_interval_ms.max(10)));
        let ended = self.serve(address, tx, rx, every).await;
        self.state.send_modify(|state| state.open = false);
        ended
    }

    /// Whether an old format level may have caused the refusal of the registration (LEVEL-1). Another node may have had the
    /// level raised since. So only a refusal that follows the report of a served level is final.
    async fn may_be_for_old_level(&mut self, address: &PeerAddress, refused: &SessionRefused) -> bool {
        let is = |code: ErrorCode| refused.error_code == i32::from(code.code());
        let is_suspect = is(ErrorCode::UnsupportedVersion) || is(ErrorCode::NotController);
        let Some(wait) = self.level_wait.as_ref().filter(|_| is_suspect) else {
            return false;
        };
        let call = QuorumStatusCall {
            header: Some(self.identity.header(BrokerEpoch::NONE)),
            ..QuorumStatusCall::default()
        };
        let Ok(status) = self.network.quorum_status(address, call, REGISTER_TIMEOUT).await else {
            return true;
        };
        match status.level.map(Level) {
            Some(level) if level < Level::OLDEST => {
                self.search = ControllerSearch::default();
                self.state
                    .send_if_modified(|state| !std::mem::replace(&mut state.has_met_old_level, true));
                if is(ErrorCode::NotController) {
                    wait.warn(level, &refused.message);
                } else {
                    wait.ask_for_raise(self.network.as_ref(), &self.identity, address, &status)
                        .await;
                }
            }
            Some(_) | None => self.level_wait = None,
        }
        true
    }

    fn on_refused(&mut self, address: &PeerAddress, refused: &SessionRefused) -> Ended {
        let code = ErrorCode::from_code(i16::try_from(refused.error_code).unwrap_or(-1));
        let message = refused.message.as_str();
        match code {
            // The controller may not have noticed yet that this broker's previous process has exited, so the broker
            // retries. If the refusals last longer than `duplicate_wait`, another running process uses this broker id.
            ErrorCode::DuplicateBrokerRegistration
                if self.state.borrow().broker_epoch.is_none()
                    && self.search.duplicate_for(address) < self.broker.duplicate_wait =>
            {
                tracing::debug!(message, "registration refused, trying again");
                Ended::Retry
            }
            ErrorCode::InconsistentClusterId => Ended::Stranger(message.to_owned()),
            ErrorCode::OffsetOutOfRange
            | ErrorCode::StaleBrokerEpoch
            | ErrorCode::UnsupportedVersion
            | ErrorCode::DuplicateBrokerRegistration => Ended::Rejected(code, message.to_owned()),
            _ => {
                tracing::warn!(
                    error_code = %code,
                    reason = message,
                    "the controller refused this broker's session, trying again"
                );
                Ended::Retry
            }
        }
    }

    fn warn_of_refused(&mut self, addresses: &[String]) {
        for address in addresses {
            if self.refused_addresses.len() < self.broker.registration.listeners.len()
                && self.refused_addresses.insert(address.clone())
            {
                tracing::warn!(
                    address,
                    hint = "check advertised.listeners",
                    "the active controller can't reach this broker's advertised address"
                );
            }
        }
    }

    fn heartbeat(&self) -> Heartbeat {
        let replicas = self.publisher.replicas();
        let pending = replicas.logs().without_progress();
        let offline = replicas.logs().offline_directory_ids();
        let (full_replicas, not_full_replicas) = replicas.full_to_report();
        let shared = self.publisher.shared();
        // A replica is noted as lost before the metadata offset rises, so the offset is read first (EMPTY-1).
        let applied_offset = self.publisher.applied().0;
        Heartbeat {
            applied_offset,
            damaged_replicas: shared.damage.to_report(&shared.image.load(), shared.local),
            lost_replicas: replicas.lost_to_report(),
            want_shutdown: *self.shutdown.borrow(),
            oldest_pending_write_ms: u64::try_from(pending.as_millis()).unwrap_or(u64::MAX),
            log_ends: self.publisher.log_end_reports(),
            offline_directory_ids: offline
                .into_iter()
                .map(|id| metadata::record::uuid_bytes(id.0))
                .collect(),
            offline_replicas: replicas.offline_to_report(),
            full_replicas,
            not_full_replicas,
        }
    }

    async fn serve(
        &mut self,
        address: &PeerAddress,
        tx: mpsc::Sender<BrokerToController>,
        mut rx: LinkReceiver<ControllerToBroker>,
        every: Duration,
    ) -> Ended {
        // The send times of the unanswered heartbeats. Each heartbeat gets one reply, in order.
        let mut unanswered: VecDeque<Instant> = VecDeque::new();
        let (mut renewals, mut confirmations) = (Renewals::default(), Renewals::default());
        let mut beats = interval(every);
        beats.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let (mut silent_beats, mut slack) = (0, Duration::ZERO);
        let mut applied = self.publisher.subscribe();
        let mut offline = self.publisher.replicas().offline_changes();
        self.applier.misfits.borrow_and_update();
        loop {
            let room = self.applier.chunks.capacity() > 0;
            let beat = tokio::select! {
                biased;
                _ = beats.tick() => {
                    silent_beats += 1;
                    true
                }
                changed = self.shutdown.changed() => {
                    if changed.is_err() {
                        return Ended::Retry;
                    }
                    true
                }
                // Reports a newly applied metadata offset at once. The controller delays its response to a metadata
                // change until the brokers have applied it ("promise META" in `docs/reference/promises.md`).
                changed = applied.changed() => changed.is_ok(),
                // Reports offline replicas at once, because the controller must move their leaderships.
                changed = offline.changed() => changed.is_ok(),
                // One such heartbeat is under way at a time, however many clients wait (BARRIER-1).
                () = self.publisher.shared().confirmation.wanted.notified(), if unanswered.is_empty() => true,
                _ = self.applier.misfits.changed() => return Ended::Retry,
                message = rx.recv(), if room => {
                    let Some(message) = message else { return Ended::Retry };
                    silent_beats = 0;
                    match message.message {
                        Some(FromController::Metadata(chunk)) => {
                            if self.applier.chunks.try_send(chunk).is_err() {
                                return Ended::Retry;
                            }
                            false
                        }
                        Some(FromController::Heartbeat(reply)) => {
                            // A controller that is cut off may have named another one since, or none.
                            self.controllers.note_active(address);
                            self.warn_of_refused(&reply.refused_addresses);
                            slack = Duration::from_millis(reply.slack_ms.into());
                            let sent = unanswered.pop_front();
                            // A controller that may be deposed grants no lease, and confirms nothing (CONFIRM-1).
                            if let Some(sent) = sent.filter(|_| reply.lease_ms > 0) {
                                confirmations.answered(sent, MetadataOffset(reply.metadata_offset));
                            }
                            if let Some(sent) = sent.filter(|_| !reply.fenced) {
                                let until = sent + Duration::from_millis(u64::from(reply.lease_ms));
                                renewals.answered(until, MetadataOffset(reply.metadata_offset));
                            }
                            self.state.send_if_modified(|state| {
                                let before = (state.unfenced, state.may_stop, state.remaining_leaderships);
                                state.unfenced = !reply.fenced;
                                state.may_stop = reply.may_stop;
                                state.remaining_leaderships = reply.remaining_leaderships;
                                state.metadata_offset = MetadataOffset(reply.metadata_offset);
                                state.answered = Some(Instant::now());
                                before != (state.unfenced, state.may_stop, state.remaining_leaderships)
                            });
                            // A heartbeat reply doesn't trigger an extra heartbeat, even if this broker is still
                            // fenced.
                            false
                        }
                        Some(FromController::NotActive(answer)) => {
                            self.controllers.note_not_active(&answer);
                            return Ended::Retry;
                        }
                        Some(FromController::Refused(refused)) => return self.on_refused(address, &refused),
                        Some(FromController::Accepted(_)) | None => false,
                    }
                }
            };
            if let Some(until) = renewals.take_applied(self.publisher.applied()) {
                self.publisher.shared().lease.renew(until);
            }
            if let Some(sent) = confirmations.take_applied(self.publisher.applied()) {
                self.publisher.shared().confirmation.confirm(sent);
            }
            if !room {
                // While the queue of metadata to apply is full, this task doesn't read the controller's replies. The
                // missing replies aren't the controller's fault, so the count of unanswered heartbeats is reset.
                silent_beats = 0;
            }
            if every * silent_beats > every * UNANSWERED_BEATS + slack.max(self.identity.delays().own_slack()) {
                tracing::info!(
                    unanswered_heartbeats = silent_beats,
                    effect = "the broker tries the other controllers",
                    "the active controller doesn't answer heartbeats"
                );
                return Ended::Retry;
            }
            if beat {
                applied.borrow_and_update();
                offline.borrow_and_update();
                let heartbeat = self.heartbeat();
                if unanswered.len() >= UNANSWERED_MAX {
                    return Ended::Retry;
                }
                unanswered.push_back(Instant::now());
                if !send(&tx, ToController::Heartbeat(heartbeat)).await {
                    return Ended::Retry;
                }
            }
        }
    }
}

/// Sends a message to the controller. Returns false if the stream is broken.
async fn send(tx: &mpsc::Sender<BrokerToController>, message: ToController) -> bool {
    tx.send(BrokerToController { message: Some(message) }).await.is_ok()
}
