//! The entry of the fuzz target for certificates. It reaches the checks of a handshake without a connection.

use std::sync::Arc;

use config::security::TlsConfig;
use rustls::client::danger::ServerCertVerifier as _;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::danger::ClientCertVerifier as _;

use crate::TlsError;
use crate::handshake::{ClientVerifier, ServerVerifier};
use crate::setup::Setup;
use crate::stores::Sources;

/// Checks certificate chains with one truststore and one set of mapping rules.
#[derive(Debug)]
pub struct ChainChecks(Arc<Setup>);

impl ChainChecks {
    /// Loads the settings. Blocks on file I/O.
    pub fn new(config: &TlsConfig) -> Result<Self, TlsError> {
        Ok(Self(Arc::new(Setup::load(config, &Sources::read(config)?)?)))
    }

    /// Whether a chain in DER is accepted from a client, or from the server `host`. Both checks always run.
    #[must_use]
    pub fn accept(&self, chain: &[Vec<u8>], host: &str) -> bool {
        let chain: Vec<_> = chain.iter().map(|der| CertificateDer::from(der.as_slice())).collect();
        let (Some((leaf, others)), Ok(name)) = (chain.split_first(), ServerName::try_from(host)) else {
            return false;
        };
        let now = UnixTime::now();
        let client = ClientVerifier::new(Arc::clone(&self.0), false, now).verify_client_cert(leaf, others, now);
        let server = ServerVerifier::new(Arc::clone(&self.0), host.to_owned());
        server.verify_server_cert(leaf, others, &name, &[], now).is_ok() || client.is_ok()
    }
}
