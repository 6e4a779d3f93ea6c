//! Accepts the connections to the HTTP endpoints, and limits their number and duration. The endpoints have no login, so
//! these limits apply to strangers.

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use hyper::server::conn::http1;
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use rpc::SocketBudget;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpListener;
use tokio::time::timeout;

/// How long a client may take to send the headers of its request.
const HEADER_WAIT: Duration = Duration::from_secs(10);
/// The same while all regular places are taken. It is short, so that slow clients can't keep a health check out.
const SPARE_HEADER_WAIT: Duration = Duration::from_secs(1);
/// The longest life of a connection. It ends a response that the client doesn't read.
const CONNECTION_TIME_MAX: Duration = Duration::from_secs(60);
/// The maximum size of a request's headers.
const HEADER_BYTES_MAX: usize = 64 * 1024;

pub(crate) struct HttpListener {
    pub(crate) socket: TcpListener,
    pub(crate) budget: Arc<SocketBudget>,
}

impl HttpListener {
    /// Serves `app` until the runtime ends.
    pub(crate) async fn serve(self, app: Router) {
        loop {
            let (stream, _, place) = self.budget.accept(&self.socket, "klamm.http.listener").await;
            let app = app.clone();
            tokio::spawn(async move {
                // Idle connections can't keep the spare places, so a health check still gets an answer.
                if place.admits(&stream).await {
                    let header_wait = if place.is_spare() {
                        SPARE_HEADER_WAIT
                    } else {
                        HEADER_WAIT
                    };
                    answer(stream, app, header_wait).await;
                }
            });
        }
    }
}

/// Answers one request and closes the connection, so that no connection stays idle.
async fn answer(stream: impl AsyncRead + AsyncWrite + Unpin, app: Router, header_wait: Duration) {
    let connection = http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(header_wait)
        .max_buf_size(HEADER_BYTES_MAX)
        .keep_alive(false)
        .serve_connection(TokioIo::new(stream), TowerToHyperService::new(app));
    // A failure concerns only this client. Logging it would let strangers fill the log.
    let _ = timeout(CONNECTION_TIME_MAX, connection).await;
}

#[cfg(test)]
mod tests {
    use axum::routing::get;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, duplex};
    use tokio::net::TcpStream;
    use tokio::time::Instant;

    use super::*;

    const REQUEST: &str = "GET / HTTP/1.1\r\nHost: a\r\n\r\n";

    fn app(body_bytes: usize) -> Router {
        Router::new().route("/", get(move || async move { "x".repeat(body_bytes) }))
    }

    #[tokio::test(start_paused = true)]
    async fn no_client_keeps_its_connection() {
        for (sent, body_bytes, expected) in [
            ("", 1, HEADER_WAIT),
            ("GET / HTTP/1.1\r\nHo", 1, HEADER_WAIT),
            (REQUEST, 1, Duration::ZERO),
            (REQUEST, 10_000, CONNECTION_TIME_MAX),
        ] {
            let (mut client, server) = duplex(1_000);
            client.write_all(sent.as_bytes()).await.unwrap();
            let start = Instant::now();
            answer(server, app(body_bytes), HEADER_WAIT).await;
            assert_eq!(start.elapsed().as_secs(), expected.as_secs(), "{sent:?}");
        }
    }

    #[tokio::test]
    async fn a_silent_connection_beyond_the_limit_is_closed_and_a_request_is_answered() {
        let socket = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = socket.local_addr().unwrap();
        let _first = TcpStream::connect(address).await.unwrap();
        let mut second = TcpStream::connect(address).await.unwrap();
        let mut asking = TcpStream::connect(address).await.unwrap();
        asking.write_all(REQUEST.as_bytes()).await.unwrap();
        let budget = SocketBudget::new(1, 1);
        tokio::spawn(HttpListener { socket, budget }.serve(app(1)));

        let mut response = String::new();
        asking.read_to_string(&mut response).await.unwrap();
        assert!(response.starts_with("HTTP/1.1 200"), "{response}");
        assert_eq!(second.read(&mut [0]).await.unwrap(), 0);
    }
}
