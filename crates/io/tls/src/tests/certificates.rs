//! Which certificate a listener shows, and which one lets a peer act as a node.

use config::security::{ClientAuth, TlsConfig};

use super::support::{exchange, fails, file, meet, peer, sockets, trusting};
use crate::{Client, Server};

fn with_keystore(name: &str) -> TlsConfig {
    TlsConfig {
        keystore: file(name, Some("store-secret")),
        ..trusting("root")
    }
}

#[tokio::test]
async fn a_certificate_for_servers_is_a_node_only_among_such_certificates() {
    let accept = async |own, client_auth, other| {
        let server = Server::new(&TlsConfig {
            client_auth,
            ..peer(own)
        });
        exchange(&server.unwrap(), &Client::for_node(&peer(other)).unwrap())
            .await
            .0
    };
    fails(
        accept("root-v3", ClientAuth::Required, "server-only").await,
        "usage clientAuth",
    );
    fails(
        accept("root-v3", ClientAuth::Required, "netscape").await,
        "nsCertType client",
    );
    let anonymous = accept("root-v3", ClientAuth::None, "server-only").await.unwrap();
    assert!(!anonymous.is_node);
    assert!(anonymous.node_refusal.unwrap().to_string().contains("usage clientAuth"));
    for client_auth in [ClientAuth::None, ClientAuth::Required] {
        for other in ["server-only", "root-v3"] {
            assert!(accept("server-only", client_auth, other).await.unwrap().is_node);
        }
    }
    fails(
        meet(&peer("server-only"), &peer("server-only")).await.0,
        "usage clientAuth",
    );
}

#[tokio::test]
async fn each_host_gets_its_own_valid_certificate() {
    // Before the right certificate for b.test, the keystore has an expired one and one for clients.
    let server = Server::new(&with_keystore("hosts.p12")).unwrap();
    let client = Client::new(&peer("root-v3")).unwrap();
    let connect = async |host| {
        let (near, far) = sockets().await;
        tokio::join!(server.accept(near), client.connect(host, far)).1
    };
    connect("a.test").await.unwrap();
    connect("b.test").await.unwrap();
    fails(connect("c.test").await, "is for [DNS:a.test]");
}

#[tokio::test]
async fn keys_that_cant_be_used_are_named_and_left_out() {
    let config = with_keystore("unused-keys.p12");
    let warnings = Server::new(&config).unwrap().warnings();
    assert_eq!(warnings.len(), 2, "{warnings:?}");
    for kind in ["a DSA key", "an RSA key of 1024 bits"] {
        assert!(warnings.iter().any(|warning| warning.contains(kind)), "{warnings:?}");
    }
    assert_eq!(meet(&config, &config).await.0.unwrap().principal.unwrap(), "CN=broker");
}
