//! The router's state: the known brokers, and the idle connections to them.
//!
//! A call takes its connection out of the router, and gives it back only after the response. So calls can run at the
//! same time, and a call that fails or is dropped closes its connection. The router starts no task.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use parking_lot::Mutex;
use types::ErrorCode;
use wire::ApiKey;

use crate::{ApiRange, Call, Client, ClientError, Connector, Dialer, Dialing, Reply, TopicPartition};

/// The idle connections that are kept to one address: one for each task of a mirror that asks questions.
const IDLE_PER_ADDRESS: usize = 3;
/// The addresses for which an expiring router keeps connections.
const ADDRESSES_MAX: usize = 64;
/// An expiring router doesn't use an older connection again. Kafka's answers don't name their broker, so a connection
/// that an outdated name has led to the wrong one would otherwise stay.
const AGE_MAX: Duration = Duration::from_secs(30);

/// Checks that a new connection leads to the right cluster.
pub trait Proof: Debug + Send + Sync {
    /// After an error, the connection is closed without any other request.
    fn check<'a>(&'a self, client: &'a mut Client) -> BoxFuture<'a, Result<(), ClientError>>;
}

/// Routes requests to the brokers of one cluster.
#[derive(Debug)]
pub struct Router {
    dialer: Arc<dyn Dialer>,
    connector: Connector,
    client_id: String,
    pub(super) bootstrap: Vec<String>,
    pub(super) timeout: Duration,
    is_expiring: bool,
    /// Only the router for a mirror's source has one.
    proof: Option<Arc<dyn Proof>>,
    pub(super) state: Mutex<State>,
}

#[derive(Debug, Default)]
pub(super) struct State {
    pub(super) brokers: BTreeMap<i32, String>,
    pub(super) leaders: BTreeMap<TopicPartition, i32>,
    idle: BTreeMap<String, Vec<Client>>,
    /// Questions go to the brokers in turn, so that one with outdated metadata can't mislead for long.
    pub(super) turn: usize,
}

impl Router {
    /// A router that knows only the `bootstrap` servers. `timeout` is the usual limit for a connection or a response.
    pub fn new(
        dialer: Arc<dyn Dialer>,
        connector: Connector,
        client_id: &str,
        bootstrap: Vec<String>,
        timeout: Duration,
    ) -> Self {
        Self {
            dialer,
            connector,
            client_id: client_id.to_owned(),
            bootstrap,
            timeout,
            is_expiring: false,
            proof: None,
            state: Mutex::default(),
        }
    }

    /// Limits the age and the number of idle connections, for a router that lives as long as a broker.
    pub fn expiring(mut self) -> Self {
        self.is_expiring = true;
        self
    }

    /// Applies the rules for a mirror's source. Each connection must pass `proof` first. FindCoordinator is never sent,
    /// because it would create `__consumer_offsets` there (MIR-2).
    pub fn for_source(mut self, proof: Arc<dyn Proof>) -> Self {
        self.proof = Some(proof);
        self.expiring()
    }

    /// The network, for a router to another cluster.
    pub fn dialer(&self) -> Arc<dyn Dialer> {
        Arc::clone(&self.dialer)
    }

    /// The usual limit for a connection or a response.
    pub fn timeout(&self) -> Duration {
        self.timeout
    }

    /// The ids of the known brokers, in ascending order.
    pub fn ids(&self) -> Vec<i32> {
        self.state.lock().brokers.keys().copied().collect()
    }

    /// A broker's address, as `host:port`.
    pub fn address(&self, broker: i32) -> Option<String> {
        self.state.lock().brokers.get(&broker).cloned()
    }

    /// Replaces the known brokers. Idle connections to other addresses are closed, unless they expire anyway.
    pub fn set_brokers(&self, brokers: BTreeMap<i32, String>) {
        let mut state = self.state.lock();
        if !self.is_expiring {
            state.idle.retain(|address, _| brokers.values().any(|it| it == address));
        }
        state.brokers = brokers;
    }

    /// Sends a request to one broker, and never repeats it. `timeout` applies to connecting, and again to the response.
    pub fn send<'a>(
        &'a self,
        address: &'a str,
        call: Call<'a>,
        timeout: Duration,
    ) -> BoxFuture<'a, Result<Reply, ClientError>> {
        Box::pin(async move {
            if self.proof.is_some() && call.api.key == ApiKey::FindCoordinator as i16 {
                return Err(ClientError::Barred {
                    code: ErrorCode::InvalidRequest,
                    message: "a mirror must not send FindCoordinator to its source".to_owned(),
                });
            }
            let mut client = self.take(address, timeout).await?;
            let reply = client.send(call, timeout).await?;
            self.give_back(client);
            Ok(reply)
        })
    }

    /// The API versions that a broker supports. Its connection stays open.
    pub async fn ranges(&self, address: &str) -> Result<Vec<ApiRange>, ClientError> {
        let client = self.take(address, self.timeout()).await?;
        let ranges = client.ranges().to_vec();
        self.give_back(client);
        Ok(ranges)
    }

    /// Opens a new connection for the caller alone.
    pub fn open<'a>(&'a self, address: &'a str, wait: Duration) -> Dialing<'a> {
        Box::pin(async move {
            let mut client = self
                .dialer
                .dial(&self.connector, address, &self.client_id, wait)
                .await?;
            if let Some(proof) = &self.proof {
                proof.check(&mut client).await?;
            }
            Ok(client)
        })
    }

    /// Takes out an idle connection, or else opens one.
    pub fn take<'a>(&'a self, address: &'a str, wait: Duration) -> Dialing<'a> {
        match self.take_idle(address) {
            Some(client) => Box::pin(std::future::ready(Ok(client))),
            None => self.open(address, wait),
        }
    }

    /// Keeps a connection for a later call, if there is room.
    pub fn give_back(&self, client: Client) {
        let idle = &mut self.state.lock().idle;
        if self.is_expiring && idle.len() >= ADDRESSES_MAX && !idle.contains_key(client.address()) {
            idle.pop_first();
        }
        let clients = idle.entry(client.address().to_owned()).or_default();
        if clients.len() < IDLE_PER_ADDRESS {
            clients.push(client);
        }
    }

    /// Closes the idle connections to an address.
    pub fn close_idle(&self, address: &str) {
        self.state.lock().idle.remove(address);
    }

    pub(super) fn take_idle(&self, address: &str) -> Option<Client> {
        let mut state = self.state.lock();
        let clients = state.idle.get_mut(address)?;
        clients.retain_mut(|client| (!self.is_expiring || client.age() < AGE_MAX) && client.is_usable());
        clients.pop()
    }
}
