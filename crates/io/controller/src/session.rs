//! A broker's session on the active controller: registration, heartbeats, the metadata stream, and fencing when the
//! session ends.

use std::sync::Arc;
use std::time::Duration;

use metadata::MetadataImage;
use metadata::proto::control_request::Request;
use metadata::proto::control_response::Response;
use metadata::proto::{ControlResponse, FenceBrokerRequest, Listener, RegisterBrokerRequest};
use rpc::proto::broker_to_controller::Message as FromBroker;
use rpc::proto::controller_to_broker::Message as ToBroker;
use rpc::proto::{BrokerToController, ControllerToBroker, PeerHeader, SessionAccepted, SessionHello, SessionRefused};
use rpc::{DialOutcome, Link, LinkReceiver, PeerAddress, PeerRefusal};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep, sleep_until, timeout, timeout_at};
use types::{Backoff, BrokerEpoch, BrokerId, ErrorCode, MetadataOffset};

use crate::feed::Feed;
use crate::heartbeat::Heartbeats;
use crate::service::Controller;

/// The broker must send its first message within this time.
const HELLO_TIMEOUT: Duration = Duration::from_secs(2);
/// Pause before the controller submits a failed fencing request again.
const FENCE_RETRY: Duration = Duration::from_millis(50);
/// The first pause between two probes of a broker's port. The controller probes the port after the broker's heartbeat
/// stream has closed, to find out whether the broker is dead. The pause is short, because a killed process closes its
/// port within milliseconds. It doubles up to `REDIAL_MAX`, so that a live process isn't flooded with connections.
const REDIAL: Duration = Duration::from_millis(2);
const REDIAL_MAX: Duration = Duration::from_millis(50);
/// Timeout for connecting to a broker's port. A timeout, unlike a refusal, doesn't prove that the broker is dead.
const DIAL_TIMEOUT: Duration = Duration::from_millis(500);

impl Controller {
    /// Spawns [`Self::watch`], which fences a disconnected broker unless it reconnects.
    pub(crate) fn spawn_watch(self: &Arc<Self>, broker: BrokerId, epoch: BrokerEpoch, term: u64) {
        let controller = Arc::clone(self);
        tokio::spawn(async move { controller.watch(broker, epoch, term).await });
    }

    /// Fences a broker that has no heartbeat stream, unless it opens one in time. The broker is fenced as soon as its
    /// port refuses connections, or when its session times out. The timeout runs from the last contact, or from now if
    /// there was no contact in this term. The port is tried repeatedly, because a killed process closes its connections
    /// before its listener.
    async fn watch(&self, broker: BrokerId, epoch: BrokerEpoch, term: u64) {
        if !self.is_unfenced(broker, epoch) {
            self.sessions.remove(broker, epoch);
            return;
        }
        let session = self.sessions.of(broker, epoch);
        let since = session.map_or_else(|| self.sessions.last_sign(broker), |session| session.last_seen);
        let deadline = || self.session_ends(broker, since).max(self.grace_ends().unwrap_or(since));
        let mut backoff = Backoff::new(REDIAL, REDIAL_MAX);
        while self.active_term() == Some(term) && self.is_silent(broker, epoch) {
            let may_dial = self.sessions.early_path_open(broker, epoch) && Instant::now() < deadline();
            if may_dial && timeout_at(deadline(), self.port_refuses(broker)).await == Ok(true) {
                if self.is_silent(broker, epoch) {
                    tracing::info!(%broker, "fencing the broker: its port refuses connections");
                    self.sessions.note_fenced_early(broker, epoch);
                    self.fence(broker, epoch, term, true).await;
                }
                return;
            }
            let (now, deadline) = (Instant::now(), deadline());
            if now >= deadline {
                if self.doubts_itself(broker, now - deadline) {
                    sleep(REDIAL_MAX).await;
                    continue;
                }
                if self.is_silent(broker, epoch) && self.is_unheard_since(broker, epoch, since) {
                    tracing::info!(%broker, "fencing the broker: its session timed out");
                    self.fence(broker, epoch, term, false).await;
                }
                return;
            }
            sleep_until(deadline.min(now + backoff.next_pause())).await;
        }
    }

    /// When the session of a broker that is silent since `since` times out (SLACK-1, SLACK-2).
    pub(crate) fn session_ends(&self, broker: BrokerId, since: Instant) -> Instant {
        self.identity
            .delays()
            .deadline(broker, since, self.config.session_timeout)
    }

    /// A new active controller gives the brokers this time to find it, before it takes leaderships from a live one.
    pub(crate) fn grace(&self) -> Duration {
        self.config.heartbeat_interval * 2
    }

    /// The end of [`Self::grace`] in this term.
    pub(crate) fn grace_ends(&self) -> Option<Instant> {
        Some(self.sessions.term_began()? + self.grace())
    }

    /// Whether the broker is registered with this epoch and unfenced.
    fn is_unfenced(&self, broker: BrokerId, epoch: BrokerEpoch) -> bool {
        self.image()
            .broker(broker)
            .is_some_and(|registration| registration.epoch == epoch && !registration.fenced)
    }

