//! Applies the keystores and truststores that were set at run time, and reloads them while the node runs.
//!
//! A node starts with the stores of its file, because it needs TLS to get its metadata. Three steps follow:
//! 1. A controller applies the settings in its own copy of the metadata, before its listeners accept connections.
//! 2. A broker applies the settings in the current metadata, before its listeners begin a handshake.
//! 3. From then on, the stores follow the metadata and the files. Open connections keep the old certificates.
//!
//! - STORES-1: if step 2 changes a listener's stores, the connections that it has accepted before are closed.
//! - STORES-2: the stores never return to the settings of older metadata.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use config::security::TlsConfig;
use config::{BrokerDefaults, ServerConfig};
use metadata::MetadataImage;
use parking_lot::Mutex;
use tokio::task::spawn_blocking;
use tokio::time::sleep;
use types::MetadataOffset;

use crate::provider_sources::NodeSources;
use crate::{Images, NodeSecurity, SecurityError};

/// The TLS server and the TLS clients that use one listener's keystore and truststore.
#[derive(Debug, Default)]
pub(crate) struct Stores {
    /// The listener's TLS server. `None` for the controller listener on a node that is only a broker.
    pub(crate) server: Option<Arc<tls::Server>>,
    /// This node's TLS clients for connections to the listener of the same name on other nodes.
    pub(crate) clients: Vec<Arc<tls::Client>>,
    /// Counts how often the stores were replaced while the node started (STORES-1).
    pub(crate) replacements: Arc<AtomicU64>,
    /// The settings that have replaced those of the file while the node started.
    started_with: Mutex<Option<TlsConfig>>,
    /// The error of the last reload. It is kept so that the same error isn't logged again.
    last_error: Mutex<Option<String>>,
}

/// The dynamic settings that the stores follow. Its lock also keeps two reloads from running at once.
#[derive(Debug, Default)]
pub(crate) struct Followed {
    /// The newest settings, with the offset of their metadata. `None` until the node has applied any metadata.
    newest: Option<(MetadataOffset, BrokerDefaults)>,
    /// Whether step 2 is done. Before it, a node may replay old metadata, whose stores could lock the other nodes out.
    is_current: bool,
}

/// The stores with which a listener has accepted a connection.
#[derive(Debug)]
pub struct AcceptedWith {
    replacements: Arc<AtomicU64>,
    seen: u64,
}

impl AcceptedWith {
    /// Notes the current stores. Call it before the handshake.
    pub(crate) fn current(replacements: &Arc<AtomicU64>) -> Self {
        Self {
            replacements: Arc::clone(replacements),
            seen: replacements.load(Ordering::SeqCst),
        }
    }

    /// Whether the connection must be closed (STORES-1).
    #[must_use]
    pub fn is_outdated(&self) -> bool {
        self.replacements.load(Ordering::SeqCst) != self.seen
    }
}

impl Followed {
    /// Takes the settings of `image`, unless newer ones are known (STORES-2).
    fn follow(&mut self, config: &ServerConfig, image: &MetadataImage) {
        if self.newest.as_ref().is_none_or(|(offset, _)| *offset < image.offset()) {
            let own = image.broker_config(Some(config.node_id));
            let configs = config.defaults.with_dynamic(image.broker_config(None), own);
            self.newest = Some((image.offset(), configs));
        }
    }

    fn configs<'a>(&'a self, config: &'a ServerConfig) -> &'a BrokerDefaults {
        self.newest.as_ref().map_or(&config.defaults, |(_, configs)| configs)
    }
}

impl NodeSecurity {
    /// Whether this node has any keystore or truststore.
    #[must_use]
    pub fn has_stores(&self) -> bool {
        !self.stores.is_empty()
    }

    /// Applies the dynamic stores in a controller's own copy of the metadata. That copy may be outdated, so a store
    /// that can't be loaded is only logged. Blocks on file I/O.
    pub fn start_with_stored_metadata(&self, config: &ServerConfig, image: &MetadataImage) {
        let mut followed = self.followed.lock();
        followed.follow(config, image);
        followed.is_current = !config.roles.broker;
        for (name, stores) in &self.stores {
            if let Err(error) = self.start_stores(config, followed.configs(config), name, stores) {
                tracing::warn!(listener = %name, %error, effect = "the file's stores are used to get the metadata",
                    "failed to load the dynamic keystore or truststore");
            }
        }
    }

    /// Applies the dynamic stores in the current metadata, before a broker serves. Blocks on file I/O.
    ///
    /// # Errors
    /// A store can't be loaded. The broker must not serve, because it would use the stores of its file.
    pub fn start_with_current_metadata(
        &self,
        config: &ServerConfig,
        image: &MetadataImage,
    ) -> Result<(), SecurityError> {
        let mut followed = self.followed.lock();
        followed.newest = None;
        followed.follow(config, image);
        for (name, stores) in &self.stores {
            self.start_stores(config, followed.configs(config), name, stores)?;
        }
        followed.is_current = true;
        Ok(())
    }

