//! Tests the limits for clients that aren't authenticated, with plain sockets.

use std::net::{IpAddr, Ipv4Addr};

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::sleep;

use super::*;
use crate::connections::{ConnectionLimits, Limits};

const HERE: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

fn at_most(max: usize) -> Arc<ConnectionLimits> {
    ConnectionLimits::new(Limits {
        max,
        max_per_address: max,
        ..Limits::default()
    })
}

async fn connected(server: &GrpcServer, limits: &Arc<ConnectionLimits>) -> TcpStream {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
    let (accepted, _) = listener.accept().await.unwrap();
    let slot = limits.open("A", HERE).unwrap();
    let server = server.clone();
    tokio::spawn(async move { server.serve(Connection::plain(accepted), slot, None).await });
    client
}

async fn a_connection_is_possible(limits: &Arc<ConnectionLimits>) {
    let freed = async {
        while limits.open("A", HERE).is_err() {
            sleep(Duration::from_millis(5)).await;
        }
    };
    timeout(Duration::from_secs(20), freed).await.unwrap();
}

/// The server's SETTINGS frame, which it sends first.
async fn settings(client: &mut TcpStream) -> Vec<(u16, u32)> {
    let mut header = [0; 9];
    client.read_exact(&mut header).await.unwrap();
    assert_eq!(header[3], 4, "SETTINGS");
    let length = u32::from_be_bytes([0, header[0], header[1], header[2]]);
    let mut payload = vec![0; length as usize];
    client.read_exact(&mut payload).await.unwrap();
    let one = |bytes: &[u8]| {
        let value = u32::from_be_bytes(bytes[2..6].try_into().unwrap());
        (u16::from_be_bytes([bytes[0], bytes[1]]), value)
    };
    payload.as_chunks::<6>().0.iter().map(|entry| one(entry)).collect()
}

#[tokio::test]
async fn a_connection_counts_until_it_ends_and_receives_the_servers_limits() {
    let server = GrpcServer::start(Services::default());
    let limits = at_most(1);
    let mut client = connected(&server, &limits).await;
    client.write_all(PREFACE).await.unwrap();
    client.write_all(&[0, 0, 0, 4, 0, 0, 0, 0, 0]).await.unwrap();
    let settings = settings(&mut client).await;
    for wanted in [(3, CONCURRENT_STREAMS), (5, FRAME_BYTES), (6, HEADER_LIST_BYTES)] {
        assert!(settings.contains(&wanted), "{wanted:?} of {settings:?}");
    }
    assert_eq!(limits.open("A", HERE).unwrap_err(), "max.connections");
    drop(client);
    a_connection_is_possible(&limits).await;
}

#[tokio::test]
async fn connections_of_nodes_have_their_own_limit() {
    let mut server = GrpcServer::start(Services::default());
    server.node_permits = Arc::new(Semaphore::new(1));
    let limits = at_most(9);
    let mut first = connected(&server, &limits).await;
    first.write_all(PREFACE).await.unwrap();
    first.write_all(&[0, 0, 0, 4, 0, 0, 0, 0, 0]).await.unwrap();
    settings(&mut first).await;
    let mut second = connected(&server, &limits).await;
    second.write_all(PREFACE).await.unwrap();
    let end = timeout(Duration::from_secs(20), second.read(&mut [0; 9]))
        .await
        .unwrap();
    assert!(matches!(end, Ok(0) | Err(_)), "{end:?}");
}

#[tokio::test]
async fn a_connection_without_the_http2_preface_is_closed() {
    let mut server = GrpcServer::start(Services::default());
    server.handshake = Duration::from_millis(100);
    let limits = at_most(1);
    for said in [&b""[..], b"PRI * HT", b"GET / HTTP/1.1\r\n\r\n", b"PRI * HTTP/1.1\r\n"] {
        let mut client = connected(&server, &limits).await;
        client.write_all(said).await.unwrap();
        let mut rest = Vec::new();
        let end = timeout(Duration::from_secs(20), client.read_to_end(&mut rest))
            .await
            .unwrap();
        assert!(matches!(end, Ok(0) | Err(_)), "{end:?}");
        a_connection_is_possible(&limits).await;
    }
}

/// CVE-2023-44487: it costs a client almost nothing to open streams and reset them at once.
#[tokio::test]
async fn the_connection_of_a_client_that_keeps_resetting_streams_is_closed() {
    let server = GrpcServer::start(Services::default());
    let limits = at_most(1);
    let mut client = connected(&server, &limits).await;
    client.write_all(PREFACE).await.unwrap();
    client.write_all(&[0, 0, 0, 4, 0, 0, 0, 0, 0]).await.unwrap();
    let mut flood = Vec::new();
    for stream in (1..20_000_u32).step_by(2) {
        // HEADERS with END_HEADERS: POST, http, path /; then RST_STREAM with CANCEL.
        flood.extend_from_slice(&[0, 0, 3, 1, 4]);
        flood.extend_from_slice(&stream.to_be_bytes());
        flood.extend_from_slice(&[0x83, 0x86, 0x84]);
        flood.extend_from_slice(&[0, 0, 4, 3, 0]);
        flood.extend_from_slice(&stream.to_be_bytes());
        flood.extend_from_slice(&[0, 0, 0, 8]);
    }
    // The server may close the connection before all bytes are written.
    let (mut source, mut sink) = client.into_split();
    let writing = tokio::spawn(async move {
        let _ = sink.write_all(&flood).await;
        sink
    });
    let mut rest = Vec::new();
    let end = timeout(Duration::from_secs(20), source.read_to_end(&mut rest)).await;
    assert!(end.is_ok(), "the connection stays open");
    drop((source, writing));
    a_connection_is_possible(&limits).await;
}
