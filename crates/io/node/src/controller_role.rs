//! Starts the metadata quorum and the controller.

use std::io;
use std::sync::Arc;

use config::{MinIsr, ServerConfig};
use controller::raft::{MetadataQuorum, QuorumConfig};
use controller::{Controller, ControllerConfig, FirstUsers, RpcRaftTransport};
use metadata::balance::settings::BalanceSettings;
use metadata::control::{ControlDefaults, KafkaConfigRules};
use metadata::features::first_levels;
use metadata::undo::UndoSettings;
use rpc::{PeerIdentity, Services};
use storage::FileSystem;

use crate::addresses::{controller_listeners, voters};
use crate::clock::{ClusterClock, WithClocks};
use crate::cluster_mark;
use crate::directories::{self, METADATA_LOG, NamedCluster};
use crate::environment::NodeEnvironment;
use crate::error::NodeError;
use crate::ports::Ports;
use crate::restore_source::restore_source;

/// Starts the metadata quorum on this node, and serves the controller's listeners. `named` has the cluster id that was
/// found in the node's directories.
pub(crate) async fn start<P: Ports>(
    config: &Arc<ServerConfig>,
    environment: &NodeEnvironment,
    ports: &Arc<P>,
    identity: &PeerIdentity,
    named: NamedCluster,
    clock: &Arc<ClusterClock>,
) -> Result<Arc<Controller>, NodeError> {
    let listeners = &config.listeners.controller;
    let advertised = controller_listeners(config, &environment.host_name);
    let first = advertised.first().ok_or(NodeError::NoControllerListener)?;
    // Bind the listeners before the quorum starts. A new cluster is created only when all its voters answer, so this
    // node must be reachable first.
    let bound = ports.bind(listeners).await.map_err(NodeError::Port)?;
    let mut quorum_config = QuorumConfig::new(
        config.node_id,
        first.host.clone(),
        first.port,
        config.metadata_log_dir.join(METADATA_LOG),
    );
    if advertised.len() > 1 {
        quorum_config.listeners = advertised;
    }
    quorum_config.listener_name = config.listeners.controller_names.first().cloned().unwrap_or_default();
    quorum_config.cluster_id.clone_from(&config.cluster_id);
    if config.accepts_metadata_loss {
        // If no voter has metadata, the new quorum gets the cluster id of the logs.
        quorum_config.cluster_id = config.cluster_id.clone().or(named.registered);
    } else {
        quorum_config.registered_in = named.registered;
    }
    quorum_config.mark_refusal = cluster_mark::refusal(config, environment);
    quorum_config.accepts_loss = config.accepts_metadata_loss;
    quorum_config.restore_source = restore_source(config, environment);
    quorum_config.formatted_for = named.formatted;
    quorum_config.snapshot_bytes = config.quorum.snapshot_after_bytes;
    quorum_config.voters = voters(config);
    quorum_config.auto_join = config.quorum.auto_join;
    quorum_config.fetch_timeout = config.quorum.fetch_timeout;
    quorum_config.election_timeout = config.quorum.election_timeout;
    quorum_config.election_backoff_max = config.quorum.election_backoff_max;
    quorum_config.delays = identity.delays().clone();
    quorum_config.seed = environment.entropy.quorum_seed();
    environment.threads.set_up(&mut quorum_config);
    let (network, files) = (&environment.network, &environment.file_system);
    let transport = Arc::new(RpcRaftTransport::new(Arc::clone(network), identity.clone()));
    let quorum = MetadataQuorum::start(quorum_config, Arc::clone(files), transport)
        .await
        .map_err(|error| directories::quorum_error(config, files.as_ref(), error))?;
    directories::write_quorum_identity(config, files.as_ref(), quorum.directory_id(), None)?;
    if !config.roles.broker || !config.log_dirs.contains(&config.metadata_log_dir) {
        write_cluster_id(config, files, &quorum);
    }
    cluster_mark::write_when_known(config, files, &quorum);
    let stored = Arc::clone(&quorum.images().borrow().image);
    environment.security.start_with_stored_metadata(config, &stored);
    let controller_config = controller_config(config, environment);
    let (network, identity, ports) = (Arc::clone(network), identity.clone(), Arc::clone(ports));
    let (started, clock) = (quorum.clone(), Arc::clone(clock));
    let serving = quorum.runtime().spawn(async move {
        tokio::spawn(learn_cluster(started.clone(), identity.clone()));
        let controller = Controller::start(started, identity, network, controller_config);
        let services = Services {
            node: Some(controller.quorum().node_id()),
            raft: Some(Arc::clone(&controller) as _),
            controller: Some(Arc::new(WithClocks(Arc::clone(&controller), clock))),
            probes: Some(Arc::clone(&controller) as _),
            ..Services::default()
        };
        ports.serve_controller(bound, &controller, services)?;
        Ok(controller)
    });
    let controller = serving.await.map_err(io::Error::from).flatten();
    controller.map_err(NodeError::Serve)
}

