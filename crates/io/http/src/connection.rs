//! Answers the requests of one connection.

use std::net::IpAddr;
use std::time::Duration;

use axum::Router;
use hyper::Request;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::{Service as _, service_fn};
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::timeout;

use crate::write_deadline::WriteDeadline;

/// How long a client may take to send the headers of a request. It also limits the pause between two requests.
pub(crate) const HEADER_WAIT: Duration = Duration::from_secs(10);
/// How long a client may leave a response unread. It is also the longest life of a connection for one request.
const WRITE_WAIT: Duration = Duration::from_secs(60);
/// The maximum size of a request's headers.
const HEADER_BYTES_MAX: usize = 64 * 1024;

/// How long a listener's connections stay open.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reuse {
    /// A connection is closed after one response, so that none stays idle.
    Never,
    /// A connection can carry many requests, and a response can go on while the client reads it.
    KeepAlive,
}

/// The client's address. Every request has it as an extension.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Peer(pub IpAddr);

/// The user that the client's certificate names. Each request of such a client has it as an extension.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CertifiedUser(pub String);

/// Who has connected, and what the connection may do.
pub(crate) struct Terms {
    pub(crate) peer: Peer,
    pub(crate) user: Option<CertifiedUser>,
    pub(crate) reuse: Reuse,
    pub(crate) header_wait: Duration,
}

/// Answers requests until the client or a limit ends the connection.
pub(crate) async fn answer(stream: impl AsyncRead + AsyncWrite + Unpin, app: Router, terms: Terms) {
    let app = TowerToHyperService::new(app);
    let service = service_fn(move |mut request: Request<Incoming>| {
        request.extensions_mut().insert(terms.peer);
        if let Some(user) = &terms.user {
            request.extensions_mut().insert(user.clone());
        }
        app.call(request)
    });
    let connection = http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(terms.header_wait)
        .max_buf_size(HEADER_BYTES_MAX)
        .keep_alive(terms.reuse == Reuse::KeepAlive)
        .serve_connection(TokioIo::new(WriteDeadline::new(stream, WRITE_WAIT)), service);
    // A failure concerns only this client. Logging it would let strangers fill the log.
    match terms.reuse {
        Reuse::Never => drop(timeout(WRITE_WAIT, connection).await),
        Reuse::KeepAlive => drop(connection.await),
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use axum::Extension;
    use axum::body::Body;
    use axum::routing::{get, post};
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, duplex};
    use tokio::time::{Instant, sleep};

    use super::*;
    use crate::read_body;

    /// Sends `sent`, and reads nothing until the connection has ended. Returns its life in seconds, and the responses.
    async fn exchange(reuse: Reuse, sent: &str) -> (u64, String) {
        let app = Router::new()
            .route(
                "/",
                get(async |Extension(Peer(peer)): Extension<Peer>| peer.to_string()),
            )
            .route("/large", get(async || "x".repeat(1_000_000)))
            .route("/slow", get(async || sleep(2 * WRITE_WAIT).await))
            .route("/form", post(async |body: Body| read_body(body, 4).await));
        let terms = Terms {
            peer: Peer(Ipv4Addr::LOCALHOST.into()),
            user: None,
            reuse,
            header_wait: HEADER_WAIT,
        };
        let (mut client, server) = duplex(200_000);
        client.write_all(sent.as_bytes()).await.unwrap();
        let start = Instant::now();
        answer(server, app, terms).await;
        let mut received = String::new();
        client.read_to_string(&mut received).await.unwrap();
        (start.elapsed().as_secs(), received)
    }

    fn request(path: &str) -> String {
        format!("GET {path} HTTP/1.1\r\nHost: a\r\n\r\n")
    }

    #[tokio::test(start_paused = true)]
    async fn no_client_keeps_its_connection() {
        for (sent, once, kept_alive) in [
            (String::new(), 10, 10),
            ("GET / HTTP/1.1\r\nHo".to_owned(), 10, 10),
            (request("/"), 0, 10),
            (request("/large"), 60, 60),
            (request("/slow"), 60, 130),
        ] {
            assert_eq!(exchange(Reuse::Never, &sent).await.0, once, "{sent:?}");
            assert_eq!(exchange(Reuse::KeepAlive, &sent).await.0, kept_alive, "{sent:?}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn each_request_of_a_connection_knows_the_peer() {
        for (reuse, count) in [(Reuse::Never, 1), (Reuse::KeepAlive, 2)] {
            let (_, received) = exchange(reuse, &request("/").repeat(2)).await;
            assert_eq!(received.matches("127.0.0.1").count(), count, "{received}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn headers_and_bodies_are_bounded() {
        let form = |length: u8, body: &str| format!("POST /form HTTP/1.1\r\nContent-Length: {length}\r\n\r\n{body}");
        for (sent, status) in [
            (form(4, "abcd"), 200),
            (form(5, "abcde"), 413),
            (form(4, "ab"), 408),
            (
                format!("GET / HTTP/1.1\r\nA: {}", "a".repeat(2 * HEADER_BYTES_MAX)),
                431,
            ),
        ] {
            let (_, received) = exchange(Reuse::KeepAlive, &sent).await;
            assert!(received.starts_with(&format!("HTTP/1.1 {status}")), "{received}");
        }
    }
}
