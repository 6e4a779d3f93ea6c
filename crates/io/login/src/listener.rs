//! The login on a listener with TLS, SASL or both.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use access::{Groups, Principal};
use auditing::Collector;
use bytes::Bytes;
use futures::FutureExt as _;
use metadata::proto::{AuditKind, AuditRecord, AuditResource};
use sasl::Mechanism;
use tls::Stream;
use tls::panics::contain;
use tokio::io::Interest;
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep, timeout};
use types::{Clock, ErrorCode};
use wire::FrameReader;

use crate::credentials::{Images, ScramCredentials};
use crate::exchange::{ApiVersions, Exchange};
use crate::failure::{Failure, shortened};
use crate::greeting::has_client_id_of_node;
use crate::mechanisms::{Offer, refusal_text};
use crate::metrics::LoginMetrics;
use crate::pending::{DEADLINE, PendingLogins};
use crate::reload::AcceptedWith;
use crate::session::Session;
use crate::subjects::ReservedNames;
use crate::token_groups::GroupRules;

/// The size limit of a SASL frame from a peer that says it is a node. It keeps the nodes' places small.
const NODE_FRAME_BYTES_MAX: usize = 64 << 10;
/// Enough for a node's ClientHello.
const FIRST_BYTES: usize = 2_048;
/// After this wait, a login begins only if its client is still there.
const LONG_WAIT: Duration = Duration::from_secs(1);

/// A listener with TLS, SASL or both.
#[derive(Debug)]
pub struct SecuredListener {
    pub(crate) name: String,
    pub(crate) tls: Option<Arc<tls::Server>>,
    /// Counts how often the stores of `tls` were replaced while the node started (STORES-1).
    pub(crate) replacements: Arc<AtomicU64>,
    /// The enabled SASL mechanisms. Empty without SASL.
    pub(crate) offers: Vec<Offer>,
    pub(crate) scram: ScramCredentials,
    pub(crate) reserved: Option<ReservedNames>,
    /// Whether other nodes log in to this listener with OAuth tokens.
    pub(crate) has_nodes_with_tokens: bool,
    pub(crate) groups: GroupRules,
    pub(crate) login_max_bytes: usize,
    pub(crate) failure_delay: Duration,
    pub(crate) pending: PendingLogins,
    /// Peers that say they are nodes don't wait behind clients. The claim gives them no rights.
    pub(crate) pending_nodes: PendingLogins,
    /// Each HTTP request logs in, also on an open connection, so these don't wait behind new clients either.
    pub(crate) pending_http: PendingLogins,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) metrics: LoginMetrics,
    pub(crate) audit: Arc<Collector>,
}

/// A connection that has finished its login, with the peer's identity.
#[derive(Debug)]
pub struct Authenticated {
    /// The connection.
    pub stream: Stream,
    /// The peer's identity.
    pub principal: Principal,
    /// The stores of the handshake. `None` without TLS.
    pub stores: Option<AcceptedWith>,
    /// The session of the SASL login. `None` without SASL.
    pub session: Option<Box<Session>>,
    /// `Ok` if the peer announced itself as a cluster node and its TLS certificate is trusted. `Err(Some(_))` has the
    /// reason why a node's certificate was refused. `Err(None)` if the peer presented no certificate, or didn't
    /// announce itself as a node. `None` without TLS.
    pub(crate) node_certificate: Option<Result<(), Option<tls::HandshakeError>>>,
}

/// The details of a login attempt so far. They are logged if the login fails.
#[derive(Debug, Default)]
pub(crate) struct Attempt {
    pub(crate) mechanism: Option<Mechanism>,
    pub(crate) user: Option<String>,
    is_renewal: bool,
}

impl Authenticated {
    /// Wraps a connection to a PLAINTEXT listener, which needs no login.
    #[must_use]
    pub fn anonymous(tcp: TcpStream) -> Self {
        Self {
            stores: None,
            stream: Stream::plain(tcp),
            principal: Principal::anonymous(),
            session: None,
            node_certificate: None,
        }
    }

    /// Whether the peer may send Kafka requests as a client. Returns false if its certificate was accepted as that of a
    /// cluster node, because such a certificate may be valid only for TLS server authentication.
    #[must_use]
    pub fn may_be_client(&self) -> bool {
        self.node_certificate != Some(Ok(()))
    }

    /// The groups of the peer's token.
    #[must_use]
    pub fn token_groups(&self) -> Arc<Groups> {
        self.session
            .as_ref()
            .map(|session| session.token_groups())
            .unwrap_or_default()
    }