    fn start_stores(
        &self,
        config: &ServerConfig,
        configs: &BrokerDefaults,
        name: &str,
        stores: &Stores,
    ) -> Result<(), SecurityError> {
        let (wanted, of_file) = (
            settings(config, configs, name)?,
            settings(config, &config.defaults, name)?,
        );
        let mut started_with = stores.started_with.lock();
        if wanted == *started_with.as_ref().unwrap_or(&of_file) {
            return Ok(());
        }
        for client in &stores.clients {
            client.start_with(&wanted)?;
        }
        if let Some(server) = &stores.server {
            server.start_with(&wanted)?;
            self.note_stores(name, server);
        }
        stores.replacements.fetch_add(1, Ordering::SeqCst);
        *started_with = Some(wanted);
        tracing::info!(listener = %name, "applied the dynamic settings of the keystore and the truststore");
        Ok(())
    }

    /// Logs the problems of a listener's stores, and publishes when its certificate expires.
    pub(crate) fn note_stores(&self, name: &str, server: &tls::Server) {
        for warning in server.warnings() {
            tracing::warn!(listener = %name, problem = %warning, "found a problem in a listener's TLS settings");
        }
        self.metrics.set_certificate_expiry(name, server.expires_at());
    }

    /// Reloads the stores whenever their files or settings change, until the runtime ends. Returns at once on a node
    /// without TLS.
    pub async fn watch_stores(self: Arc<Self>, config: Arc<ServerConfig>, images: Images) {
        while self.has_stores() {
            sleep(tls::WATCH_INTERVAL).await;
            let (node, config, image) = (Arc::clone(&self), Arc::clone(&config), images());
            let _ = spawn_blocking(move || node.reload_stores(&config, &image)).await;
        }
    }

    /// Loads changed keystores and truststores now, at the operator's request. Unlike the periodic reload, it doesn't
    /// wait until the files have stopped changing. Blocks on file I/O.
    pub fn reload_stores_at_once(&self, config: &ServerConfig, image: &MetadataImage) {
        self.reload_stores(config, image);
        self.reload_stores(config, image);
    }

    /// Reloads changed stores. A changed file is loaded only when two calls in a row have seen the same content.
    fn reload_stores(&self, config: &ServerConfig, image: &MetadataImage) {
        let mut followed = self.followed.lock();
        if followed.is_current {
            followed.follow(config, image);
        }
        for (name, stores) in &self.stores {
            let settings = match &*stores.started_with.lock() {
                _ if followed.is_current => settings(config, followed.configs(config), name),
                Some(settings) => Ok(settings.clone()),
                None => settings(config, &config.defaults, name),
            };
            let reloaded = settings.and_then(|settings| stores.reload(&settings));
            if matches!(reloaded, Ok(true)) {
                if let Some(server) = &stores.server {
                    self.metrics.set_certificate_expiry(name, server.expires_at());
                }
                tracing::info!(listener = %name, "reloaded the keystore and the truststore");
            }
            let (error, mut last) = (reloaded.err().map(|error| error.to_string()), stores.last_error.lock());
            if error.is_some() && error != *last {
                tracing::warn!(listener = %name, error, effect = "the old stores stay in use",
                    "failed to reload the keystore or truststore");
            }
            *last = error;
        }
    }

    /// Checks that the keystores and truststores of a changed configuration are usable. Blocks on file I/O.
    ///
    /// # Errors
    /// The first store that can't be used.
    pub fn check_stores(&self, config: &ServerConfig, configs: &BrokerDefaults) -> Result<(), SecurityError> {
        for (name, stores) in &self.stores {
            let settings = settings(config, configs, name)?;
            match &stores.server {
                Some(server) => server.check(&settings)?,
                None => drop(tls::Client::new(&settings)?),
            }
            if *name == config.listeners.inter_broker {
                tls::check_trusts_itself(&settings)?;
            }
        }
        Ok(())
    }
}

impl Stores {
    fn reload(&self, settings: &TlsConfig) -> Result<bool, SecurityError> {
        // Reload this node's TLS clients first. Their reload fails if other nodes wouldn't trust the new keystore. In
        // that case the TLS server isn't reloaded either.
        let mut changed = false;
        for client in &self.clients {
            changed |= client.refresh(settings)?;
        }
        Ok(self
            .server
            .as_ref()
            .map_or(Ok(changed), |server| server.refresh(settings))?)
    }
}

/// The current TLS settings for a listener. They can change at run time only if this node has the listener itself.
fn settings(config: &ServerConfig, configs: &BrokerDefaults, name: &str) -> Result<TlsConfig, SecurityError> {
    let mut own = config.listeners.broker.iter().chain(&config.listeners.controller);
    Ok(match own.find(|listener| listener.name == name) {
        Some(listener) => TlsConfig::of_listener(configs, listener, &NodeSources)?,
        None => config.security.to_controllers.tls.clone().unwrap_or_default(),
    })
}
