//! Connections to the Kafka listeners of one cluster.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use client::{Client, ClientError, Connector, Dialer};
use parking_lot::Mutex;

/// The limit for connecting and logging in.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// The idle connections that are kept to one address: one for each task of a mirror that asks questions.
const IDLE_PER_ADDRESS: usize = 3;
/// The addresses for which connections are kept.
const ADDRESSES_MAX: usize = 64;
/// An older connection isn't used again. Kafka's answers don't name their broker, so a connection that an outdated name
/// has led to the wrong one would otherwise stay.
const AGE_MAX: Duration = Duration::from_secs(30);

/// Opens connections, and keeps idle ones.
#[derive(Debug)]
pub(super) struct Connections {
    dialer: Arc<dyn Dialer>,
    connector: Connector,
    client_id: String,
    idle: Mutex<BTreeMap<String, Vec<Client>>>,
}

impl Connections {
    pub(super) fn new(dialer: Arc<dyn Dialer>, connector: Connector, client_id: &str) -> Self {
        Self {
            dialer,
            connector,
            client_id: client_id.to_owned(),
            idle: Mutex::default(),
        }
    }

    /// Connections to another cluster, over the same network.
    pub(super) fn with_login(&self, connector: Connector, client_id: &str) -> Self {
        Self::new(Arc::clone(&self.dialer), connector, client_id)
    }

    pub(super) async fn open(&self, address: &str) -> Result<Client, ClientError> {
        self.dialer
            .dial(&self.connector, address, &self.client_id, CONNECT_TIMEOUT)
            .await
    }

    pub(super) fn take_idle(&self, address: &str) -> Option<Client> {
        let mut idle = self.idle.lock();
        let clients = idle.get_mut(address)?;
        clients.retain_mut(|client| client.age() < AGE_MAX && client.is_usable());
        clients.pop()
    }

    pub(super) fn close_idle(&self, address: &str) {
        self.idle.lock().remove(address);
    }

    pub(super) fn give_back(&self, address: &str, client: Client) {
        let mut idle = self.idle.lock();
        if idle.len() >= ADDRESSES_MAX && !idle.contains_key(address) {
            idle.pop_first();
        }
        let clients = idle.entry(address.to_owned()).or_default();
        if clients.len() < IDLE_PER_ADDRESS {
            clients.push(client);
        }
    }
}