    /// Whether the peer may manage delegation tokens. The peer must have authenticated itself, and not with a
    /// delegation token.
    #[must_use]
    pub fn may_use_tokens(&self) -> bool {
        match &self.session {
            Some(session) => session.token_id.is_none(),
            None => self.principal != Principal::anonymous(),
        }
    }
}

impl SecuredListener {
    /// Runs the TLS handshake and the SASL login. A failure is logged and closes the connection.
    pub async fn accept(
        self: &Arc<Self>,
        tcp: TcpStream,
        peer: SocketAddr,
        images: &Images,
        api_versions: ApiVersions<'_>,
    ) -> Option<Authenticated> {
        let _ = tcp.set_nodelay(true);
        // A connection counts as a pending login only after it has sent its first byte.
        let (pending, frame_bytes_max) = if timeout(DEADLINE, self.seems_from_node(&tcp)).await.ok()?? {
            (&self.pending_nodes, self.login_max_bytes.min(NODE_FRAME_BYTES_MAX))
        } else {
            (&self.pending, self.login_max_bytes)
        };
        let (mut attempt, arrived) = (Attempt::default(), Instant::now());
        let login = async {
            if arrived.elapsed() >= LONG_WAIT && has_closed(&tcp) {
                return Err(Failure::NotBegun);
            }
            contain(self.log_in(tcp, frame_bytes_max, images, api_versions, &mut attempt)).await?
        };
        let outcome = pending.run(peer.ip(), login).await;
        let accepted = self.report(peer, &attempt, outcome)?;
        self.audit_login(peer.ip(), &attempt, &accepted.principal);
        Some(accepted)
    }

    /// Waits for the peer's first bytes, and returns whether they look like a node's.
    async fn seems_from_node(&self, tcp: &TcpStream) -> Option<bool> {
        // `readable` wouldn't wait, because tokio treats a newly accepted socket as readable until the first read.
        let mut first = vec![0; FIRST_BYTES];
        let count = tcp.peek(&mut first).await.ok()?;
        first.truncate(count);
        Some(match self.tls {
            Some(_) => tls::seems_from_node(&first),
            None => has_client_id_of_node(&first),
        })
    }

    async fn log_in(
        self: &Arc<Self>,
        tcp: TcpStream,
        frame_bytes_max: usize,
        images: &Images,
        api_versions: ApiVersions<'_>,
        attempt: &mut Attempt,
    ) -> Result<Authenticated, Failure> {
        let stores = AcceptedWith::current(&self.replacements);
        let mut peer = match &self.tls {
            None => Authenticated::anonymous(tcp),
            Some(tls) => {
                let accepted = tls.accept(tcp).await?;
                Authenticated {
                    stores: Some(stores),
                    stream: accepted.stream,
                    principal: accepted
                        .principal
                        .map_or_else(Principal::anonymous, |name| Principal { name }),
                    session: None,
                    node_certificate: Some(accepted.is_node.then_some(()).ok_or(accepted.node_refusal)),
                }
            }
        };
        if !self.offers.is_empty() {
            let mut reader = FrameReader::new(frame_bytes_max);
            let mut exchange = Exchange::new(&mut peer.stream, &mut reader);
            let handshake = exchange.after_api_versions(api_versions).await?;
            let session = self
                .authenticate(&mut exchange, handshake, images, None, attempt)
                .await?;
            peer.principal = Principal {
                name: session.user.clone(),
            };
            peer.session = Some(Box::new(session));
        }
        Ok(peer)
    }

    /// Runs the SASL login, beginning with the SaslHandshake request. The response to a failed login is delayed by
    /// `failure_delay`. `earlier` is the current session if the client re-authenticates.
    pub(crate) async fn authenticate(
        self: &Arc<Self>,
        exchange: &mut Exchange<'_>,
        handshake: Bytes,
        images: &Images,
        earlier: Option<&Session>,
        attempt: &mut Attempt,
    ) -> Result<Session, Failure> {
        let outcome = self.open_session(exchange, handshake, images, earlier, attempt).await;
        if let Err(failure) = &outcome {
            sleep(self.failure_delay).await;
            let _ = match failure {
                Failure::Mechanism(_) => {
                    self.answer_handshake(exchange, ErrorCode::UnsupportedSaslMechanism)
                        .await
                }
                _ => exchange.refuse(refusal_text(failure, attempt.mechanism)).await,
            };
        }
        outcome
    }

