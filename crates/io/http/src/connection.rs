//! Answers the requests of one connection.

use std::convert::Infallible;
use std::net::IpAddr;
use std::sync::atomic::AtomicUsize;
use std::time::Duration;

use axum::Router;
use axum::body::{Body, HttpBody as _, to_bytes};
use axum::http::StatusCode;
use axum::response::{IntoResponse as _, Response};
use hyper::Request;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::{Service as _, service_fn};
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::timeout;

use crate::memory::{HttpMemory, Room, WeakRoom};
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
    pub(crate) memory: HttpMemory,
}

/// Answers requests until the client or a limit ends the connection.
pub(crate) async fn answer(stream: impl AsyncRead + AsyncWrite + Unpin, app: Router, terms: Terms) {
    let app = TowerToHyperService::new(app);
    let (memory, sending, written_bytes) = (&terms.memory, &Mutex::default(), AtomicUsize::new(0));
    let service = service_fn(|mut request: Request<Incoming>| {
        request.extensions_mut().insert(terms.peer);
        if let Some(user) = &terms.user {
            request.extensions_mut().insert(user.clone());
        }
        let response = app.call(request);
        async move { Ok::<_, Infallible>(with_room(response.await?, memory, sending).await) }
    });
    let connection = http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(terms.header_wait)
        .max_buf_size(HEADER_BYTES_MAX)
        .keep_alive(terms.reuse == Reuse::KeepAlive)
        .serve_connection(
            TokioIo::new(WriteDeadline::new(stream, WRITE_WAIT, &written_bytes)),
            service,
        );
    // A failure concerns only this client. Logging it would let strangers fill the log.
    let life = match terms.reuse {
        Reuse::Never => WRITE_WAIT,
        Reuse::KeepAlive => Duration::MAX,
    };
    tokio::select! {
        _ = timeout(life, connection) => {}
        () = memory.until_too_slow(|| sending.lock().bytes(), &written_bytes) => {}
    }
}

/// Gives a response its room, or else replaces it by a refusal. A route may put the [`Room`] of its work among the
/// response's extensions. That one then passes to the body. A stream keeps its own up to date.
async fn with_room(response: Response, memory: &HttpMemory, sending: &Mutex<WeakRoom>) -> Response {
    let (mut head, body) = response.into_parts();
    let room = head.extensions.remove::<Room>();
    if body.size_hint().exact().is_none() {
        *sending.lock() = room.as_ref().map(Room::downgrade).unwrap_or_default();
        return Response::from_parts(head, body);
    }
    let Ok(bytes) = to_bytes(body, usize::MAX).await else {
        return StatusCode::INTERNAL_SERVER_ERROR.into_response();
    };
    let held = match room {
        Some(room) if room.bytes() >= bytes.len() && memory.room_of(&bytes).is_none() => room.fit(bytes),
        _ => memory.hold(bytes),
    };
    match held {
        Ok(bytes) => {
            *sending.lock() = memory.room_of(&bytes).unwrap_or_default();
            Response::from_parts(head, Body::from(bytes))
        }
        Err(shortage) => (StatusCode::SERVICE_UNAVAILABLE, format!("{shortage}\n")).into_response(),
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use axum::Extension;
    use axum::routing::{get, post};
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, duplex};
    use tokio::time::{Instant, sleep};

    use super::*;
    use crate::{Purpose, read_body};

    /// Sends `sent`, and reads nothing until the connection has ended. Returns its life in seconds, and the responses.
    async fn exchange(reuse: Reuse, sent: &str) -> (u64, String) {
        exchange_in(&HttpMemory::fixed(1 << 20), reuse, sent).await
    }

    async fn exchange_in(memory: &HttpMemory, reuse: Reuse, sent: &str) -> (u64, String) {
        let form = |bytes_max| {
            let memory = memory.clone();
            post(move |body: Body| async move {
                let read = read_body(body, bytes_max, &memory).await;
                read.map(drop).map_err(|refusal| (refusal.status, refusal.text))
            })
        };
        let app = Router::new()
            .route(
                "/",
                get(async |Extension(Peer(peer)): Extension<Peer>| peer.to_string()),
            )
            .route("/large", get(async || "x".repeat(1_000_000)))
            .route("/slow", get(async || sleep(2 * WRITE_WAIT).await))
            .route("/form", form(4))
            .route("/upload", form(1 << 20));
        let terms = Terms {
            peer: Peer(Ipv4Addr::LOCALHOST.into()),
            user: None,
            reuse,
            header_wait: HEADER_WAIT,
            memory: memory.clone(),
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

    fn upload(declared: usize, sent: usize) -> String {
        let body = "x".repeat(sent);
        format!("POST /upload HTTP/1.1\r\nContent-Length: {declared}\r\n\r\n{body}")
    }

    #[tokio::test(start_paused = true)]
    async fn a_body_or_a_response_beyond_the_memory_is_refused_with_the_limit() {
        let memory = HttpMemory::of_node(|| 800_000);
        for (sent, status) in [(request("/large"), 503), (upload(150_000, 150_000), 413)] {
            let (_, received) = exchange_in(&memory, Reuse::Never, &sent).await;
            assert!(received.starts_with(&format!("HTTP/1.1 {status}")), "{received:.100}");
            assert!(received.contains("klamm.memory.limit.bytes"), "{received}");
        }
        let (_, received) = exchange_in(&memory, Reuse::Never, &upload(90_000, 90_000)).await;
        assert!(received.starts_with("HTTP/1.1 200"), "{received}");
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_client_gives_its_memory_to_one_that_waits() {
        let memory = HttpMemory::fixed(1 << 20);
        for (sent, purpose) in [
            (request("/large"), Purpose::Work),
            (upload(100_000, 50_000), Purpose::Request),
        ] {
            let other = async {
                sleep(Duration::from_secs(9)).await;
                assert!(memory.used_bytes(purpose) >= 100_000);
                memory.reserve(purpose, 100_000).await.unwrap();
            };
            let ((life, _), ()) = tokio::join!(exchange_in(&memory, Reuse::KeepAlive, &sent), other);
            assert_eq!(life, 10);
        }
    }
}
