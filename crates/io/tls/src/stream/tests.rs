//! Tests the stream's records against those of rustls, and against a peer that breaks the rules.

use std::io::IoSlice;

use config::security::TlsConfig;
use rustls::ContentType::{self, Alert, ApplicationData, ChangeCipherSpec, Handshake};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio_rustls::client::TlsStream;

use super::record::{Cipher, MAX_PLAINTEXT, MAX_RECORD};
use crate::tests::support::{fails, list, meet_rustls, peer, rustls_client, sockets};
use crate::{Server, Stream};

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

/// Encrypts these records with the peer's key, and returns them with the peer's socket.
fn seal_all<'a>(
    theirs: TlsStream<TcpStream>,
    records: impl Iterator<Item = (ContentType, &'a [u8])>,
) -> (TcpStream, Vec<u8>) {
    let (tcp, keys) = theirs.into_inner();
    let mut cipher = Cipher::new(
        keys.protocol_version().unwrap(),
        keys.dangerous_extract_secrets().unwrap().tx,
    )
    .unwrap();
    let mut bytes = Vec::new();
    for (kind, content) in records {
        cipher.seal(kind, content, &mut bytes).unwrap();
    }
    (tcp, bytes)
}

/// Encrypts `records` as the peer, lets `damage` change the encrypted bytes, sends them, and closes the peer's socket.
/// Returns the text that the stream under test reads, which must be the same with a small and a large read buffer. If
/// reading fails, the error's message ends with the text that was read before the failure.
async fn receive(
    suite: &str,
    records: &[(ContentType, &[u8])],
    damage: impl Fn(&mut Vec<u8>),
) -> std::io::Result<String> {
    let small = receive_with_room(8, suite, records, &damage).await;
    let large = receive_with_room(1 << 20, suite, records, &damage).await;
    assert_eq!(format!("{small:?}"), format!("{large:?}"));
    large
}

