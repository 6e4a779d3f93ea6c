//! What a broker takes from its node, and the parts that are built from that alone.

use std::sync::Arc;

use bucket::Bucket;
use client::Dialer;
use config::ServerConfig;
use coordinators::{LeaderCalls, PeerCall};
use login::NodeSecurity;
use metadata::proto::Listener;
use replicas::{BlockingPool, BrokerShared, ControllerClient, FoundLogs, LogManager, ReplicaFetchers, ReplicaManager};
use rpc::{Network, PeerAddress, PeerIdentity};
use storage::FileSystem;
use types::{BootId, Clock, NewUuid};

/// Everything that a broker needs from outside: disk, network, clock, configuration.
#[derive(Debug)]
pub struct BrokerEnvironment {
    /// The node's configuration.
    pub config: Arc<ServerConfig>,
    /// The file system that holds the data directories.
    pub file_system: Arc<dyn FileSystem>,
    /// The connections to other nodes.
    pub network: Arc<dyn Network>,
    /// The connections on which the node is a Kafka client: those of mirrors.
    pub dialer: Arc<dyn Dialer>,
    /// The object store that `klamm.bucket.url` names.
    pub bucket: Option<Arc<dyn Bucket>>,
    /// The keystores, truststores and login mechanisms, loaded from `config.security`.
    pub security: Arc<NodeSecurity>,
    /// This node's identity in messages to other nodes.
    pub identity: PeerIdentity,
    /// The wall clock.
    pub clock: Arc<dyn Clock>,
    /// The operating system's boot id, which changes at every reboot.
    pub boot_id: BootId,
    /// The pool for blocking work.
    pub pool: BlockingPool,
    /// The source of random ids.
    pub new_uuid: Arc<dyn NewUuid>,
    /// The configured controllers.
    pub controllers: Vec<PeerAddress>,
    /// The advertised listeners.
    pub advertised: Vec<Listener>,
    /// The name of the listener for other brokers.
    pub inter_broker_listener: String,
}

impl BrokerEnvironment {
    pub(crate) fn leader_calls<Call: PeerCall>(&self, shared: &Arc<BrokerShared>) -> LeaderCalls<Call> {
        LeaderCalls::new(shared, &self.network, &self.identity, &self.inter_broker_listener)
    }

    pub(crate) fn replicas(
        &self,
        shared: &Arc<BrokerShared>,
        logs: LogManager,
        found: FoundLogs,
    ) -> Arc<ReplicaManager> {
        let (network, listener) = (Arc::clone(&self.network), self.inter_broker_listener.clone());
        let fetchers = ReplicaFetchers::new(Arc::clone(shared), network, self.identity.clone(), listener);
        let (defaults, pool) = (self.config.defaults.clone(), self.pool.clone());
        ReplicaManager::new(Arc::clone(shared), Arc::new(logs), fetchers, defaults, pool, found.logs)
    }

    pub(crate) fn controller_client(&self, shared: &Arc<BrokerShared>) -> Arc<ControllerClient> {
        let listener = self.config.listeners.controller_names.first();
        Arc::new(ControllerClient::new(
            Arc::clone(&self.network),
            self.identity.clone(),
            Arc::clone(shared),
            self.controllers.clone(),
            listener.cloned().unwrap_or_default(),
        ))
    }
}
