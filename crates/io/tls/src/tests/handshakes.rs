//! Handshakes of clients and nodes, and the errors on both sides.

use std::sync::Arc;

use config::security::{ClientAuth, TlsConfig};
use rustls::pki_types::UnixTime;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{CipherSuite, HandshakeKind, SignatureScheme};
use tokio::io::AsyncWriteExt as _;

use super::support::{
    VERSIONS, der, exchange, fails, inline, list, meet, meet_rustls, peer, pem, rustls_client, setting, setup, sockets,
    trusting,
};
use crate::handshake::{ClientVerifier, Lane, NODE_ALPN};
use crate::{Authority, Client, Server};

fn listener(version: &str) -> TlsConfig {
    TlsConfig {
        protocols: list(version),
        ..peer("root-v3")
    }
}

#[tokio::test]
async fn certificates_that_webpki_refuses_work_on_both_sides() {
    for version in VERSIONS {
        for (name, subject) in [
            ("version-1", "CN=localhost"),
            ("ca-as-leaf", "CN=ca-as-leaf"),
            ("self-signed", "CN=self-signed"),
        ] {
            let config = TlsConfig {
                protocols: list(version),
                truststore: inline(pem("root self-signed")),
                ..peer(name)
            };
            assert_eq!(meet(&config, &config).await.0.unwrap().principal.unwrap(), subject);
        }
    }
}

#[tokio::test]
async fn both_sides_learn_why_a_client_is_refused() {
    for version in VERSIONS {
        let server = TlsConfig {
            principal_mapping_rules: setting("RULE:CN=client-(.*)/$1/U".into()),
            ..listener(version)
        };
        assert_eq!(
            meet(&server, &peer("client-only")).await.0.unwrap().principal.unwrap(),
            "ONLY"
        );
        for (client, logged, shown) in [
            (trusting("root"), "sent no certificate", "requires a"),
            (peer("expired"), "expired on 2021-01-01", "certificate as expired"),
            (peer("future"), "not valid before 2119-01-01", "not yet valid"),
            (peer("foreign-v3"), "'CN=foreign' is not in the.key", "lacks the issuer"),
            (peer("namesake-v3"), "with the same name", "lacks the issuer"),
            (peer("server-only"), "usage clientAuth", "refused our certificate"),
            (peer("root-v3"), "no rule of the.key", "subject of our certificate"),
        ] {
            let (accepted, connected) = meet(&server, &client).await;
            assert!(fails(accepted, logged).is_refusal());
            assert!(fails(connected, shown).is_refusal());
        }
    }
}

#[tokio::test]
async fn a_client_tells_an_expired_server_from_other_refusals() {
    for (name, text) in [
        ("expired", "expired on"),
        ("future", "not valid before"),
        ("foreign-v3", "isn't trusted"),
    ] {
        let error = fails(meet(&peer(name), &peer("root-v3")).await.1, text);
        assert!(error.is_refusal());
        assert_eq!(error.is_server_expired(), name == "expired");
    }
}

#[tokio::test]
async fn a_write_after_a_late_refusal_reports_the_certificate() {
    let (server, client) = (
        Server::new(&peer("root-v3")).unwrap(),
        Client::new(&peer("expired")).unwrap(),
    );
    let (near, far) = sockets().await;
    let write = async {
        let mut stream = client.connect("localhost", far).await.unwrap();
        loop {
            if let error @ Err(_) = stream.write_all(&[0; 4096]).await {
                return error;
            }
        }
    };
    fails(tokio::join!(server.accept(near), write).1, "certificate as expired");
}

#[tokio::test]
async fn a_server_must_name_its_host_unless_the_check_is_off() {
    let (accepted, connected) = meet(&peer("wildcard"), &peer("root-v3")).await;
    fails(
        connected,
        "is for [DNS:*.a.test, DNS:kafka-*.b.test, DNS:*], not for the host localhost",
    );
    fails(accepted, "refused our certificate");
    let client = TlsConfig {
        skips_host_check: true,
        ..peer("root-v3")
    };
    meet(&peer("wildcard"), &client).await.1.unwrap();
    fails(meet(&peer("foreign-v3"), &client).await.1, "isn't trusted");
    fails(
        meet(&peer("root-v3"), &TlsConfig::default()).await.1,
        "the system's CAs",
    );
}