fn controller_config(config: &ServerConfig, environment: &NodeEnvironment) -> ControllerConfig {
    let (security, ids) = (&config.security, environment.entropy.ids());
    ControllerConfig {
        session_timeout: config.sessions.session_timeout,
        heartbeat_interval: config.sessions.heartbeat_interval,
        slow_round_trip: config.sessions.slow_round_trip,
        inter_broker_listener: config.listeners.inter_broker.clone(),
        defaults: ControlDefaults {
            num_partitions: config.topics.num_partitions,
            default_replication_factor: config.topics.default_replication_factor,
            min_insync_replicas: MinIsr::parse(config.defaults.get("min.insync.replicas")),
            unclean_leader_election_enable: config.defaults.get("unclean.leader.election.enable") == Some("true"),
            authorizer: environment.security.authorizer().cloned(),
            keeps_events: true,
            keeps_audit: environment.security.audit.is_on(),
            undo: UndoSettings::of_node(&config.defaults),
            balance: BalanceSettings::of_node(&config.defaults),
        },
        config_rules: Arc::new(KafkaConfigRules::new(config.defaults.clone())),
        rebalance_interval: config
            .replication
            .auto_leader_rebalance_enable
            .then_some(config.replication.leader_imbalance_check_interval),
        mutation_windows: config.controller_quotas,
        first_users: FirstUsers::new(&security.first_users, || ids.new_uuid()),
        first_features: config.quorum.first_features.iter().flat_map(first_levels).collect(),
        token_check_interval: security.tokens.as_ref().map(|tokens| tokens.expiry_check_interval),
        audit: Arc::clone(&environment.security.audit),
        clock: Arc::clone(&environment.clock),
        seed: environment.entropy.controller_seed(),
    }
}

/// Stores the cluster id in `identity` as soon as the quorum knows it. From then on, peers of other clusters are
/// refused.
async fn learn_cluster(quorum: MetadataQuorum, identity: PeerIdentity) {
    let mut cluster_id = quorum.cluster_id();
    if let Ok(known) = cluster_id.wait_for(Option::is_some).await
        && let Some(cluster) = &*known
    {
        let _ = identity.learn_cluster(cluster);
    }
}

/// Writes the cluster id to the `meta.properties` of the metadata log's directory, once the id is known. The broker
/// does the same in its log directories.
fn write_cluster_id(config: &Arc<ServerConfig>, files: &Arc<dyn FileSystem>, quorum: &MetadataQuorum) {
    let (config, files, directory) = (Arc::clone(config), Arc::clone(files), quorum.directory_id());
    let mut cluster_id = quorum.cluster_id();
    tokio::spawn(async move {
        let Ok(cluster) = cluster_id.wait_for(Option::is_some).await.map(|known| known.clone()) else {
            return;
        };
        let written = directories::write_quorum_identity(&config, files.as_ref(), directory, cluster.as_ref());
        if let Err(error) = written {
            tracing::error!(%error, "failed to write the cluster id to meta.properties in metadata.log.dir");
        }
    });
}