    /// Whether the broker is unfenced with this epoch, but has no open stream to this controller.
    fn is_silent(&self, broker: BrokerId, epoch: BrokerEpoch) -> bool {
        self.is_unfenced(broker, epoch) && self.sessions.of(broker, epoch).is_none_or(|session| !session.open)
    }

    /// A broker may have reconnected and disconnected since the `watch` task started. A newer task then watches it.
    fn is_unheard_since(&self, broker: BrokerId, epoch: BrokerEpoch, since: Instant) -> bool {
        let session = self.sessions.of(broker, epoch);
        session.is_none_or(|session| session.last_seen <= since)
    }

    async fn port_refuses(&self, broker: BrokerId) -> bool {
        let image = self.image();
        // The port of a marked broker may refuse while the broker is alive. Its session has shown whether it does.
        let accepts =
            |epoch| self.sessions.of(broker, epoch).is_some() && self.refused_addresses.of(broker, epoch).is_empty();
        let Some(registration) = image.broker(broker).filter(|it| !it.unreachable || accepts(it.epoch)) else {
            return false;
        };
        let listener = registration.inter_broker_listener(&self.config.inter_broker_listener);
        let Some(listener) = listener else { return false };
        let address = PeerAddress::new(&listener.host, listener.port);
        self.network.dial(&address, DIAL_TIMEOUT).await == DialOutcome::Refused
    }

    async fn fence(&self, broker: BrokerId, epoch: BrokerEpoch, term: u64, port_refuses: bool) {
        // Repeats until the fencing is committed or unnecessary, because a dead broker must not keep its leaderships.
        while self.active_term() == Some(term) && self.is_silent(broker, epoch) {
            self.sessions.remove(broker, epoch);
            let request = FenceBrokerRequest {
                broker_id: broker.0,
                broker_epoch: epoch.0,
                port_refuses,
            };
            match self.submit(Request::FenceBroker(request)).await {
                Ok(_) => return,
                Err(failure) => tracing::info!(%broker, error = %failure, "failed to fence the broker, retrying"),
            }
            sleep(FENCE_RETRY).await;
        }
    }

    /// Serves a broker's stream until the session ends.
    pub(crate) async fn serve_session(&self, link: Link<ControllerToBroker, BrokerToController>) {
        let Link { tx, mut rx } = link;
        let Ok(Some(BrokerToController {
            message: Some(FromBroker::Hello(hello)),
        })) = timeout(HELLO_TIMEOUT + self.identity.delays().own_slack(), rx.recv()).await
        else {
            return;
        };
        // Standby controllers check the cluster id too, because a broker counts how many controllers reject its cluster
        // id before it decides to exit. The broker's release must support the cluster's format level. The broker's
        // release isn't compared with this controller's, because this controller may be the one that runs the wrong
        // release.
        let checked = self.identity.check_cluster(hello.header.as_ref());
        let header = match checked.and_then(|header| self.check_level(header)) {
            Ok(header) => header.clone(),
            Err(refusal) => {
                let code = match refusal {
                    PeerRefusal::Level(..) => ErrorCode::UnsupportedVersion,
                    _ => ErrorCode::InconsistentClusterId,
                };
                let _ = send(&tx, refused(code, &refusal.to_string())).await;
                return;
            }
        };
        let Some(term) = self.active_term() else {
            let _ = send(&tx, ToBroker::NotActive(self.not_active())).await;
            return;
        };
        if self.image().has_old_level() {
            self.note_caller(Some(&header));
            // Brokers of all releases try again after this code.
            let _ = send(&tx, refused(ErrorCode::NotController, &self.adoption_obstacle())).await;
            return;
        }
        match self.admit(&header, hello).await {
            Ok((epoch, applied)) => self.serve(BrokerId(header.node_id), epoch, applied, term, tx, rx).await,
            Err(refusal) => {
                let _ = send(&tx, refusal).await;
            }
        }
    }