#[tokio::test]
async fn a_certificate_without_its_key_is_refused() {
    use rustls::client::ResolvesClientCert as _;
    let keystore = inline(Authority::new("other").unwrap().issue("other", &[]).unwrap());
    let keystore = setup(&TlsConfig {
        keystore,
        ..TlsConfig::default()
    })
    .unwrap()
    .keystore;
    let key = keystore
        .resolve(&[], &[SignatureScheme::ECDSA_NISTP256_SHA256])
        .unwrap()
        .key
        .clone();
    let mut client = rustls_client();
    client.alpn_protocols = vec![NODE_ALPN.into()];
    client.client_auth_cert_resolver = Arc::new(SingleCertAndKey::from(CertifiedKey::new(der("root-v1"), key)));
    let connector = tokio_rustls::TlsConnector::from(Arc::new(client));
    for version in VERSIONS {
        for client_auth in [ClientAuth::None, ClientAuth::Required] {
            let server = Server::new(&TlsConfig {
                client_auth,
                ..listener(version)
            })
            .unwrap();
            let (near, far) = sockets().await;
            let connect = async { drop(connector.connect("localhost".try_into().unwrap(), far).await) };
            fails(tokio::join!(server.accept(near), connect).0, "BadSignature");
        }
    }
}

#[tokio::test]
async fn a_node_needs_the_alpn_name_and_a_trusted_certificate() {
    use ClientAuth::{Requested, Required};
    for version in VERSIONS {
        let accept = async |client_auth, client: Result<Arc<Client>, _>| {
            let server = Server::new(&TlsConfig {
                client_auth,
                ..listener(version)
            })
            .unwrap();
            exchange(&server, &client.unwrap()).await.0
        };
        for (client_auth, client, expected) in [
            (ClientAuth::None, Client::for_node(&peer("client-only")), (true, None)),
            (ClientAuth::None, Client::for_node(&trusting("root")), (false, None)),
            (ClientAuth::None, Client::new(&peer("root-v3")), (false, None)),
            (Requested, Client::new(&trusting("root")), (false, None)),
            (Requested, Client::new(&peer("root-v3")), (false, Some("CN=root-v3"))),
            (
                Required,
                Client::for_node(&peer("client-only")),
                (true, Some("CN=client-only")),
            ),
        ] {
            let accepted = accept(client_auth, client).await.unwrap();
            assert_eq!((accepted.is_node, accepted.principal.as_deref()), expected);
        }
        let foreign = accept(ClientAuth::None, Client::for_node(&peer("foreign-v3")))
            .await
            .unwrap();
        assert_eq!((foreign.is_node, foreign.principal), (false, None));
        assert!(foreign.node_refusal.unwrap().to_string().contains("CN=foreign"));
        fails(
            accept(Requested, Client::for_node(&peer("foreign-v3"))).await,
            "isn't trusted",
        );
        fails(
            accept(Required, Client::for_node(&trusting("root"))).await,
            "no certificate",
        );
    }
}

#[tokio::test]
async fn a_ticket_serves_only_clients_and_only_until_a_reload() {
    for version in VERSIONS {
        let server = Server::new(&listener(version)).unwrap();
        // The clone shares the session cache.
        let client = rustls_client();
        let mut node = client.clone();
        node.alpn_protocols = vec![NODE_ALPN.into()];
        let resumes = async |config| {
            let (accepted, stream) = meet_rustls(&server, config).await;
            assert_eq!(accepted.principal.unwrap(), "CN=client-only");
            stream.get_ref().1.handshake_kind() == Some(HandshakeKind::Resumed)
        };
        assert!(!resumes(&node).await);
        assert!(!resumes(&client).await);
        assert!(resumes(&client).await);
        assert!(
            server
                .refresh(&TlsConfig {
                    truststore: inline(pem("root foreign")),
                    ..listener(version)
                })
                .unwrap()
        );
        assert!(!resumes(&client).await);
        assert!(!resumes(&node).await);
    }
}

