//! Reloads the keystore and truststore while a node runs (TLS-3).

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use config::security::TlsConfig;
use parking_lot::Mutex;
use rustls::pki_types::UnixTime;

use crate::TlsError;
use crate::certificate::Certificate;
use crate::distinguished_name::canonical;
use crate::setup::Setup;
use crate::stores::Sources;

/// How often the keystore and truststore files are checked for changes. A change takes two checks.
pub const WATCH_INTERVAL: Duration = Duration::from_secs(2);

/// The current TLS settings and stores for new connections. A reload replaces them.
#[derive(Debug)]
pub(crate) struct Reloadable {
    current: Mutex<Arc<Setup>>,
    reloads: AtomicU64,
    /// A hash of the store files at the last refresh. The lock also keeps two refreshes from running at once.
    last_seen: Mutex<u64>,
    is_between_nodes: bool,
}

impl Reloadable {
    pub(crate) fn new(config: &TlsConfig) -> Result<Self, TlsError> {
        let setup = Setup::load(config, &Sources::read(config)?)?;
        Ok(Self {
            last_seen: Mutex::new(setup.fingerprint),
            current: Mutex::new(Arc::new(setup)),
            reloads: AtomicU64::new(0),
            is_between_nodes: false,
        })
    }

    /// Marks the keystore and truststore as used for connections between nodes. A reload then refuses a keystore that
    /// the truststore doesn't trust, because other nodes with the same truststore would refuse it.
    pub(crate) fn between_nodes(self) -> Self {
        Self {
            is_between_nodes: true,
            ..self
        }
    }

    pub(crate) fn current(&self) -> Arc<Setup> {
        Arc::clone(&self.current.lock())
    }

    /// How often the stores were replaced. A later call of [`Self::current`] returns stores that are at least as new.
    pub(crate) fn reloads(&self) -> u64 {
        self.reloads.load(Ordering::Acquire)
    }

    fn replace(&self, setup: Setup) {
        *self.current.lock() = Arc::new(setup);
        self.reloads.fetch_add(1, Ordering::Release);
    }

    pub(crate) fn refresh(&self, config: &TlsConfig) -> Result<bool, TlsError> {
        let mut last_seen = self.last_seen.lock();
        let sources = Sources::read(config)?;
        let fingerprint = sources.fingerprint();
        // A half-written PEM file looks valid if it ends between two certificates. So a changed file is loaded only
        // when two refreshes in a row have seen the same content.
        let is_settled = std::mem::replace(&mut *last_seen, fingerprint) == fingerprint;
        let current = self.current();
        if current.config == *config && (current.fingerprint == fingerprint || !is_settled) {
            return Ok(false);
        }
        self.replace(self.successor(config, &sources)?);
        Ok(true)
    }

    /// Loads the stores as at startup, without the rules for a successor.
    pub(crate) fn start_with(&self, config: &TlsConfig) -> Result<(), TlsError> {
        let mut last_seen = self.last_seen.lock();
        let setup = Setup::load(config, &Sources::read(config)?)?;
        *last_seen = setup.fingerprint;
        self.replace(setup);
        Ok(())
    }

    /// Loads new TLS settings and stores, and checks that they may replace the current ones.
    pub(crate) fn successor(&self, config: &TlsConfig, sources: &Sources<'_>) -> Result<Setup, TlsError> {
        let (current, next) = (self.current(), Setup::load(config, sources)?);
        if current.config.keystore.is_some() && config.keystore.is_none() {
            return Err(TlsError::new(
                &current.keystore.name,
                "a keystore can't be removed without a restart",
            ));
        }
        if let (Some(truststore), None) = (&current.config.truststore, &config.truststore) {
            return Err(TlsError::new(
                &truststore.key,
                "a truststore can't be removed without a restart, because all public CAs would be trusted",
            ));
        }
        check_succession(&current.keystore.leaves(), &next.keystore.leaves(), config)
            .map_err(|problem| TlsError::new(&next.keystore.name, problem))?;
        if self.is_between_nodes && current.check_trusts_itself().is_ok() {
            next.check_trusts_itself()?;
        }
        Ok(next)
    }
}

/// Checks that a new certificate may replace the old one. By Kafka's rules, the subject must not change, and
/// alternative names may only be added. The new certificate must also be valid now.
fn check_succession(old: &[Certificate<'_>], new: &[Certificate<'_>], config: &TlsConfig) -> Result<(), String> {
    for new in new.iter().filter(|new| old.iter().all(|old| old.der != new.der)) {
        new.check_dates(UnixTime::now())?;
        old.iter()
            .map(|old| check_names(old, new, config))
            .reduce(Result::or)
            .transpose()?;
    }
    for old in old {
        new.iter()
            .map(|new| check_names(old, new, config))
            .reduce(Result::or)
            .transpose()?;
    }
    Ok(())
}

fn check_names(old: &Certificate<'_>, new: &Certificate<'_>, config: &TlsConfig) -> Result<(), String> {
    if !config.allows_dn_changes && canonical(old.x509.subject()) != canonical(new.x509.subject()) {
        let (old, new) = (old.subject(), new.subject());
        return Err(format!(
            "the subject changes from '{old}' to '{new}'; this needs a restart or ssl.allow.dn.changes=true"
        ));
    }
    let (mut lost, kept) = (old.alternative_name_texts(), new.alternative_name_texts());
    lost.retain(|name| !kept.contains(name));
    if !config.allows_san_changes && !lost.is_empty() {
        let lost = lost.join(", ");
        return Err(format!(
            "{new} no longer names {lost}; this needs a restart or ssl.allow.san.changes=true"
        ));
    }
    Ok(())
}
