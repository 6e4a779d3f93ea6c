//! The TLS side of a listener.

use std::fmt::Debug;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use config::security::{ClientAuth, TlsConfig};
use rustls::ServerConfig;
use rustls::pki_types::UnixTime;
use rustls::server::NoServerSessionStorage;
use tokio::net::TcpStream;

use crate::handshake::{self, ClientVerifier, Hello, Lane, NODE_ALPN};
use crate::peer_trust::PeerTrust;
use crate::reload::Reloadable;
use crate::setup::Setup;
use crate::stores::Sources;
use crate::{Expiry, HandshakeError, Stream, TlsError};

/// Accepts the TLS connections of one listener.
#[derive(Debug)]
pub struct Server {
    stores: Arc<Reloadable>,
    time: OnceLock<Arc<dyn TimeSource>>,
}

/// The time at which the certificates of peers must be valid.
pub trait TimeSource: Debug + Send + Sync {
    /// Milliseconds since 1970.
    fn now_ms(&self) -> u64;
}

/// A connection after its handshake.
#[derive(Debug)]
pub struct Accepted {
    /// The encrypted connection to the peer.
    pub stream: Stream,
    /// The user name that `ssl.principal.mapping.rules` derives from the certificate's subject. `None` means that the
    /// peer is ANONYMOUS.
    pub principal: Option<String>,
    /// Whether the peer announced itself as a Klamm node and has a trusted certificate. If this listener's certificate
    /// is for servers only, a node's may be, too, but a Kafka client's may not. So such a peer must not be served as a
    /// Kafka client.
    pub is_node: bool,
    /// Why the peer's certificate isn't trusted, if the peer announced itself as a Klamm node. With
    /// `ssl.client.auth=none`, an untrusted certificate doesn't fail the handshake, because the node may still log in
    /// with SASL.
    pub node_refusal: Option<HandshakeError>,
}

impl Server {
    /// Loads the listener's keystore and truststore. Blocks on file I/O.
    pub fn new(config: &TlsConfig) -> Result<Arc<Self>, TlsError> {
        if config.keystore.is_none() {
            return Err(TlsError::new(
                "ssl.keystore.location",
                "a TLS listener needs a keystore",
            ));
        }
        Ok(Arc::new(Self {
            stores: Arc::new(Reloadable::new(config)?),
            time: OnceLock::new(),
        }))
    }

    /// Replaces the machine's clock. Only the first call counts.
    pub fn follow(&self, time: Arc<dyn TimeSource>) {
        self.time.get_or_init(|| time);
    }

    /// Runs the server's side of the handshake. The caller must apply its own timeout. Dropping the future closes the
    /// connection.
    pub async fn accept(self: &Arc<Self>, mut tcp: TcpStream) -> Result<Accepted, HandshakeError> {
        let Hello {
            received,
            announces_node,
        } = Hello::read(&mut tcp).await?;
        let lane = if announces_node { Lane::Nodes } else { Lane::Clients };
        let reloads = self.stores.reloads();
        let setup = self.stores.current();
        let accepted_at = self.time.get().map_or_else(UnixTime::now, |time| {
            UnixTime::since_unix_epoch(Duration::from_millis(time.now_ms()))
        });
        let verifier = Arc::new(ClientVerifier::new(Arc::clone(&setup), announces_node, accepted_at));
        let config = {
            let verifier = Arc::clone(&verifier);
            move || server_config(&setup, verifier, announces_node)
        };
        let tls = match handshake::accept(tcp, lane, received, config).await {
            Ok(tls) => tls,
            Err(error) if verifier.client_auth() == ClientAuth::None => return Err(error),
            Err(error) => return Err(verifier.verdict().and_then(Result::err).unwrap_or(error)),
        };
        let chain = tls.get_ref().1.peer_certificates().unwrap_or_default().to_vec();
        let mut stream = Stream::encrypted(tls);
        let purpose = verifier.purpose();
        let verdict = match verifier.verdict() {
            None if !chain.is_empty() => Some(Ok(verifier.resume(chain.clone(), lane).await?)),
            verdict => verdict,
        };
        if matches!(verdict, Some(Ok(_))) {
            stream.read_while_trusted(PeerTrust {
                stores: Arc::clone(&self.stores),
                checked: reloads,
                chain,
                purpose,
                accepted_at,
            });
        }
        let (principal, is_node, node_refusal) = match verdict {
            Some(Ok(principal)) => (principal, announces_node, None),
            Some(Err(refusal)) => (None, false, Some(refusal)),
            None => (None, false, None),
        };
        Ok(Accepted {
            stream,
            principal,
            is_node,
            node_refusal,
        })
    }

    /// Reloads the keystore and truststore if they have changed, and returns whether it did. Blocks on file I/O.
    ///
    /// Changed settings apply at once. A changed file is loaded only when two calls in a row read the same content,
    /// because another program may still be writing it. After an error the old stores stay in use, and the next call
    /// tries again.
    pub fn refresh(&self, config: &TlsConfig) -> Result<bool, TlsError> {
        self.stores.refresh(config)
    }

    /// Replaces the stores while the node starts. Unlike [`Self::refresh`], it accepts all that [`Self::new`] loads.
    pub fn start_with(&self, config: &TlsConfig) -> Result<(), TlsError> {
        self.stores.start_with(config)
    }

    /// Checks that [`Self::refresh`] would accept these settings. Blocks on file I/O.
    pub fn check(&self, config: &TlsConfig) -> Result<(), TlsError> {
        self.stores.successor(config, &Sources::read(config)?).map(drop)
    }

    /// The earliest expiry time of any certificate in the keystore, in Unix seconds.
    #[must_use]
    pub fn expires_at(&self) -> i64 {
        self.stores.current().keystore.expires_at()
    }

    /// The certificates that are outside their dates at `now_ms`, or expire soon.
    #[must_use]
    pub fn expiry(&self, now_ms: i64) -> Option<Expiry> {
        self.stores.current().expiry(now_ms)
    }

    /// Warnings about unsupported protocols and cipher suites, and about certificates that are invalid or expire soon.
    #[must_use]
    pub fn warnings(&self) -> Vec<String> {
        let setup = self.stores.current();
        [setup.suites.warnings.clone(), setup.keystore.warnings(UnixTime::now())].concat()
    }
}

fn server_config(
    setup: &Setup,
    verifier: Arc<ClientVerifier>,
    announces_node: bool,
) -> Result<ServerConfig, rustls::Error> {
    let mut config = ServerConfig::builder_with_provider(Arc::clone(&setup.suites.provider))
        .with_protocol_versions(&setup.suites.versions)?
        .with_client_cert_verifier(verifier)
        .with_cert_resolver(setup.keystore.clone());
    config.ignore_client_order = true;
    config.session_storage = Arc::new(NoServerSessionStorage {});
    config.send_tls13_tickets = 0;
    if announces_node {
        config.alpn_protocols = vec![NODE_ALPN.to_vec()];
    } else if let Some(ticketer) = setup.ticketer() {
        config.ticketer = ticketer;
        config.send_tls13_tickets = 1;
    }
    Ok(config)
}
