//! Validates dynamic changes of security settings. Only changes to the keystore and truststore of one broker's listener
//! take effect at run time.
//!
//! A change of any other security key is refused if the node has a listener with TLS or SASL. On a node without such a
//! listener, the change is stored with a warning.

use super::TlsConfig;
use super::view::View;
use crate::broker_keys::broker_key;
use crate::defaults::BrokerDefaults;
use crate::error::{ConfigError, ConfigErrors};
use crate::key::Support;
use crate::listeners::{Listener, Listeners, SecurityProtocol};
use crate::reader::Reader;
use crate::server::ProcessRoles;
use crate::sources::properties::Properties;
use crate::sources::providers::NoSources;

/// The prefixes of the broker keys about security.
const SECURITY_KEYS: &[&str] = &[
    "allow.everyone.",
    "authorizer.",
    "connection.failed.authentication.",
    "connections.max.reauth.",
    "delegation.token.",
    "klamm.bootstrap.",
    "klamm.cluster.",
    "principal.",
    "sasl.",
    "security.providers",
    "ssl.",
    "super.users",
];
const STORE_KEYS: &[&str] = &["ssl.key.password", "ssl.keystore.", "ssl.truststore."];

fn is_among(starts: &[&str], key: &str) -> bool {
    broker_key(key).is_some_and(|row| starts.iter().any(|start| row.name.starts_with(start)))
}

/// Whether a broker key is about TLS, SASL or authorization. It can have a listener's prefix.
pub(crate) fn is_security_key(key: &str) -> bool {
    is_among(SECURITY_KEYS, key)
}

/// Whether this is a security key that a node reads only at startup.
#[must_use]
pub fn needs_restart(key: &str) -> bool {
    is_security_key(key) && !is_among(STORE_KEYS, key)
}

impl TlsConfig {
    /// The settings of a TLS listener, including any keystore and truststore that were set at run time.
    ///
    /// # Errors
    /// Keys that contradict each other, or a missing keystore.
    pub fn of_listener(configs: &BrokerDefaults, listener: &Listener) -> Result<Self, ConfigErrors> {
        let mut properties = configs.file().clone();
        properties.merge(
            configs
                .of_broker()
                .iter()
                .filter(|(key, _)| is_among(STORE_KEYS, key))
                .collect(),
        );
        let mut reader = Reader::unchecked(&properties);
        let config = Self::read_server(
            &mut View::new(&mut reader, &NoSources).of_listener(&listener.name),
            listener,
        );
        reader.finish(config).0
    }
}

/// Refuses a dynamic change of a security setting that would have no effect. Otherwise the operator would believe that
/// the setting is in force. Deleting a stored value is always allowed.
pub(crate) fn check_change(now: &BrokerDefaults, next: &BrokerDefaults) -> Result<(), ConfigError> {
    let running = secured_listeners(now.file());
    let is_new = |(key, value): &(&str, &str)| now.get(key) != Some(value) && now.file().get(key) != Some(value);
    for (key, _) in next.of_broker().iter().filter(is_new) {
        let reason = match key {
            "listeners" | "listener.security.protocol.map" if secured_listeners(&next.merged()) != running => {
                "listeners with TLS or SASL can't be added, changed or removed at run time: change the node's file and restart it"
            }
            _ if running.0.is_empty() || !is_security_key(key) => continue,
            // Such a key has no effect in the node's file either, so no protection is lost. The broker logs a warning.
            _ if broker_key(key).is_some_and(|row| row.support == Support::Accepts) => continue,
            _ if needs_restart(key) => {
                "only a listener's keystore and truststore change at run time: set it in the node's file and restart the node"
            }
            _ if is_of_tls_listener(key, now) => continue,
            _ => "the node has no TLS listener with this name; the name must be in lower case",
        };
        return Err(ConfigError::NotDynamic {
            key: key.to_owned(),
            reason: reason.to_owned(),
        });
    }
    let errors = |configs, listener| {
        TlsConfig::of_listener(configs, listener)
            .err()
            .map(|errors| errors.0)
            .unwrap_or_default()
    };
    for listener in running.0.iter().filter(|listener| listener.protocol.has_tls()) {
        let present = errors(now, listener);
        if let Some(error) = errors(next, listener)
            .into_iter()
            .find(|error| !present.contains(error))
        {
            return Err(error);
        }
    }
    Ok(())
}

/// Whether `key` has the form `listener.name.NAME.KEY`, where NAME is one of the node's TLS listeners.
pub(crate) fn is_of_tls_listener(key: &str, configs: &BrokerDefaults) -> bool {
    let name = broker_key(key).map_or(key, |row| row.name);
    let (listeners, _) = secured_listeners(configs.file());
    let mut with_tls = listeners.iter().filter(|listener| listener.protocol.has_tls());
    with_tls.any(|listener| key == format!("listener.name.{}.{name}", listener.name.to_ascii_lowercase()))
}

/// The node's listeners with TLS or SASL, and the security protocol with which it connects to the controllers.
fn secured_listeners(properties: &Properties) -> (Vec<Listener>, SecurityProtocol) {
    let roles = ProcessRoles {
        broker: true,
        controller: true,
    };
    let listeners = Listeners::read(&mut Reader::unchecked(properties), roles);
    let all = listeners.broker.into_iter().chain(listeners.controller);
    let secured = all.filter(|listener| listener.protocol != SecurityProtocol::Plaintext);
    (secured.collect(), listeners.controller_protocol)
}
