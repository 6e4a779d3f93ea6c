//! The TLS side of outgoing connections.

use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;

use config::security::TlsConfig;
use rustls::ClientConfig;
use rustls::client::Resumption;
use rustls::pki_types::ServerName;
use tokio::net::TcpStream;

use crate::handshake::{self, Lane, NODE_ALPN, ServerVerifier};
use crate::reload::Reloadable;
use crate::setup::Setup;
use crate::{Expiry, HandshakeError, Stream, TlsError};

/// Opens TLS connections. It doesn't resume TLS sessions, because its connections are long-lived.
#[derive(Debug)]
pub struct Client {
    setup: Reloadable,
    is_node: bool,
}

impl Client {
    /// Loads the keystore and truststore of an ordinary Kafka client. Blocks on file I/O.
    pub fn new(config: &TlsConfig) -> Result<Arc<Self>, TlsError> {
        Ok(Arc::new(Self {
            setup: Reloadable::new(config)?,
            is_node: false,
        }))
    }

    /// Loads the keystore and truststore of a node that calls other nodes. Blocks on file I/O.
    pub fn for_node(config: &TlsConfig) -> Result<Arc<Self>, TlsError> {
        Ok(Arc::new(Self {
            setup: Reloadable::new(config)?.between_nodes(),
            is_node: true,
        }))
    }

    /// Runs the handshake with `host`, a name or an IP address. The caller must apply its own timeout.
    ///
    /// With TLS 1.3, this call can succeed although the server rejects the client's certificate. The rejection then
    /// arrives as an I/O error on the stream: see [`HandshakeError::inside`].
    pub async fn connect(&self, host: &str, tcp: TcpStream) -> Result<Stream, HandshakeError> {
        let host = host.trim_matches(['[', ']']).to_owned();
        let (setup, is_node) = (self.setup.current(), self.is_node);
        let verifier = Arc::new(ServerVerifier::new(Arc::clone(&setup), host.clone()));
        // If `host` isn't a valid name, pass a placeholder IP address, so that rustls sends no SNI. The certificate is
        // still checked against `host`.
        let name = ServerName::try_from(host).unwrap_or_else(|_| IpAddr::from(Ipv4Addr::UNSPECIFIED).into());
        let config = {
            let verifier = Arc::clone(&verifier);
            move || client_config(&setup, verifier, is_node)
        };
        let lane = if is_node { Lane::Nodes } else { Lane::Caller };
        match handshake::connect(tcp, lane, name, config).await {
            Ok(tls) => Ok(Stream::encrypted(tls)),
            Err(error) => Err(verifier.refusal().unwrap_or(error)),
        }
    }

    /// Gives the settings to a library that opens its own connection to `host`, and runs the library's future. The error
    /// is a refused certificate or a panic. [`HandshakeError::of`] explains the library's other errors.
    pub async fn lend<T, F>(&self, host: &str, connect: impl FnOnce(ClientConfig) -> F) -> Result<T, HandshakeError>
    where
        T: Send + 'static,
        F: Future<Output = T> + Send + 'static,
    {
        let (setup, host) = (self.setup.current(), host.trim_matches(['[', ']']).to_owned());
        let verifier = Arc::new(ServerVerifier::new(Arc::clone(&setup), host));
        let config = client_config(&setup, Arc::clone(&verifier), self.is_node).map_err(HandshakeError::from_rustls)?;
        let output = Lane::Caller.drive(connect(config)).await?;
        verifier.refusal().map_or(Ok(output), Err)
    }

    /// The certificates that are outside their dates at `now_ms`, or expire soon.
    #[must_use]
    pub fn expiry(&self, now_ms: i64) -> Option<Expiry> {
        self.setup.current().expiry(now_ms)
    }

    /// Reloads the keystore and truststore if they have changed, like [`crate::Server::refresh`].
    pub fn refresh(&self, config: &TlsConfig) -> Result<bool, TlsError> {
        self.setup.refresh(config)
    }

    /// Replaces the stores while the node starts, like [`crate::Server::start_with`].
    pub fn start_with(&self, config: &TlsConfig) -> Result<(), TlsError> {
        self.setup.start_with(config)
    }
}

fn client_config(setup: &Setup, verifier: Arc<ServerVerifier>, is_node: bool) -> Result<ClientConfig, rustls::Error> {
    let mut config = ClientConfig::builder_with_provider(Arc::clone(&setup.suites.provider))
        .with_protocol_versions(&setup.suites.versions)?
        .dangerous()
        .with_custom_certificate_verifier(verifier)
        .with_client_cert_resolver(setup.keystore.clone());
    config.resumption = Resumption::disabled();
    if is_node {
        config.alpn_protocols = vec![NODE_ALPN.to_vec()];
    }
    Ok(config)
}
