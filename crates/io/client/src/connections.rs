//! Connections to the Kafka listeners of one cluster.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;

use crate::{Client, ClientError, Connector, Dialer};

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
pub struct Connections {
    dialer: Arc<dyn Dialer>,
    connector: Connector,
    client_id: String,
    idle: Mutex<BTreeMap<String, Vec<Client>>>,
}

impl Connections {
    /// Connections that log in with `connector`.
    pub fn new(dialer: Arc<dyn Dialer>, connector: Connector, client_id: &str) -> Self {
        Self {
            dialer,
            connector,
            client_id: client_id.to_owned(),
            idle: Mutex::default(),
        }
    }

    /// Connections to another cluster, over the same network.
    pub fn with_login(&self, connector: Connector, client_id: &str) -> Self {
        Self::new(Arc::clone(&self.dialer), connector, client_id)
    }

    /// Opens a new connection.
    pub async fn open(&self, address: &str) -> Result<Client, ClientError> {
        self.dialer
            .dial(&self.connector, address, &self.client_id, CONNECT_TIMEOUT)
            .await
    }

    /// Takes out an idle connection that is still usable.
    pub fn take_idle(&self, address: &str) -> Option<Client> {
        let mut idle = self.idle.lock();
        let clients = idle.get_mut(address)?;
        clients.retain_mut(|client| client.age() < AGE_MAX && client.is_usable());
        clients.pop()
    }

    /// Closes the idle connections to an address.
    pub fn close_idle(&self, address: &str) {
        self.idle.lock().remove(address);
    }

    /// Keeps a connection for a later call, if there is room.
    pub fn give_back(&self, address: &str, client: Client) {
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
