//! Everything that a handshake needs, loaded from the settings and their files.

use std::sync::{Arc, OnceLock};

use config::security::TlsConfig;
use rustls::crypto::aws_lc_rs::Ticketer;
use rustls::pki_types::UnixTime;
use rustls::server::ProducesTickets;

use crate::TlsError;
use crate::principal_mapping::PrincipalMapping;
use crate::stores::{Keystore, Sources};
use crate::suites::Suites;
use crate::trust::{Purpose, Truststore};

/// The TLS settings with their loaded keystore and truststore. A reload creates a new `Setup`.
#[derive(Debug)]
pub(crate) struct Setup {
    pub(crate) config: TlsConfig,
    /// A hash of the stores' content, to detect changes. See [`Sources::fingerprint`].
    pub(crate) fingerprint: u64,
    pub(crate) suites: Suites,
    pub(crate) mapping: PrincipalMapping,
    pub(crate) keystore: Arc<Keystore>,
    truststore: Option<Truststore>,
    ticketer: OnceLock<Option<Arc<dyn ProducesTickets>>>,
}

impl Setup {
    pub(crate) fn load(config: &TlsConfig, sources: &Sources<'_>) -> Result<Self, TlsError> {
        let rules = &config.principal_mapping_rules;
        let keystore = sources
            .keystore
            .as_ref()
            .map(|source| Keystore::load(source, config.key_password.as_ref()));
        let truststore = sources.truststore.as_ref().map(|source| {
            if config.is_truststore_unused {
                Truststore::load_unused(source, config.has_truststore_password())
            } else {
                Truststore::load(source)
            }
        });
        Ok(Self {
            config: config.clone(),
            fingerprint: sources.fingerprint(),
            suites: Suites::new(config)?,
            mapping: PrincipalMapping::parse(&rules.value).map_err(|problem| TlsError::new(&rules.key, problem))?,
            keystore: Arc::new(keystore.transpose()?.unwrap_or_default()),
            truststore: truststore.transpose()?,
            ticketer: OnceLock::new(),
        })
    }

    pub(crate) fn truststore(&self) -> &Truststore {
        self.truststore.as_ref().unwrap_or_else(|| Truststore::system())
    }

    /// Checks that the truststore trusts the keystore's certificate, so that nodes with these settings accept each
    /// other.
    pub(crate) fn check_trusts_itself(&self) -> Result<(), TlsError> {
        let verdicts = self
            .keystore
            .chains()
            .map(|chain| self.truststore().verify(chain, Purpose::Server, UnixTime::now()));
        verdicts.reduce(Result::or).unwrap_or(Ok(())).map_err(|distrust| {
            TlsError::new(
                &self.keystore.name,
                format!("nodes with these settings would refuse each other: {}", distrust.reason),
            )
        })
    }

    /// The keys for TLS session tickets (TLS-1). They are created at the first handshake and not at startup, because
    /// seeding the random number generator is slow.
    pub(crate) fn ticketer(&self) -> Option<Arc<dyn ProducesTickets>> {
        self.ticketer.get_or_init(|| Ticketer::new().ok()).clone()
    }
}

/// Checks that a node with these settings accepts the certificate of another node with the same settings. Host names
/// aren't checked, as in Kafka.
pub fn check_trusts_itself(config: &TlsConfig) -> Result<(), TlsError> {
    Setup::load(config, &Sources::read(config)?)?.check_trusts_itself()
}