#[tokio::test]
async fn a_resumed_session_ends_with_its_certificate() {
    let setup = Arc::new(setup(&trusting("root")).unwrap());
    let verifier = Arc::new(ClientVerifier::new(setup, false, UnixTime::now()));
    fails(verifier.resume(der("expired"), Lane::Caller).await, "expired on");
}

#[tokio::test]
async fn a_certificate_expires_by_the_time_that_the_listener_follows() {
    #[derive(Debug)]
    struct Year9000;

    impl crate::TimeSource for Year9000 {
        fn now_ms(&self) -> u64 {
            221_845_392_000_000
        }
    }

    let config = peer("root-v3");
    let (server, client) = (Server::new(&config).unwrap(), Client::new(&config).unwrap());
    exchange(&server, &client).await.0.unwrap();
    server.follow(Arc::new(Year9000));
    fails(exchange(&server, &client).await.0, "expired on");
}

#[tokio::test]
async fn nodes_connect_while_the_lane_of_clients_is_busy() {
    let (server, node) = (
        Server::new(&peer("root-v3")).unwrap(),
        Client::for_node(&peer("root-v3")).unwrap(),
    );
    let (started, has_started) = tokio::sync::oneshot::channel();
    let (release, is_released) = tokio::sync::oneshot::channel::<()>();
    tokio::spawn(Lane::Clients.run(move || (started.send(()), is_released.blocking_recv())));
    has_started.await.unwrap();
    assert!(exchange(&server, &node).await.0.unwrap().is_node);
    drop(release);
}

#[tokio::test]
async fn a_probe_differs_from_a_client_without_tls() {
    let server = Server::new(&peer("root-v3")).unwrap();
    let accept = async |bytes: &[u8]| {
        let (near, mut far) = sockets().await;
        far.write_all(bytes).await.unwrap();
        drop(far);
        server.accept(near).await
    };
    assert!(!accept(b"").await.unwrap_err().is_refusal());
    assert!(!accept(b"\x16\x03\x01\x01\x00\x01").await.unwrap_err().is_refusal());
    assert!(fails(accept(b"\0\0\0\x0a\0\x12\0\0\0\0\0\x01\0\0").await, "security.protocol").is_refusal());
}

#[tokio::test]
async fn protocols_and_suites_have_javas_names() {
    let server = Server::new(&listener("TLSv1.2,TLSv1.1,TLSv1.3")).unwrap();
    assert_eq!(server.warnings(), ["the.key: not supported and left out: TLSv1.1"]);
    let (_, stream) = meet_rustls(&server, &rustls_client()).await;
    assert_eq!(
        stream.get_ref().1.negotiated_cipher_suite().unwrap().suite(),
        CipherSuite::TLS13_AES_128_GCM_SHA256
    );
    fails(Server::new(&listener("TLSv1")), "choose from TLSv1.3, TLSv1.2");
    let with_suite = |name| {
        Server::new(&TlsConfig {
            cipher_suites: list(name),
            ..listener("TLSv1.2")
        })
    };
    fails(
        with_suite("TLS_RSA_WITH_AES_128_CBC_SHA"),
        "choose from TLS_AES_128_GCM_SHA256",
    );
    fails(with_suite("TLS_AES_128_GCM_SHA256"), "no suite belongs");
    let (accepted, connected) = meet(&listener("TLSv1.3"), &listener("TLSv1.2")).await;
    fails(accepted, "ssl.enabled.protocols");
    fails(connected, "ssl.enabled.protocols");
}

#[tokio::test]
async fn the_first_bytes_tell_a_node_from_a_client_with_a_similar_host_name() {
    let config = peer("server-only");
    for (client, is_node) in [(Client::for_node(&config), true), (Client::new(&config), false)] {
        let (client, (near, far)) = (client.unwrap(), sockets().await);
        let first_bytes = async move {
            let mut first = vec![0; 2_048];
            near.peek(&mut first).await.unwrap();
            first
        };
        let (first, _) = tokio::join!(first_bytes, client.connect("klamm-node", far));
        assert_eq!(crate::seems_from_node(&first), is_node);
    }
}