async fn receive_with_room(
    room: usize,
    suite: &str,
    records: &[(ContentType, &[u8])],
    damage: impl FnOnce(&mut Vec<u8>),
) -> std::io::Result<String> {
    let (mut ours, theirs) = pair(suite, None).await;
    let (mut tcp, mut bytes) = seal_all(theirs, records.iter().copied());
    damage(&mut bytes);
    tcp.write_all(&bytes).await.unwrap();
    drop(tcp);
    let mut text = Vec::with_capacity(room);
    let mut result = Ok(1);
    while let Ok(1..) = result {
        result = ours.read_buf(&mut text).await;
    }
    if result.is_err() {
        assert!(
            ours.peek_byte().await.is_err() && ours.write_u8(0).await.is_err(),
            "an error is final"
        );
    }
    let text = String::from_utf8(text).unwrap();
    match result {
        Ok(_) => Ok(text),
        Err(error) => Err(std::io::Error::other(format!("{error}, after [{text}]"))),
    }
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
async fn reads_of_any_size_continue_a_record_that_arrives_in_pieces() {
    let data: Vec<u8> = (0..200_000).map(|at| (at % 251) as u8).collect();
    for (suite, piece) in [(TLS13, 3), (TLS13, 9_001), (TLS12, 50_001)] {
        let data = &data[..data.len().min(piece * 7_000)];
        let (mut ours, theirs) = pair(suite, None).await;
        let (mut tcp, bytes) = seal_all(theirs, data.chunks(MAX_PLAINTEXT).map(|part| (ApplicationData, part)));
        let send = async move {
            for part in bytes.chunks(piece) {
                tcp.write_all(part).await.unwrap();
                tokio::task::yield_now().await;
            }
        };
        let read = async {
            let mut received = Vec::new();
            for room in [70_000, 5, 2 * MAX_RECORD, 20_000].into_iter().cycle() {
                received.reserve(room);
                if (&mut ours).take(room as u64).read_buf(&mut received).await.unwrap() == 0 {
                    break;
                }
            }
            received
        };
        assert!(tokio::join!(send, read).1 == data, "{suite}, pieces of {piece}");
    }
}

#[tokio::test]
async fn keys_are_updated_on_request_and_at_their_limit() {
    for is_requested in [true, false] {
        let (mut ours, mut theirs) = pair(TLS13, None).await;
        for round in 0..3 {
            if is_requested {
                theirs.get_mut().1.refresh_traffic_keys().unwrap();
            } else {
                ours.tls.as_mut().unwrap().writer.bytes_left_for_key = 0;
            }
            theirs.write_u8(round).await.unwrap();
            let mut received = Vec::with_capacity(1 + usize::from(round) * MAX_RECORD);
            ours.read_buf(&mut received).await.unwrap();
            assert_eq!(received, [round]);
            ours.write_u8(round).await.unwrap();
            assert_eq!(theirs.read_u8().await.unwrap(), round);
        }
        let (records_with_last_key, _) = theirs.into_inner().1.dangerous_extract_secrets().unwrap().rx;
        assert_eq!(records_with_last_key, 1);
    }
    let (mut ours, _theirs) = pair(TLS12, None).await;
    ours.tls.as_mut().unwrap().writer.bytes_left_for_key = 1;
    ours.write_u8(0).await.unwrap();
    fails(ours.write_u8(0).await, "TLS 1.2 can't update its key");
}

#[tokio::test]
async fn a_changed_repeated_or_missing_record_yields_no_data() {
    let record = (ApplicationData, &b"x"[..]);
    for (suite, length) in [(TLS13, 23), (TLS12, 30)] {
        assert_eq!(
            receive(suite, &[record], |bytes| assert_eq!(bytes.len(), length))
                .await
                .unwrap(),
            "x"
        );
        for at in 0..length {
            // Flipping a bit normally causes an error. But if it increases the length in the header, the record looks
            // incomplete, and the reader just reaches the end of the stream.
            match receive(suite, &[record], |bytes| bytes[at] ^= 1).await {
                Ok(text) => assert_eq!(text, "", "{at}"),
                failed => drop(fails(failed, "after []")),
            }
        }
        fails(
            receive(suite, &[record], |bytes| bytes.extend_from_within(..)).await,
            "can't be decrypted, after [x]",
        );
        fails(
            receive(suite, &[record; 2], |bytes| drop(bytes.drain(..length))).await,
            "can't be decrypted, after []",
        );
        fails(
            receive(suite, &[], |bytes| bytes.extend([23, 3, 3, 0, 0])).await,
            "can't be decrypted",
        );
        fails(
            receive(suite, &[], |bytes| bytes.extend([21, 3, 3, 0, 2, 1, 0])).await,
            "can't be decrypted",
        );
        fails(
            receive(suite, &[], |bytes| bytes.extend([23, 3, 3, 255, 0])).await,
            "malformed",
        );
    }
}

#[tokio::test]
async fn records_without_data_follow_the_rules() {
    let receive13 = async |records: &[(ContentType, &[u8])]| receive(TLS13, records, |_| {}).await;
    // TLS 1.3 appends the record's type to its content. This record's type is 0, which the reader strips as padding. So
    // the reader takes the last non-zero byte, 0x17 (application data), for the type.
    let padded = (ContentType::Unknown(0), &b"a\x17\0"[..]);
    let javas_close = [padded, (Alert, &[1, 90]), (Alert, &[1, 0]), (ApplicationData, b"b")];
    assert_eq!(receive13(&javas_close).await.unwrap(), "a");
    fails(receive13(&[(ApplicationData, &b""[..]); 65]).await, "too many");
    fails(
        receive13(&[(ApplicationData, &[1; MAX_PLAINTEXT + 1])]).await,
        "can't be decrypted",
    );
    fails(receive13(&[(ChangeCipherSpec, &[1])]).await, "unexpected");
    fails(
        receive13(&[(Handshake, &[24, 0]), (ApplicationData, b"a")]).await,
        "incomplete",
    );
    fails(
        receive13(&[(Handshake, &[24, 0]), (Handshake, &[0, 1, 2])]).await,
        "unexpected",
    );
    fails(receive13(&[(Handshake, &[24, 0, 0, 1, 0, 24])]).await, "unexpected");
    fails(receive13(&[(Handshake, &[4, 0, 0, 0])]).await, "unexpected");
    fails(receive13(&[(Handshake, &[4, 9, 0, 0])]).await, "too large");
    fails(
        receive(TLS12, &[(Handshake, &[1, 0, 0, 0])], |_| {}).await,
        "renegotiation",
    );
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