    async fn open_session(
        self: &Arc<Self>,
        exchange: &mut Exchange<'_>,
        handshake: Bytes,
        images: &Images,
        earlier: Option<&Session>,
        attempt: &mut Attempt,
    ) -> Result<Session, Failure> {
        let began = Instant::now();
        attempt.is_renewal = earlier.is_some();
        let name = exchange.read_handshake(handshake)?;
        let offer = self
            .offers
            .iter()
            .find(|offer| offer.mechanism().name() == name.as_str());
        let offer = offer.ok_or_else(|| Failure::Mechanism(shortened(&name)))?;
        attempt.mechanism = Some(offer.mechanism());
        self.answer_handshake(exchange, ErrorCode::None).await?;
        if earlier.is_some_and(|earlier| earlier.mechanism != offer.mechanism()) {
            exchange.receive().await?;
            return Err(Failure::Changed("the SASL mechanism"));
        }
        let proof = self.verify(offer, exchange, images, attempt).await?;
        if earlier
            .is_some_and(|earlier| earlier.user != proof.user || earlier.token_id.is_some() != proof.token_id.is_some())
        {
            return Err(Failure::Changed("principals"));
        }
        let left = |at_ms: i64| Duration::from_millis(at_ms.saturating_sub(self.clock.now().0).try_into().unwrap_or(0));
        let lifetime = proof.expires_at_ms.map(left).into_iter().chain(offer.max_session).min();
        exchange.send(&proof.last_message, lifetime).await?;
        Ok(Session {
            listener: Arc::clone(self),
            images: Arc::clone(images),
            mechanism: offer.mechanism(),
            identity: proof.identity,
            user: proof.user,
            token_groups: Arc::new(proof.token_groups),
            scram: proof.scram,
            token_id: proof.token_id,
            is_provisional: proof.is_provisional,
            issued_at_ms: proof.issued_at_ms,
            token_ends_at: (proof.issued_at_ms.and(proof.expires_at_ms))
                .and_then(|at_ms| Instant::now().checked_add(left(at_ms))),
            ends_at: lifetime.and_then(|lifetime| Instant::now().checked_add(lifetime)),
            renewed_at: earlier.map(|_| began),
        })
    }

    async fn answer_handshake(&self, exchange: &mut Exchange<'_>, error: ErrorCode) -> Result<(), Failure> {
        let names = self
            .offers
            .iter()
            .map(|offer| offer.mechanism().name().into())
            .collect();
        exchange.answer_handshake(error, names).await
    }

    /// Counts a login in the metrics. If the login has failed, logs the reason.
    pub(crate) fn report<T>(&self, address: SocketAddr, attempt: &Attempt, outcome: Result<T, Failure>) -> Option<T> {
        if outcome.as_ref().is_err_and(Failure::is_quiet) {
            return None;
        }
        let is_tls = self.offers.is_empty() || matches!(outcome, Err(Failure::Tls(_)));
        let mechanism = attempt
            .mechanism
            .map_or(if is_tls { "TLS" } else { "none" }, Mechanism::name);
        let result = match outcome {
            Ok(_) if attempt.is_renewal => "reauthentication",
            Ok(_) => "success",
            Err(_) => "failure",
        };
        self.metrics.count_login(&self.name, mechanism, result);
        let (listener, user) = (&self.name, attempt.user.as_deref());
        // The reason may contain text that the client sent. It is logged as a string, so that control characters are
        // escaped.
        let log = |failure: Failure| {
            let reason = failure.to_string();
            tracing::info!(%address, %listener, %mechanism, user, reason, "failed authentication");
            self.audit.count(|| {
                let text = format!("failed to log in on {listener} with {mechanism}: {reason}");
                let record = AuditRecord::new(AuditKind::FailedLogin, mechanism, text);
                self.signed(record, address.ip(), user)
            });
        };
        outcome.map_err(log).ok()
    }

    /// Counts a successful login in the audit trail.
    pub(crate) fn audit_login(&self, peer: IpAddr, attempt: &Attempt, principal: &Principal) {
        self.audit.count(|| {
            let mechanism = attempt.mechanism.map_or("TLS", Mechanism::name);
            let text = format!("logged in on {} with {mechanism}", self.name);
            let record = AuditRecord::new(AuditKind::Login, mechanism, text);
            self.signed(record, peer, Some(&principal.name))
        });
    }

    fn signed(&self, record: AuditRecord, peer: IpAddr, user: Option<&str>) -> AuditRecord {
        AuditRecord {
            principal: user.map(|name| format!("User:{name}")).unwrap_or_default(),
            host: peer.to_canonical().to_string(),
            ..record.on(AuditResource::new("listener", &self.name))
        }
    }
}

fn has_closed(tcp: &TcpStream) -> bool {
    matches!(tcp.ready(Interest::READABLE).now_or_never(), Some(Ok(ready)) if ready.is_read_closed())
}
