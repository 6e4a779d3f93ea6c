//! Tests of the keystore and truststore formats, and of the errors for invalid stores.

use config::security::{Secret, Setting, Store, TlsConfig};

use super::support::{fails, file, inline, meet, path, peer, pem, setup, text, trusting};
use crate::{Server, check_trusts_itself};

const STORE: Option<&str> = Some("store-secret");
const KEY: Option<&str> = Some("key-secret");

fn with_keystore(keystore: Option<Setting<Store>>, key_password: Option<&str>) -> TlsConfig {
    TlsConfig {
        keystore,
        key_password: key_password.map(Secret::new),
        ..trusting("root")
    }
}

fn key(name: &str) -> Option<Setting<Store>> {
    inline(text(name) + &pem("root-v3"))
}

#[tokio::test]
async fn each_kind_of_keystore_serves_a_handshake() {
    for (keystore, key_password) in [
        (file("keytool.jks", STORE), KEY),
        (file("keytool.p12", STORE), None),
        (file("openssl.p12", STORE), STORE),
        (file("legacy.p12", STORE), None),
        (inline(pem("middle broker") + &text("pkcs1.key")), None),
        (key("sec1.key"), None),
        (key("aes.key"), KEY),
        (key("des3.key"), KEY),
        (key("pbe-sha1-3des.key"), KEY),
    ] {
        meet(&with_keystore(keystore, key_password), &peer("root-v3"))
            .await
            .1
            .unwrap();
    }
}

#[tokio::test]
async fn a_self_signed_keystore_of_keytool_is_its_own_truststore() {
    let store = file("self-signed-ec.jks", STORE);
    let config = TlsConfig {
        truststore: store.clone(),
        ..with_keystore(store, None)
    };
    assert_eq!(
        meet(&config, &config).await.0.unwrap().principal.unwrap(),
        "CN=localhost"
    );
}

#[test]
fn an_unused_truststore_may_be_empty_or_lack_its_password() {
    let starts = |truststore, is_truststore_unused| {
        let config = TlsConfig {
            truststore,
            is_truststore_unused,
            ..peer("root-v3")
        };
        Server::new(&config).is_ok()
    };
    assert!(starts(inline(String::new()), true) && !starts(inline(String::new()), false));
    assert!(starts(file("trust.p12", None), true));
    assert!(!starts(file("trust.p12", Some("wrong")), true));
}

#[test]
fn a_truststore_needs_a_password_only_if_it_is_encrypted() {
    let check = |name, password| {
        check_trusts_itself(&TlsConfig {
            truststore: file(name, password),
            ..peer("middle-v3 middle")
        })
    };
    for (name, password) in [
        ("trust.jks", STORE),
        ("trust.jks", None),
        ("trust.p12", STORE),
        ("trust-unencrypted.p12", None),
    ] {
        check(name, password).unwrap();
    }
    fails(check("trust.p12", None), "set ssl.truststore.password");
    fails(check("trust.jks", KEY), "password is wrong");
    fails(check("shared.key", None), "has no certificate");
    // When a keystore is used as the truststore, the CA certificates in its key's chain aren't trusted.
    fails(check("keytool.jks", STORE), "would refuse each other");
    fails(check("openssl.p12", STORE), "would refuse each other");
}

#[test]
fn pem_may_be_saved_in_any_way() {
    let plain = text("shared.key") + &pem("root-v3");
    let saved = tempfile::NamedTempFile::new().unwrap();
    let texts =
        ["\r\n", "", " ", "\\n", " \\\n  "].map(|end| format!("\u{feff}{}", plain.replace('\n', end)).into_bytes());
    let utf16 = format!("\u{feff}Bag Attributes\n{plain}")
        .encode_utf16()
        .flat_map(u16::to_le_bytes)
        .collect();
    for bytes in texts.into_iter().chain([utf16]) {
        std::fs::write(&saved, bytes).unwrap();
        check_trusts_itself(&with_keystore(file(&saved, None), None)).unwrap();
    }
}

#[test]
fn mistakes_in_a_keystore_are_named() {
    for (keystore, key_password, problem) in [
        (file("absent", None), None, "absent: can't read the file"),
        (file("java-names.tsv", None), None, "not JKS, PKCS12 or PEM"),
        (file("keytool.jks", None), None, "needs ssl.keystore.password"),
        (file("keytool.jks", KEY), KEY, "password is wrong"),
        (file("keytool.jks", STORE), None, "'broker'; check ssl.key.password"),
        (file("openssl.p12", KEY), None, "ssl.keystore.password is wrong"),
        (file("trust.jks", STORE), None, "no private key"),
        (file("shared.key", None), None, "no certificate"),
        (file("self-signed-dsa.jks", STORE), None, "use RSA"),
        (key("pkcs1.key"), None, "doesn't match the certificate 'CN=root-v3'"),
        (key("aes.key"), None, "set ssl.key.password"),
        (key("aes.key"), STORE, "check ssl.key.password"),
        (key("traditional.key"), KEY, "openssl pkcs8"),
    ] {
        let error = fails(Server::new(&with_keystore(keystore, key_password)), problem);
        assert!(error.to_string().starts_with("the.key"), "{error}");
    }
}

#[test]
fn a_cut_store_is_refused() {
    let cut = tempfile::NamedTempFile::new().unwrap();
    let config = TlsConfig {
        truststore: file(&cut, None),
        ..TlsConfig::default()
    };
    let read = |name| std::fs::read(path(name)).unwrap();
    for bytes in [read("trust.jks"), read("trust-unencrypted.p12"), pem("root").into()] {
        std::fs::write(&cut, &bytes).unwrap();
        setup(&config).unwrap();
        for length in (0..bytes.len() as u64).rev() {
            cut.as_file().set_len(length).unwrap();
            assert!(setup(&config).is_err(), "{length}");
        }
    }
}

#[test]
fn the_earliest_expiry_of_the_chain_is_reported() {
    let server = Server::new(&peer("expired-ca-v3 expired-ca")).unwrap();
    assert_eq!(server.expires_at(), 1_609_459_200);
    assert_eq!(
        server.warnings(),
        ["the.key: the certificate 'CN=expired-ca' (issuer 'CN=root') expired on 2021-01-01 00:00:00 UTC"]
    );
}
