//! Accepts connections, and limits their number.

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use rpc::SocketBudget;
use tls::Stream;
use tokio::net::{TcpListener, TcpStream};
use tokio::time::timeout;

use crate::connection::{CertifiedUser, HEADER_WAIT, Peer, Reuse, Terms, answer};
use crate::memory::HttpMemory;

/// The wait for headers while all regular places are taken. It is short, so that slow clients can't keep a health check
/// out.
const SPARE_HEADER_WAIT: Duration = Duration::from_secs(1);

/// A bound socket with the rules for its connections.
#[derive(Debug)]
pub struct HttpListener {
    /// The listener's name in the log.
    pub name: &'static str,
    /// The bound socket.
    pub socket: TcpListener,
    /// The places for connections. One in a spare place gets a single response.
    pub budget: Arc<SocketBudget>,
    /// The certificate. `None` means plain HTTP.
    pub tls: Option<Arc<tls::Server>>,
    /// Whether connections stay open between requests.
    pub reuse: Reuse,
    /// Each response has a room there until it is written.
    pub memory: HttpMemory,
}

impl HttpListener {
    /// Serves `app` until the runtime ends.
    pub async fn serve(self, app: Router) {
        loop {
            let (tcp, address, place) = self.budget.accept(&self.socket, self.name).await;
            let (reuse, header_wait) = if place.is_spare() {
                (Reuse::Never, SPARE_HEADER_WAIT)
            } else {
                (self.reuse, HEADER_WAIT)
            };
            let (app, tls, memory) = (app.clone(), self.tls.clone(), self.memory.clone());
            tokio::spawn(async move {
                // Idle connections can't keep the spare places, so a health check still gets an answer.
                if place.admits(&tcp).await
                    && let Ok(Some((stream, user))) = timeout(header_wait, open(tcp, tls)).await
                {
                    let terms = Terms {
                        peer: Peer(address.ip()),
                        user,
                        reuse,
                        header_wait,
                        memory,
                    };
                    answer(stream, app, terms).await;
                }
            });
        }
    }
}

/// Runs the TLS handshake, if the listener has TLS.
async fn open(tcp: TcpStream, tls: Option<Arc<tls::Server>>) -> Option<(Stream, Option<CertifiedUser>)> {
    // Otherwise a small event could wait for the acknowledgement of the one before. A failure only adds that delay.
    let _ = tcp.set_nodelay(true);
    let Some(server) = tls else {
        return Some((Stream::plain(tcp), None));
    };
    let accepted = tls::panics::contain(server.accept(tcp)).await.ok()?.ok()?;
    // A node's certificate may be valid only for a server.
    (!accepted.is_node).then_some((accepted.stream, accepted.principal.map(CertifiedUser)))
}

#[cfg(test)]
mod tests {
    use axum::routing::get;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

    use super::*;

    #[tokio::test]
    async fn a_silent_connection_beyond_the_limit_is_closed_and_a_request_is_answered() {
        let socket = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = socket.local_addr().unwrap();
        let _first = TcpStream::connect(address).await.unwrap();
        let mut second = TcpStream::connect(address).await.unwrap();
        let mut asking = TcpStream::connect(address).await.unwrap();
        asking.write_all(b"GET / HTTP/1.1\r\nHost: a\r\n\r\n").await.unwrap();
        let listener = HttpListener {
            name: "test",
            socket,
            budget: SocketBudget::new(1, 1),
            tls: None,
            reuse: Reuse::KeepAlive,
            memory: HttpMemory::fixed(0),
        };
        tokio::spawn(listener.serve(Router::new().route("/", get(async || "x"))));

        let mut response = String::new();
        asking.read_to_string(&mut response).await.unwrap();
        assert!(response.starts_with("HTTP/1.1 200"), "{response}");
        assert!(response.contains("connection: close"), "{response}");
        assert_eq!(second.read(&mut [0]).await.unwrap(), 0);
    }
}
