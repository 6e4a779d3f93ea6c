//! Tests the stream against a plain rustls client, and against a peer that breaks the rules.

use std::io::IoSlice;
use std::sync::Arc;

use aws_lc_rs::aead::{AES_128_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use config::security::TlsConfig;
use rustls::ContentType::{self, Alert, ApplicationData, Handshake};
use rustls::{AlertDescription, ClientConnection, ConnectionTrafficSecrets};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio_rustls::client::TlsStream;

use crate::tests::support::{fails, list, meet_rustls, peer, rustls_client, sockets};
use crate::{Client, Server, Stream};

const SUITES: [&str; 6] = [
    "TLS_AES_128_GCM_SHA256",
    "TLS_AES_256_GCM_SHA384",
    "TLS_CHACHA20_POLY1305_SHA256",
    "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256",
    "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384",
    "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256",
];
const TLS13: &str = SUITES[0];
const TLS12: &str = SUITES[3];

async fn pair(suite: &str, fragment: Option<usize>) -> (Stream, TlsStream<TcpStream>) {
    let server = Server::new(&TlsConfig {
        cipher_suites: list(suite),
        ..peer("root-v3")
    })
    .unwrap();
    let mut client = rustls_client();
    client.enable_secret_extraction = true;
    client.max_fragment_size = fragment;
    let (accepted, theirs) = meet_rustls(&server, &client).await;
    (accepted.stream, theirs)
}

/// One direction of a connection with AES-128-GCM. Unlike rustls, it also encrypts records that break the rules.
struct Direction {
    key: LessSafeKey,
    iv: [u8; 12],
    sequence: u64,
    is_tls13: bool,
}

impl Direction {
    fn new(suite: &str, (sequence, secrets): (u64, ConnectionTrafficSecrets)) -> Self {
        let ConnectionTrafficSecrets::Aes128Gcm { key, iv } = secrets else {
            panic!("{suite} has another cipher");
        };
        Self {
            key: LessSafeKey::new(UnboundKey::new(&AES_128_GCM, key.as_ref()).unwrap()),
            iv: iv.as_ref().try_into().unwrap(),
            sequence,
            is_tls13: suite == TLS13,
        }
    }

    /// The nonce and the additional data of the next record, which has `length` bytes before encryption.
    fn next(&mut self, kind: u8, length: usize) -> ([u8; 12], Vec<u8>) {
        let (mut nonce, sequence) = (self.iv, self.sequence.to_be_bytes());
        self.sequence += 1;
        nonce[4..]
            .iter_mut()
            .zip(sequence)
            .for_each(|(byte, mask)| *byte ^= mask);
        if self.is_tls13 {
            (nonce, header(kind, length + 16))
        } else {
            (nonce, [&sequence[..], &header(kind, length)].concat())
        }
    }

    fn seal(&mut self, kind: ContentType, content: &[u8]) -> Vec<u8> {
        let (mut kind, mut body) = (u8::from(kind), content.to_vec());
        if self.is_tls13 {
            body.push(std::mem::replace(&mut kind, ApplicationData.into()));
        }
        let (nonce, aad) = self.next(kind, body.len());
        self.key
            .seal_in_place_append_tag(Nonce::assume_unique_for_key(nonce), Aad::from(aad), &mut body)
            .unwrap();
        let explicit = if self.is_tls13 { &[][..] } else { &nonce[4..] };
        [&header(kind, explicit.len() + body.len())[..], explicit, &body].concat()
    }

    /// Reads a record, which must be an alert.
    async fn read_alert(&mut self, tcp: &mut TcpStream) -> AlertDescription {
        let mut head = [0; 5];
        tcp.read_exact(&mut head).await.unwrap();
        let mut body = vec![0; u16::from_be_bytes([head[3], head[4]]).into()];
        tcp.read_exact(&mut body).await.unwrap();
        let (explicit, sealed) = body.split_at_mut(if self.is_tls13 { 0 } else { 8 });
        let (mut nonce, aad) = self.next(head[0], sealed.len() - 16);
        nonce[12 - explicit.len()..].copy_from_slice(explicit);
        let nonce = Nonce::assume_unique_for_key(nonce);
        let content = self.key.open_in_place(nonce, Aad::from(aad), sealed).unwrap();
        assert_eq!(*content.get(2).unwrap_or(&head[0]), u8::from(Alert));
        content[1].into()
    }
}

fn header(kind: u8, length: usize) -> Vec<u8> {
    [[kind, 3, 3].as_slice(), &(length as u16).to_be_bytes()].concat()
}

/// Sends the bytes that `records` builds after a handshake. Returns the stream under test, and the peer's socket with
/// the key for reading it.
async fn send(suite: &str, records: impl FnOnce(&mut Direction) -> Vec<u8>) -> (Stream, TcpStream, Direction) {
    let (ours, theirs) = pair(suite, None).await;
    let (mut tcp, connection) = theirs.into_inner();
    let secrets = connection.dangerous_extract_secrets().unwrap();
    let bytes = records(&mut Direction::new(suite, secrets.tx));
    tcp.write_all(&bytes).await.unwrap();
    (ours, tcp, Direction::new(suite, secrets.rx))
}

/// The alert that the peer gets for the bytes of `records`, which must end the connection.
async fn fatal_alert(suite: &str, records: impl FnOnce(&mut Direction) -> Vec<u8>) -> AlertDescription {
    let (mut ours, mut tcp, mut reading) = send(suite, records).await;
    fails(ours.read_to_end(&mut Vec::new()).await, "TLS failed");
    assert!(
        ours.peek_byte().await.is_err() && ours.write_u8(0).await.is_err(),
        "an error is final"
    );
    drop(ours);
    reading.read_alert(&mut tcp).await
}

/// The first record of a client that connects to `host`.
fn client_hello(host: &'static str) -> Vec<u8> {
    let mut connection = ClientConnection::new(Arc::new(rustls_client()), host.try_into().unwrap()).unwrap();
    let mut hello = Vec::new();
    connection.write_tls(&mut hello).unwrap();
    hello
}

#[tokio::test]
async fn each_suite_carries_slices_of_any_size_through_a_full_socket() {
    let sizes = [0, 1, 16_383, 16_384, 16_385, 0, 4, 700_001, 9, 0];
    let parts = sizes.map(|size| (0..size).map(|at| (at % 251) as u8).collect::<Vec<_>>());
    let whole = parts.concat();
    for (suite, fragment) in SUITES.into_iter().zip([None, Some(64), None].repeat(2)) {
        let (mut ours, mut theirs) = pair(suite, fragment).await;
        socket2::SockRef::from(ours.tcp())
            .set_send_buffer_size(64 << 10)
            .unwrap();
        let send_and_receive = async {
            let mut slices = &mut parts.each_ref().map(|part| IoSlice::new(part))[..];
            while !slices.is_empty() {
                let count = ours.write_vectored(slices).await.unwrap();
                IoSlice::advance_slices(&mut slices, count);
            }
            ours.shutdown().await.unwrap();
            for part in parts.iter().filter(|part| !part.is_empty()) {
                assert_eq!(ours.peek_byte().await.unwrap(), Some(part[0]));
                let mut echo = vec![0; part.len()];
                ours.read_exact(&mut echo).await.unwrap();
                assert!(echo == *part, "{suite}");
            }
            assert_eq!(ours.peek_byte().await.unwrap(), None);
        };
        let echo = async {
            let mut received = Vec::new();
            theirs.read_to_end(&mut received).await.unwrap();
            assert!(received == whole, "{suite}");
            theirs.write_all(&received).await.unwrap();
            theirs.shutdown().await.unwrap();
        };
        tokio::join!(send_and_receive, echo);
    }
}

#[tokio::test]
async fn keys_are_updated_on_request() {
    let (mut ours, mut theirs) = pair(TLS13, None).await;
    for round in 0..40 {
        theirs.get_mut().1.refresh_traffic_keys().unwrap();
        theirs.write_u8(round).await.unwrap();
        assert_eq!(ours.read_u8().await.unwrap(), round);
        ours.write_u8(round).await.unwrap();
        assert_eq!(theirs.read_u8().await.unwrap(), round);
    }
    let (records_with_last_key, _) = theirs.into_inner().1.dangerous_extract_secrets().unwrap().rx;
    assert_eq!(records_with_last_key, 1);
}

#[tokio::test]
async fn each_violation_gets_its_alert() {
    use AlertDescription::{BadRecordMac, DecodeError, RecordOverflow, UnexpectedMessage};
    for suite in [TLS13, TLS12] {
        let damaged = |peer: &mut Direction| {
            let mut record = peer.seal(ApplicationData, b"x");
            *record.last_mut().unwrap() ^= 1;
            record
        };
        assert_eq!(fatal_alert(suite, damaged).await, BadRecordMac);
        let repeated = |peer: &mut Direction| peer.seal(ApplicationData, b"x").repeat(2);
        assert_eq!(fatal_alert(suite, repeated).await, BadRecordMac);
        let too_long = |peer: &mut Direction| peer.seal(ApplicationData, &[1; 16_385]);
        assert_eq!(fatal_alert(suite, too_long).await, RecordOverflow);
        let server_hello_done = |peer: &mut Direction| peer.seal(Handshake, &[14, 0, 0, 0]);
        assert_eq!(fatal_alert(suite, server_hello_done).await, UnexpectedMessage);
        // docs/reference/differences.md lists this alert.
        assert_eq!(fatal_alert(suite, |_| header(23, 65_000)).await, DecodeError);
    }
}

#[tokio::test]
async fn a_renegotiation_is_declined_without_a_write() {
    let hello = client_hello("localhost");
    let (mut ours, mut tcp, mut reading) = send(TLS12, |peer| peer.seal(Handshake, &hello[5..])).await;
    tokio::select! {
        read = ours.read_u8() => panic!("the connection must stay open: {read:?}"),
        alert = reading.read_alert(&mut tcp) => assert_eq!(alert, AlertDescription::NoRenegotiation),
    }
}

#[tokio::test]
async fn a_stream_ends_with_or_without_close_notify() {
    // Java sends the warning user_canceled before its close_notify.
    for alerts in [&[][..], &[0], &[90, 0]] {
        let records = |peer: &mut Direction| {
            let mut bytes = peer.seal(ApplicationData, b"a");
            bytes.extend(alerts.iter().flat_map(|&alert| peer.seal(Alert, &[1, alert])));
            bytes
        };
        let (mut ours, tcp, _) = send(TLS13, records).await;
        drop(tcp);
        let mut text = String::new();
        ours.read_to_string(&mut text).await.unwrap();
        assert_eq!((text.as_str(), ours.peek_byte().await.unwrap()), ("a", None));
    }
}

#[tokio::test]
async fn a_flood_of_records_without_data_ends_the_connection() {
    let records = |peer: &mut Direction| (0..65).flat_map(|_| peer.seal(ApplicationData, b"")).collect();
    let (mut ours, _tcp, _) = send(TLS13, records).await;
    fails(ours.read_u8().await, "TooManyEmptyFragments");
}

#[tokio::test]
async fn only_a_handshake_has_a_size_limit() {
    let (near, mut far) = sockets().await;
    let mut socket = super::Socket::new(near, vec![0; 200 << 10]);
    far.shutdown().await.unwrap();
    fails(
        socket
            .read_exact(&mut vec![0; 128 << 10])
            .await
            .and(socket.read_u8().await),
        "handshake exceeds",
    );
    socket.handshake_bytes = None;
    assert_eq!(socket.read_to_end(&mut Vec::new()).await.unwrap(), 72 << 10);
}

#[tokio::test]
async fn a_server_name_that_ends_in_digits_is_refused_with_its_cause() {
    let mut hello = client_hello("kafka.a1");
    let at = hello.windows(8).position(|bytes| bytes == b"kafka.a1").unwrap();
    hello[at + 6] = b'1';
    let (near, mut far) = sockets().await;
    far.write_all(&hello).await.unwrap();
    far.shutdown().await.unwrap();
    fails(Server::new(&peer("root-v3")).unwrap().accept(near).await, "(SNI)");
}

#[tokio::test]
async fn a_client_suspects_a_silent_listener_of_lacking_tls() {
    let (mut near, far) = sockets().await;
    near.shutdown().await.unwrap();
    let client = Client::new(&peer("root-v3")).unwrap();
    assert!(!fails(client.connect("localhost", far).await, "uses SSL or SASL_SSL").is_refusal());
}

#[tokio::test]
async fn a_dropped_stream_sends_close_notify() {
    let (ours, mut theirs) = pair(TLS13, None).await;
    drop(ours);
    assert_eq!(theirs.read(&mut [0]).await.unwrap(), 0);
}

#[tokio::test]
async fn a_plain_stream_peeks_without_consuming() {
    let (near, far) = sockets().await;
    Stream::plain(far).write_u8(5).await.unwrap();
    let mut near = Stream::plain(near);
    assert_eq!(near.peek_byte().await.unwrap(), Some(5));
    assert_eq!(near.read_u8().await.unwrap(), 5);
    assert_eq!(near.peek_byte().await.unwrap(), None);
}
