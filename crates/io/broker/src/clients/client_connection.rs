//! What the broker knows about one connection of a client.

use std::net::{IpAddr, SocketAddr};
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use access::{Groups, Principal, Requester};
use auditing::{Collector, ConnectionUses, Use};
use metadata::proto::{Origin, TokenGroups};
use parking_lot::Mutex;
use replicas::{DeferredRecords, Reservation};
use tokio::time::Instant;
use types::TopicIdPartition;

use super::client_groups::ClientGroups;
use super::client_usage::UsageMeter;
use super::{KnownDepartures, QuotaClient, SharedTimer};
use crate::apis::{FetchTarget, RecentSession};

/// A client's connection.
#[derive(Debug)]
pub struct ClientConnection {
    /// The name of the listener that accepted the connection. Metadata responses return the brokers' addresses on this
    /// listener.
    pub listener: String,
    /// The client's address.
    pub address: IpAddr,
    /// The client's port.
    pub port: u16,
    /// The client's identity.
    pub principal: Principal,
    /// The groups of the client's token.
    pub(crate) groups: ClientGroups,
    /// The client id of the latest request that had one.
    pub(crate) client_id: Mutex<String>,
    /// The sums of the audit trail that the connection adds to.
    uses: ConnectionUses,
    /// The user's last disconnection before the connection began.
    pub(crate) disconnected_at_ms: Option<i64>,
    /// Whether the client may manage delegation tokens. It must have authenticated, but not with a delegation token.
    pub may_use_tokens: bool,
    /// The connection's id, unique in this process.
    pub id: u64,
    /// When the connection was accepted.
    pub opened: Instant,
    /// The client's software name and version, if its ApiVersions request included them.
    pub software: OnceLock<ClientSoftware>,
    /// The end of the client's throttle time. Until then, the broker reads nothing from the connection (KIP-219).
    pub muted_until: Mutex<Option<Instant>>,
    /// What the connection has used lately.
    pub(super) meter: Arc<Mutex<UsageMeter>>,
    /// Locked by a Produce request while it waits for a check or for the transaction coordinator before appending. The
    /// connection reads no further request meanwhile, so appends stay in order (CONN-7). OffsetCommit locks it, too.
    pub(crate) pending_append: tokio::sync::Mutex<()>,
    /// The connection's stream, unless it is simulated.
    pub(crate) stream: Weak<Mutex<crate::network::BufferedStream>>,
    /// The CPU time of the connection's last measured step of work on records, or 0 (CONN-10).
    pub(crate) step_nanos: AtomicU64,
    /// The partition that the connection's task is appending to right now.
    pub(crate) appending: Arc<Mutex<Option<TopicIdPartition>>>,
    /// The memory of the records in the next response. A fetch is always the oldest request of its connection (CONN-5).
    pub(crate) response_room: Mutex<Option<Reservation>>,
    /// The records for the places in the next response, in their order.
    pub(crate) deferred: Mutex<Vec<DeferredRecords>>,
    /// The connection's fetch session.
    pub(crate) recent_session: RecentSession,
    /// The partition that the next Fetch reads first (FETCH-API-4).
    pub(crate) left_out: Mutex<Option<FetchTarget>>,
    /// Whether a stranded leader has refused a batch since the connection's last Metadata request (STALL-1).
    pub(crate) is_sent_away: AtomicBool,
    /// Whether `request_percentage` has delayed the connection since its last fetch.
    pub(crate) was_out_of_time: AtomicBool,
    /// Whether a response to ConsumerGroupHeartbeat has had an assignment.
    pub(crate) got_assignment: AtomicBool,
    /// The departures of brokers that need no further notice on this connection (DEPART-3).
    pub(crate) known_departures: KnownDepartures,
    /// For the deadlines of the requests that wait.
    pub(crate) timer: SharedTimer,
}

/// A client's software (KIP-511).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ClientSoftware {
    /// The software's name, for example `apache-kafka-java`.
    pub name: String,
    /// The software's version, for example `4.4.0`.
    pub version: String,
}

impl ClientConnection {
    /// Creates the state of a newly accepted client connection.
    #[must_use]
    pub fn new(listener: &str, peer: SocketAddr, id: u64) -> Self {
        Self {
            listener: listener.to_owned(),
            address: peer.ip(),
            port: peer.port(),
            principal: Principal::anonymous(),
            groups: ClientGroups::default(),
            client_id: Mutex::default(),
            uses: ConnectionUses::default(),
            disconnected_at_ms: None,
            may_use_tokens: false,
            id,
            opened: Instant::now(),
            software: OnceLock::new(),
            muted_until: Mutex::default(),
            meter: Arc::default(),
            pending_append: tokio::sync::Mutex::default(),
            stream: Weak::new(),
            step_nanos: AtomicU64::new(0),
            appending: Arc::default(),
            response_room: Mutex::default(),
            deferred: Mutex::default(),
            recent_session: RecentSession::default(),
            left_out: Mutex::default(),
            is_sent_away: AtomicBool::new(false),
            was_out_of_time: AtomicBool::new(false),
            got_assignment: AtomicBool::new(false),
            known_departures: KnownDepartures::default(),
            timer: SharedTimer::default(),
        }
    }

    /// Whether the client is librdkafka, or a binding of it for another language.
    pub(crate) fn is_librdkafka(&self) -> bool {
        let software = self.software.get();
        software.is_some_and(|it| it.name.contains("rdkafka") || it.name.starts_with("confluent-kafka"))
    }

    /// The client's principal and address, for the authorizer.
    #[must_use]
    pub fn requester<'a>(&'a self, token_groups: Option<&'a Groups>) -> Requester<'a> {
        Requester {
            principal: &self.principal,
            token_groups: token_groups.unwrap_or(Groups::none()),
            host: self.address,
        }
    }

    /// The client's principal and address, for a request that is forwarded to the controller.
    pub(crate) fn origin(&self) -> Origin {
        Origin {
            user: self.principal.name.clone(),
            host: self.address.to_canonical().to_string(),
            token_groups: TokenGroups::of(&self.groups.of_token()),
            client_id: self.client_id.lock().clone(),
        }
    }

    /// Counts a request in the audit trail.
    #[inline]
    pub(crate) fn count_use(&self, audit: &Collector, usage: Use, name: &str, bytes: usize) {
        self.uses.count(audit, usage, name, bytes, || self.origin());
    }

    /// The user and client id by which quotas are looked up. The client id is a parameter because it may differ between
    /// the requests of one connection.
    pub(crate) fn quota_client<'a>(&'a self, client_id: Option<&'a str>) -> QuotaClient<'a> {
        QuotaClient {
            user: &self.principal.name,
            client_id: client_id.unwrap_or_default(),
        }
    }

    /// Throttles the client: nothing is read from the connection for this time (KIP-219).
    pub fn mute(&self, wait: Duration) {
        if !wait.is_zero() {
            let until = Instant::now() + wait;
            let mut muted = self.muted_until.lock();
            let added = muted.map_or(wait, |before| until.saturating_duration_since(before).min(wait));
            self.meter.lock().uncounted_throttle += added;
            *muted = (*muted).max(Some(until));
        }
    }

    /// The end of the throttle time, if the client is throttled.
    #[must_use]
    pub fn muted(&self) -> Option<Instant> {
        self.muted_until.lock().filter(|until| *until > Instant::now())
    }
}
