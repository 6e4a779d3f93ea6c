//! Runs the [`::node`] crate for `klamm server`, with this machine's real sockets, disks, clock and threads.

use std::sync::Arc;

use ::node::{Entropy, Node, NodeEnvironment, NodeError, NodeThreads, check_directories};
use broker::SystemClock;
use config::ServerConfig;
use http_server::{HttpListener, Reuse};
use login::NodeSecurity;
use metadata::levels::Release;
use rpc::SocketBudget;
use storage::{RealFileSystem, with_file_budget};
use types::{BootId, Clock, random_uuid};

use crate::bucket_command::open_bucket;
use crate::error_text::{directory_error, port_error};
use crate::http::{self, NodeHealth};
use crate::listening::bind;
use crate::memory_watch::MemoryWatch;
use crate::open_files::FileShares;
use crate::sockets::Sockets;
use crate::strimzi::AgentPorts;
use crate::{load_watch, mounts, node_console, node_registry};

/// Starts the node's roles (broker, controller or both). The HTTP endpoints start first, so that `/readyz` can report
/// the reason if a role has to wait for other nodes.
pub(crate) async fn start(
    mut config: ServerConfig,
    memory: MemoryWatch,
    agent: Option<&AgentPorts>,
) -> anyhow::Result<Node<Sockets>> {
    let registry = node_registry::bind_ports(&mut config).await?;
    let config = Arc::new(config);
    let clock: Arc<dyn Clock> = Arc::new(SystemClock);
    let security = Arc::new(NodeSecurity::start(&config, &clock).await?);
    let health = NodeHealth::new(Arc::clone(&config), Arc::clone(&security));
    load_watch::start(Arc::clone(&health))?;
    if let Some(agent) = agent {
        agent.serve(&config, Arc::clone(&health)).await?;
    }
    let shares = FileShares::of_process();
    if let Some(endpoint) = &config.http_listener {
        let bound = bind(endpoint, &config.listeners, config.network.listen_backlog).await;
        let listener = HttpListener {
            name: "klamm.http.listener",
            socket: bound.map_err(|error| port_error("klamm.http.listener", &error.into()))?,
            budget: SocketBudget::new(shares.http, shares.http),
            tls: None,
            reuse: Reuse::Never,
            memory: health.memory.clone(),
        };
        http::serve(listener, Arc::clone(&health));
    }
    let host_name = host_name();
    let console = node_console::start(&config, &host_name, shares.console, &health.memory).await?;
    let environment = NodeEnvironment {
        release: Release::current(),
        network: Arc::new(security.network.clone()),
        dialer: Arc::new(broker::TcpDialer),
        bucket: config.bucket.as_ref().map(open_bucket).transpose()?,
        security: Arc::clone(&security),
        file_system: with_file_budget(Arc::new(RealFileSystem), shares.logs),
        clock,
        entropy: Entropy::System,
        boot_id: boot_id(),
        missing_mount: mounts::missing_mount(&config.metadata_log_dir),
        host_name,
        threads: NodeThreads::Own,
    };
    let sockets = Arc::new(Sockets {
        config: Arc::clone(&config),
        health: Arc::clone(&health),
        security,
        shares,
        memory,
        console,
        registry: registry.into(),
        runtime: tokio::runtime::Handle::current(),
    });
    let node = Node::start(config, environment, sockets).await.map_err(advised)?;
    health.set_started();
    Ok(node)
}

/// Takes the steps of [`start`] that can refuse a setting, except for those that open a port or write.
pub(crate) async fn check(config: &ServerConfig) -> anyhow::Result<()> {
    let clock: Arc<dyn Clock> = Arc::new(SystemClock);
    NodeSecurity::start(config, &clock)
        .await?
        .check_identity_provider()
        .await?;
    node_console::check(config, &host_name()).await?;
    node_registry::check(config).await?;
    check_directories(config, &RealFileSystem).map_err(advised)
}

fn host_name() -> String {
    rustix::system::uname().nodename().to_string_lossy().into_owned()
}

/// Attaches the responsible configuration key to directory and port errors, so that the error message can show which
/// file or variable sets that key.
pub(crate) fn advised(error: NodeError) -> anyhow::Error {
    match error {
        NodeError::Directory { key, refusal } => directory_error(key, &refusal.into()),
        NodeError::Port(error) => port_error("listeners", &error.into()),
        other => other.into(),
    }
}

/// Reads the kernel's boot id, which shows whether the machine has rebooted. Unsynced writes don't survive a
/// reboot. Tests set `KLAMM_BOOT_ID` to simulate a power cut.
fn boot_id() -> BootId {
    #[expect(clippy::disallowed_methods, reason = "the binary is where the environment is read")]
    let given = std::env::var("KLAMM_BOOT_ID").ok();
    // If no boot id is available, use a random one. The node then treats every start as a recovery from a power cut,
    // which is safe but slow.
    let id = given
        .or_else(platform::boot_id)
        .unwrap_or_else(|| random_uuid(rand::random).to_string());
    BootId(id.trim().to_owned())
}
