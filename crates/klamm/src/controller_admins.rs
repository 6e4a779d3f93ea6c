//! Keeps the Kafka clients of a controller apart from its quorum.
//!
//! ADMIN-2: after its login, a client uses neither the quorum's threads nor the connection limits of nodes. All clients
//! together get at most a quarter of the open files of the controller's listeners.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use broker::{ControllerClients, QuorumMember};
use controller::Controller;
use login::{Authenticated, NodeSecurity};
use metadata::MetadataImage;
use rpc::proto::QuorumStatusReply;
use rpc::{ConnectionLimits, Limits, SocketPlace};
use tokio::runtime::Handle;
use tokio::sync::Semaphore;

use crate::sockets::Sockets;

/// Maximum number of connected clients. They are an operator's tools, with one or two connections each.
const CLIENTS_MAX: usize = 64;

pub(crate) struct ControllerAdmins {
    pub(crate) clients: Arc<ControllerClients>,
    controller: Arc<Controller>,
    connections: Arc<ConnectionLimits>,
    security: Arc<NodeSecurity>,
    /// Half of the connections. Users that ACLs limit get no more, so they can't lock out the super users.
    limited_users: Arc<Semaphore>,
    runtime: Handle,
    has_caught_up: AtomicBool,
}

#[derive(Debug)]
struct Member(Arc<Controller>);

impl QuorumMember for Member {
    fn image(&self) -> Arc<MetadataImage> {
        Arc::clone(&self.0.quorum().images().borrow().image)
    }

    fn status(&self) -> QuorumStatusReply {
        self.0.describe_quorum()
    }
}

impl ControllerAdmins {
    /// Starts to follow the controller's metadata. `limits` are those of the configuration.
    pub(crate) fn start(sockets: &Sockets, controller: &Arc<Controller>, mut limits: Limits) -> Arc<Self> {
        limits.max = limits.max.min(CLIENTS_MAX).min(sockets.shares.nodes / 2);
        let (identity, clock) = (controller.identity().clone(), Arc::clone(controller.clock()));
        let member = Arc::new(Member(Arc::clone(controller)));
        let admins = Arc::new(Self {
            clients: ControllerClients::new(&sockets.config, &sockets.security, identity, clock, member),
            controller: Arc::clone(controller),
            security: Arc::clone(&sockets.security),
            limited_users: Arc::new(Semaphore::new(limits.max.div_ceil(2))),
            connections: ConnectionLimits::new(limits),
            runtime: sockets.runtime.clone(),
            has_caught_up: AtomicBool::new(false),
        });
        sockets.runtime.spawn(Arc::clone(&admins).follow_metadata());
        sockets.runtime.spawn(admins.clients.report_events());
        if let Some(reports) = admins.clients.report_audit() {
            sockets.runtime.spawn(reports);
        }
        admins
    }

    async fn follow_metadata(self: Arc<Self>) {
        let mut images = self.controller.quorum().images();
        images.mark_changed();
        while images.changed().await.is_ok() {
            self.clients.refresh();
            self.note_progress();
        }
    }

    fn note_progress(&self) {
        let quorum = self.controller.quorum();
        let (committed, applied) = (quorum.committed_elsewhere(), quorum.images().borrow().index);
        let is_active = quorum.leadership().borrow().active;
        if is_active || (1..=applied).contains(&committed) {
            self.has_caught_up.store(true, Ordering::Release);
        }
    }

    /// Whether the controller has had all committed metadata at some time since its start.
    pub(crate) fn has_caught_up(&self) -> bool {
        self.note_progress();
        self.has_caught_up.load(Ordering::Acquire)
    }

    /// Serves an admitted client in a new task (ADMIN-2). The error is the reason why there is no room for it.
    pub(crate) fn serve(
        &self,
        peer: Authenticated,
        listener: &str,
        address: SocketAddr,
        place: SocketPlace,
    ) -> Result<(), &'static str> {
        if place.is_spare() {
            return Err("the remaining open files are kept for nodes");
        }
        let limiting = self
            .security
            .authorizer()
            .filter(|it| !it.is_super_user(&peer.principal));
        let share = limiting.map(|_| Arc::clone(&self.limited_users).try_acquire_owned());
        let share = share
            .transpose()
            .map_err(|_| "the remaining connections are kept for super users")?;
        let slot = self.connections.open(listener, address.ip());
        let slot = slot.map_err(|_| "too many clients are connected")?.with_place(place);
        let serving = self.clients.serve(peer, listener, address);
        self.runtime.spawn(async move {
            serving.await;
            drop((slot, share));
        });
        Ok(())
    }
}
