//! Stores and connections for tests.

use std::fmt::{Debug, Display};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use config::security::{ClientAuth, Secret, Setting, Store, TlsConfig};
use rustls::pki_types::CertificateDer;
use rustls::{ClientConfig, RootCertStore};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use crate::setup::Setup;
use crate::stores::Sources;
use crate::{Accepted, Client, HandshakeError, Server, TlsError};

pub(crate) const VERSIONS: [&str; 2] = ["TLSv1.3", "TLSv1.2"];

pub(crate) fn path(name: &str) -> PathBuf {
    Path::new("testdata/generated").join(name)
}

pub(crate) fn text(name: &str) -> String {
    std::fs::read_to_string(path(name)).unwrap()
}

pub(crate) fn table<const N: usize>(name: &str) -> Vec<[String; N]> {
    let rows: Vec<_> = text(name)
        .lines()
        .map(|line| {
            line.split('\t')
                .map(String::from)
                .collect::<Vec<_>>()
                .try_into()
                .unwrap()
        })
        .collect();
    assert!(!rows.is_empty());
    rows
}

/// The PEM text of the test certificates in `certificates.tsv` that `names` lists, separated by spaces.
pub(crate) fn pem(names: &str) -> String {
    let all = table::<2>("certificates.tsv");
    names
        .split(' ')
        .map(|name| all.iter().find(|row| row[0] == name).unwrap()[1].as_str())
        .collect()
}

pub(crate) fn der(names: &str) -> Vec<CertificateDer<'static>> {
    Sources::read(&trusting(names))
        .unwrap()
        .truststore
        .unwrap()
        .trusted_certificates()
        .unwrap()
}

pub(crate) fn setting<T>(value: T) -> Setting<T> {
    Setting {
        key: "the.key".into(),
        value,
    }
}

pub(crate) fn list(names: &str) -> Setting<Vec<String>> {
    setting(names.split(',').map(String::from).collect())
}

pub(crate) fn inline(pem: String) -> Option<Setting<Store>> {
    Some(setting(Store::Pem(Secret::new(pem))))
}

pub(crate) fn file(name: impl AsRef<Path>, password: Option<&str>) -> Option<Setting<Store>> {
    Some(setting(Store::File {
        path: path("").join(name),
        password: password.map(Secret::new),
    }))
}

pub(crate) fn trusting(names: &str) -> TlsConfig {
    TlsConfig {
        truststore: inline(pem(names)),
        client_auth: ClientAuth::Required,
        ..TlsConfig::default()
    }
}

/// The TLS settings of a peer that presents this chain, trusts the test root, and requires client certificates.
pub(crate) fn peer(chain: &str) -> TlsConfig {
    TlsConfig {
        keystore: inline(text("shared.key") + &pem(chain)),
        ..trusting("root")
    }
}

pub(crate) fn setup(config: &TlsConfig) -> Result<Setup, TlsError> {
    Setup::load(config, &Sources::read(config)?)
}

#[track_caller]
pub(crate) fn fails<T: Debug, E: Display>(result: Result<T, E>, part: &str) -> E {
    let error = result.unwrap_err();
    assert!(
        error.to_string().contains(part) && !error.to_string().contains("-secret"),
        "expected `{part}` in: {error}"
    );
    error
}

pub(crate) async fn sockets() -> (TcpStream, TcpStream) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
    (listener.accept().await.unwrap().0, client)
}

pub(crate) type Outcome = (Result<Accepted, HandshakeError>, Result<crate::Stream, HandshakeError>);

/// A handshake, a request and a response.
pub(crate) async fn exchange(server: &Arc<Server>, client: &Client) -> Outcome {
    let (near, far) = sockets().await;
    let call = async {
        let mut stream = client.connect("localhost", far).await?;
        stream.write_u8(7).await.unwrap();
        assert_eq!(
            stream
                .read_u8()
                .await
                .map_err(|error| HandshakeError::inside(&error).unwrap().clone())?,
            7
        );
        Ok(stream)
    };
    tokio::join!(echo_once(server, near), call)
}

pub(crate) async fn meet(server: &TlsConfig, client: &TlsConfig) -> Outcome {
    exchange(&Server::new(server).unwrap(), &Client::new(client).unwrap()).await
}

async fn echo_once(server: &Arc<Server>, tcp: TcpStream) -> Result<Accepted, HandshakeError> {
    let mut accepted = server.accept(tcp).await?;
    let byte = accepted.stream.read_u8().await.unwrap();
    accepted.stream.write_u8(byte).await.unwrap();
    Ok(accepted)
}

/// The configuration of a plain rustls client. It uses rustls's own certificate verifier and session cache
/// instead of Klamm's.
pub(crate) fn rustls_client() -> ClientConfig {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(der("root"));
    ClientConfig::builder_with_provider(rustls::crypto::aws_lc_rs::default_provider().into())
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_root_certificates(roots)
        .with_client_cert_resolver(setup(&peer("client-only")).unwrap().keystore)
}

pub(crate) async fn meet_rustls(server: &Arc<Server>, client: &ClientConfig) -> (Accepted, TlsStream<TcpStream>) {
    let (near, far) = sockets().await;
    far.set_nodelay(true).unwrap();
    let call = async {
        let connector = TlsConnector::from(Arc::new(client.clone()));
        let mut stream = connector.connect("localhost".try_into().unwrap(), far).await.unwrap();
        stream.write_u8(7).await.unwrap();
        assert_eq!(stream.read_u8().await.unwrap(), 7);
        stream
    };
    tokio::join!(async { echo_once(server, near).await.unwrap() }, call)
}