    /// Registers a newly started broker process, or resumes the session of one that is already registered.
    async fn admit(&self, header: &PeerHeader, hello: SessionHello) -> Result<(BrokerEpoch, MetadataOffset), ToBroker> {
        let broker = BrokerId(header.node_id);
        if self.is_restoring() && self.image().cluster_id().is_none() {
            // Reading the point takes a while. After this answer the broker retries without a warning for each attempt.
            return Err(ToBroker::NotActive(self.not_active()));
        }
        if self.quorum.may_be_clone() {
            // The broker would upload and delete among the original's objects.
            return Err(ToBroker::NotActive(self.not_active()));
        }
        self.check_seen(broker, &hello).await?;
        let applied = MetadataOffset(hello.metadata_offset);
        let image = self.image();
        if header.broker_epoch >= 0 {
            let epoch = BrokerEpoch(header.broker_epoch);
            return match image.broker(broker) {
                Some(registration) if registration.epoch == epoch => Ok((epoch, applied)),
                // Confirm the leadership before refusing. A deposed controller may lack the newest registration, and
                // its refusal would stop a healthy broker.
                _ if self.quorum.read_barrier().await.is_err() => Err(ToBroker::NotActive(self.not_active())),
                _ => Err(refused(
                    ErrorCode::StaleBrokerEpoch,
                    "another incarnation of this broker is registered",
                )),
            };
        }
        let Some(register) = hello.register else {
            return Err(refused(
                ErrorCode::InvalidRequest,
                "the session's first message has neither a registration nor a broker epoch",
            ));
        };
        let patience = self.config.session_timeout + self.identity.delays().slack(broker);
        let lives = self.sessions.lives(broker, patience) || self.may_live_elsewhere(&image, broker, &register).await;
        let request = RegisterBrokerRequest {
            broker_id: broker.0,
            previous_incarnation_lives: lives,
            ..register
        };
        match self.submit(Request::RegisterBroker(request)).await {
            Ok(ControlResponse {
                response: Some(Response::RegisterBroker(response)),
                ..
            }) => Ok((BrokerEpoch(response.broker_epoch), applied)),
            Ok(response) => Err(ToBroker::Refused(SessionRefused {
                error_code: response.error_code,
                message: response.error_message,
            })),
            Err(_) => Err(ToBroker::NotActive(self.not_active())),
        }
    }

    /// Whether the process registered under this broker id may be alive, although it has no session in this term yet.
    /// That is assumed if its registered address differs from the new process's, and doesn't refuse connections.
    /// Without this check, a second process with the same broker id could replace the live broker's registration right
    /// after a controller election.
    async fn may_live_elsewhere(
        &self,
        image: &MetadataImage,
        broker: BrokerId,
        register: &RegisterBrokerRequest,
    ) -> bool {
        let Some(registered) = image.broker(broker).filter(|registered| !registered.fenced) else {
            return false;
        };
        let timeout = self.config.session_timeout;
        if !self.sessions.may_be_unheard(broker, registered.epoch, timeout) {
            return false;
        }
        let moved = registered
            .inter_broker_listener(&self.config.inter_broker_listener)
            .is_some_and(|old| {
                let same = |new: &Listener| new.host == old.host && new.port == u32::from(old.port);
                !register.listeners.iter().any(same)
            });
        moved && !self.port_refuses(broker).await
    }

    /// Serves one session until the stream closes, the term ends, or the session times out.
    async fn serve(
        &self,
        broker: BrokerId,
        epoch: BrokerEpoch,
        applied: MetadataOffset,
        term: u64,
        tx: mpsc::Sender<ControllerToBroker>,
        mut rx: LinkReceiver<BrokerToController>,
    ) {
        // The term can end while the registration is committed. A standby controller must not accept the session.
        let mut leadership = self.quorum.leadership();
        if self.active_term() != Some(term) {
            let _ = send(&tx, ToBroker::NotActive(self.not_active())).await;
            return;
        }
        let stream = self.sessions.begin(broker, epoch, applied);
        let accepted = SessionAccepted {
            broker_epoch: epoch.0,
            heartbeat_interval_ms: millis(self.config.heartbeat_interval),
            session_timeout_ms: millis(self.config.session_timeout),
            cluster_id: self.identity.cluster_id().map(|id| id.0).unwrap_or_default(),
        };
        let mut heartbeats = Heartbeats::new(self, broker, epoch, &tx);
        if send(&tx, ToBroker::Accepted(accepted)).await {
            let term_ended = async {
                let _ = leadership.wait_for(|now| !now.active || now.term != term).await;
            };
            tokio::select! {
                biased;
                () = term_ended => {
                    let _ = send(&tx, ToBroker::NotActive(self.not_active())).await;
                    return;
                }
                () = heartbeats.serve(&mut rx, stream) => {}
                _ = Feed::new(&tx, applied).run(&self.quorum) => {}
                () = self.watch_addresses(broker, epoch) => {}
            }
        }
        heartbeats.finish().await;
        // A newer stream of the same broker may have replaced this one.
        if self.active_term() != Some(term) || !self.sessions.closed(broker, stream) {
            return;
        }
        self.watch(broker, epoch, term).await;
    }
}

pub(crate) fn millis(duration: Duration) -> u32 {
    u32::try_from(duration.as_millis()).unwrap_or(u32::MAX)
}

fn refused(code: ErrorCode, message: &str) -> ToBroker {
    ToBroker::Refused(SessionRefused {
        error_code: i32::from(code.code()),
        message: message.to_owned(),
    })
}

/// Timeout for sending a message to a broker. It expires if the broker has stopped reading its stream. The broker's
/// session timeout keeps running during the wait.
const SEND_TIMEOUT: Duration = Duration::from_secs(2);

pub(crate) async fn send(tx: &mpsc::Sender<ControllerToBroker>, message: ToBroker) -> bool {
    let sent = timeout(SEND_TIMEOUT, tx.send(ControllerToBroker { message: Some(message) })).await;
    matches!(sent, Ok(Ok(())))
}
