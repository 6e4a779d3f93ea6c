//! Accepts connections on a controller listener. That listener serves only other nodes, not Kafka clients.

use std::net::SocketAddr;
use std::sync::Arc;

use login::{Authenticated, Images, NodeSecurity};
use rpc::{ConnectionLimits, ConnectionSlot, GrpcServer, SocketBudget, SocketPlace};
use tokio::net::{TcpListener, TcpStream};

pub(crate) struct ControllerListener {
    pub(crate) name: String,
    pub(crate) server: GrpcServer,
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
        let peer = match self.security.listener(&self.name) {
            // The last argument of `accept` answers ApiVersions requests during the login. It returns `None` here,
            // because Klamm nodes never send that request.
            Some(secured) => {
                secured
                    .accept(tcp, address, &self.images, &|_, _| Box::pin(async { None }))
                    .await?
            }
            None => Authenticated::anonymous(tcp),
        };
        let (stream, permission) = self
            .security
            .admit_node(peer, &self.name, address, &self.images)
            .await?;
        self.server.serve(stream, slot.with_place(place), permission).await;
        Some(())
    }
}
