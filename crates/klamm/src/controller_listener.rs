//! Accepts connections on a controller listener. That listener serves only other nodes, not Kafka clients.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use login::{Authenticated, Images, NodeSecurity};
use rpc::{ConnectionLimits, ConnectionSlot, GrpcServer};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::sleep;

/// The pause after a failed accept. The usual cause is the limit of open files, so an immediate retry would also fail.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

pub(crate) struct ControllerListener {
    pub(crate) name: String,
    pub(crate) server: GrpcServer,
    pub(crate) security: Arc<NodeSecurity>,
    pub(crate) images: Images,
}

impl ControllerListener {
    pub(crate) async fn accept(self: Arc<Self>, socket: TcpListener, connections: Arc<ConnectionLimits>) {
        loop {
            match socket.accept().await {
                Ok((tcp, address)) => {
                    let address = SocketAddr::new(address.ip().to_canonical(), address.port());
                    match connections.open(&self.name, address.ip()) {
                        // Serve each connection in its own task, so that a peer that sends nothing can't delay the
                        // others.
                        Ok(slot) => drop(tokio::spawn(Arc::clone(&self).serve(tcp, address, slot))),
                        Err(limit) => tracing::warn!(
                            peer_address = %address,
                            limit, "refused a connection to the controller: too many connections"
                        ),
                    }
                }
                Err(error) => {
                    tracing::warn!(%error, "could not accept a connection on the controller listener; retrying");
                    sleep(ACCEPT_PAUSE).await;
                }
            }
        }
    }

    async fn serve(self: Arc<Self>, tcp: TcpStream, address: SocketAddr, slot: ConnectionSlot) -> Option<()> {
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
        self.server.serve(stream, slot, permission).await;
        Some(())
    }
}
