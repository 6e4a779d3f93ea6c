//! Reloads keystores and truststores while the node runs. Open connections keep using the old certificates.

use std::sync::Arc;
use std::time::Duration;

use config::security::TlsConfig;
use config::{BrokerDefaults, ServerConfig};
use parking_lot::Mutex;
use tokio::task::spawn_blocking;
use tokio::time::sleep;

use crate::{Images, NodeSecurity, SecurityError};

/// How often the keystore and truststore files are checked for changes.
const WATCH_INTERVAL: Duration = Duration::from_secs(2);

/// The TLS server and the TLS clients that use one listener's keystore and truststore.
#[derive(Debug, Default)]
pub(crate) struct Stores {
    /// The listener's TLS server. `None` for the controller listener on a node that is only a broker.
    pub(crate) server: Option<Arc<tls::Server>>,
    /// This node's TLS clients for connections to the listener of the same name on other nodes.
    pub(crate) clients: Vec<Arc<tls::Client>>,
    /// The error of the last reload. It is kept so that the same error isn't logged again.
    last_error: Mutex<Option<String>>,
}

impl NodeSecurity {
    /// Reloads the stores whenever their files or settings change, until the runtime ends. Returns at once on a node
    /// without TLS.
    pub async fn watch_stores(self: Arc<Self>, config: Arc<ServerConfig>, images: Images) {
        while !self.stores.is_empty() {
            sleep(WATCH_INTERVAL).await;
            let (node, config, image) = (Arc::clone(&self), Arc::clone(&config), images());
            let reload = move || {
                let own = image.broker_config(Some(config.node_id));
                node.reload_stores(&config, &config.defaults.with_dynamic(image.broker_config(None), own));
            };
            let _ = spawn_blocking(reload).await;
        }
    }

    /// Loads changed keystores and truststores now, at the operator's request. Unlike the periodic reload, it doesn't
    /// wait until the files have stopped changing. Blocks on file I/O.
    pub fn reload_stores_at_once(&self, config: &ServerConfig, configs: &BrokerDefaults) {
        self.reload_stores(config, configs);
        self.reload_stores(config, configs);
    }

    /// Reloads changed stores. A changed file is loaded only when two calls in a row have seen the same content.
    fn reload_stores(&self, config: &ServerConfig, configs: &BrokerDefaults) {
        for (name, stores) in &self.stores {
            let reloaded = settings(config, configs, name).and_then(|settings| stores.reload(&settings));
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
        Some(listener) => TlsConfig::of_listener(configs, listener)?,
        None => config.security.to_controllers.tls.clone().unwrap_or_default(),
    })
}
