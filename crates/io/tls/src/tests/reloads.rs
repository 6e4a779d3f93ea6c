//! Tests of reloading the keystore and truststore while a listener runs.

use config::security::TlsConfig;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use super::support::{exchange, fails, file, inline, peer, pem, text, trusting};
use crate::{Authority, Client, Server};

#[tokio::test]
async fn half_written_files_never_replace_the_stores() {
    let store = tempfile::NamedTempFile::new().unwrap();
    let write = |key: &str, chain: &str| std::fs::write(&store, text(key) + chain).unwrap();
    write("shared.key", &pem("root-v3"));
    let config = TlsConfig {
        keystore: file(&store, None),
        allows_dn_changes: true,
        ..trusting("root")
    };
    let (server, client) = (Server::new(&config).unwrap(), Client::for_node(&config).unwrap());
    let (old_server, old_client) = exchange(&server, &client).await;
    let refresh = || {
        let result = server.refresh(&config);
        assert_eq!(client.refresh(&config), result);
        result
    };
    let principal = async || exchange(&server, &client).await.0.unwrap().principal.unwrap();
    assert_eq!(refresh(), Ok(false));

    for (chain, problem) in [
        (&pem("root-v3")[..], "doesn't match"),
        (&pem("broker")[..99], "incomplete"),
    ] {
        write("pkcs1.key", chain);
        assert_eq!(refresh(), Ok(false));
        fails(refresh(), problem);
    }
    for chain in ["broker", "broker middle"] {
        write("pkcs1.key", &pem(chain));
        assert_eq!(refresh(), Ok(false));
        assert_eq!(principal().await, "CN=root-v3");
    }
    assert_eq!([refresh(), refresh()], [Ok(true), Ok(false)]);
    assert_eq!(principal().await, "CN=broker");

    old_client.unwrap().write_u8(9).await.unwrap();
    assert_eq!(old_server.unwrap().stream.read_u8().await.unwrap(), 9);
}

#[tokio::test]
async fn a_connection_ends_when_its_authority_leaves_the_truststore() {
    let [old, new] = ["old", "new"].map(|name| Authority::new(name).unwrap());
    let both = old.certificate_pem() + &new.certificate_pem();
    let member_of = |authority: &Authority| TlsConfig {
        keystore: inline(authority.issue("member", &["localhost"]).unwrap()),
        truststore: inline(both.clone()),
        ..trusting("root")
    };
    let mut config = member_of(&new);
    let server = Server::new(&config).unwrap();
    let mut connections = Vec::new();
    for client in [Client::new, Client::for_node] {
        for (authority, stays) in [(&old, false), (&new, true)] {
            let (accepted, stream) = exchange(&server, &client(&member_of(authority)).unwrap()).await;
            connections.push((accepted.unwrap().stream, stream.unwrap(), stays));
        }
    }

    config.truststore = inline(new.certificate_pem());
    assert_eq!(server.refresh(&config), Ok(true));
    for (mut accepted, mut client, stays) in connections {
        client.write_u8(9).await.unwrap();
        assert_eq!(accepted.read_u8().await.ok(), stays.then_some(9));
        assert!(stays || accepted.read_u8().await.is_err());
        // The response to an earlier request still arrives.
        accepted.write_u8(8).await.unwrap();
        assert_eq!(client.read_u8().await.unwrap(), 8);
    }
}

#[test]
fn a_new_certificate_keeps_the_subject_and_the_hosts() {
    let authority = Authority::new("CA").unwrap();
    let issue = |name, hosts| TlsConfig {
        keystore: inline(authority.issue(name, hosts).unwrap()),
        ..TlsConfig::default()
    };
    let first = issue("one", &["a", "::1"]);
    let server = Server::new(&first).unwrap();
    server.check(&issue("ONE", &["b", "::1", "a"])).unwrap();
    let (mut renamed, mut fewer) = (issue("two", &["a", "::1"]), issue("one", &["a"]));
    fails(server.refresh(&renamed), "from 'CN=one' to 'CN=two'");
    fails(server.refresh(&fewer), "no longer names IP:::1");
    (renamed.allows_dn_changes, fewer.allows_san_changes) = (true, true);
    server.check(&renamed).unwrap();
    server.check(&fewer).unwrap();
    fails(server.check(&peer("expired")), "expired on");
    fails(server.check(&TlsConfig::default()), "can't be removed");
    assert_eq!(server.refresh(&first), Ok(false));
}
