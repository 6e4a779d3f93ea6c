//! Accepts connections on a controller listener. The first byte after the login separates nodes from Kafka clients.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use login::{Authenticated, Images, NodeSecurity, begins_like_a_node};
use rpc::{ConnectionLimits, ConnectionSlot, GrpcServer, SocketBudget, SocketPlace};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::timeout;

use crate::controller_admins::ControllerAdmins;

/// How long a peer may be silent after its login. Until it speaks, it takes one of the connections for nodes.
const SILENCE: Duration = Duration::from_secs(6);

pub(crate) struct ControllerListener {
    pub(crate) name: String,
    pub(crate) server: GrpcServer,
    pub(crate) admins: Arc<ControllerAdmins>,
    pub(crate) security: Arc<NodeSecurity>,
    pub(crate) images: Images,
    pub(crate) budget: Arc<SocketBudget>,
}

impl ControllerListener {
    pub(crate) async fn accept(self: Arc<Self>, socket: TcpListener, connections: Arc<ConnectionLimits>) {
        loop {
            let (tcp, address, place) = self.budget.accept(&socket, &self.name).await;
            match connections.open(&self.name, address.ip()) {
                // Serve each connection in its own task, so that a peer that sends nothing can't delay the others.
                Ok(slot) => drop(tokio::spawn(Arc::clone(&self).serve(tcp, address, slot, place))),
                Err(limit) => tracing::warn!(
                    peer_address = %address,
                    limit, "refused a connection to the controller: too many connections"
                ),
            }
        }
    }

    async fn serve(
        self: Arc<Self>,
        tcp: TcpStream,
        address: SocketAddr,
        slot: ConnectionSlot,
        place: SocketPlace,
    ) -> Option<()> {
        if !place.admits(&tcp).await {
            return None;
        }
        let api_versions = |header, body| self.admins.clients.api_versions(&self.name, address, header, body);
        let mut peer = match self.security.listener(&self.name) {
            Some(secured) => secured.accept(tcp, address, &self.images, &api_versions).await?,
            None => Authenticated::anonymous(tcp),
        };
        let first_byte = timeout(SILENCE, peer.stream.peek_byte()).await.ok()?.ok()??;
        if !begins_like_a_node(first_byte) {
            let has_caught_up = self.admins.has_caught_up();
            let admitted = self
                .security
                .admit_controller_client(&peer, address.ip(), &self.images, has_caught_up);
            if let Err(reason) = admitted.and_then(|()| self.admins.serve(peer, &self.name, address, place)) {
                tracing::info!(%address, listener = %self.name, reason, "refused a Kafka client of the controller");
            }
            return Some(());
        }
        let (stream, permission) = self
            .security
            .admit_node(peer, &self.name, address, &self.images)
            .await?;
        self.server.serve(stream, slot.with_place(place), permission).await;
        Some(())
    }
}
