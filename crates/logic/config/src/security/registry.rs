//! The `klamm.schema.registry.*` settings: where a broker serves the schema registry, and who may use it.
//!
//! Each address has the certificate and the users of one of the broker's listeners. No setting makes it more open than
//! that listener (ACCESS).

use super::view::View;
use super::{ClientAuth, SecurityConfig};
use crate::listeners::{Endpoint, Listener};
use crate::server::ServerConfig;

const LISTENER: &str = "klamm.schema.registry.listener";
const CLIENT_LISTENER: &str = "klamm.schema.registry.client.listener";

/// One listener of a broker's schema registry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RegistryConfig {
    /// Where clients connect.
    pub endpoint: Endpoint,
    /// Whether they use HTTPS.
    pub has_tls: bool,
    /// The name of the broker's listener whose certificate and users the registry has.
    pub client_listener: String,
}

impl RegistryConfig {
    pub(super) fn read_all(view: &mut View<'_, '_>, node: &ServerConfig, security: &mut SecurityConfig) {
        let [addresses, names] = [LISTENER, CLIENT_LISTENER].map(|key| {
            let items = view.reader.given(key).into_iter().flat_map(|list| list.split(','));
            items.map(str::trim).collect::<Vec<_>>()
        });
        if addresses.is_empty() {
            return;
        }
        if !node.roles.broker {
            view.reader
                .doubtful(LISTENER, "a node without the broker role serves no schema registry");
        } else if !names.is_empty() && names.len() != addresses.len() {
            let expected = format!("must name one listener for each address in {LISTENER}");
            view.reader.invalid(CLIENT_LISTENER, names.join(","), expected);
        } else {
            for (at, text) in addresses.into_iter().enumerate() {
                let read = Self::read(view, text, names.get(at).copied(), node, security);
                security.registry.extend(read);
            }
        }
    }

    fn read(
        view: &mut View<'_, '_>,
        text: &str,
        name: Option<&str>,
        node: &ServerConfig,
        security: &SecurityConfig,
    ) -> Option<Self> {
        let (endpoint, has_tls) = view.parse_web_address(LISTENER, text, "127.0.0.1:8081")?;
        let tls_of = |listener: &Listener| security.listeners.get(&listener.name)?.tls.as_ref();
        let best_protected = node.listeners.broker.iter().min_by_key(|listener| {
            let tls = tls_of(listener);
            let has_login =
                listener.protocol.has_sasl() || tls.is_some_and(|it| it.client_auth == ClientAuth::Required);
            (!has_login, tls.is_none(), listener.name == node.listeners.inter_broker)
        });
        let client = name.map_or(best_protected, |name| {
            view.named_listener(CLIENT_LISTENER, name, &node.listeners)
        })?;
        let name = &client.name;
        if has_tls != tls_of(client).is_some() {
            let (has, form) = if has_tls { ("no TLS", "") } else { ("TLS", "https://") };
            let expected = format!(
                "the registry is protected like the listener {name}, which has {has}: write {form}host:port, or name \
                 another listener in {CLIENT_LISTENER}. Both settings take lists, to serve old and new clients together"
            );
            view.reader.invalid(LISTENER, text, expected);
        } else if !has_tls && client.protocol.has_sasl() && !endpoint.is_loopback() {
            let message = format!(
                "the registry's clients send their passwords unencrypted, because the listener {name} has no TLS"
            );
            view.reader.doubtful(LISTENER, message);
        }
        if let Some(refusal) = security.port_clash(&endpoint, node) {
            view.reader.invalid(LISTENER, text, refusal);
        }
        Some(Self {
            endpoint,
            has_tls,
            client_listener: name.clone(),
        })
    }

    /// The address with its scheme.
    #[must_use]
    pub fn url(endpoint: &Endpoint, has_tls: bool) -> String {
        format!("{}://{endpoint}", if has_tls { "https" } else { "http" })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Properties;

    /// Reads a node whose listener A has this protocol. B, the inter-broker listener, is open.
    fn read(listener: &str, protocol: &str, more: &str) -> Result<(String, String), String> {
        let properties = Properties::parse(&format!(
            "process.roles=broker\nnode.id=1\nlog.dirs=/a\ncontroller.quorum.bootstrap.servers=c:1\ncontroller.listener.names=C\n\
             inter.broker.listener.name=B\nlisteners=B://a:2,A://a:1\nsasl.enabled.mechanisms=SCRAM-SHA-256\n\
             listener.security.protocol.map=A:{protocol},B:PLAINTEXT,C:PLAINTEXT\nssl.keystore.location=/a.pem\n\
             listener.name.a.scram-sha-256.sasl.jaas.config=\
             org.apache.kafka.common.security.scram.ScramLoginModule required;\n{LISTENER}={listener}\n{more}"
        ));
        let (config, warnings) = ServerConfig::from_properties(&properties).map_err(|errors| errors.to_string())?;
        Ok((
            Vec::from_iter(config.security.registry.into_iter().map(|it| it.client_listener)).join(","),
            format!("{warnings:?}"),
        ))
    }

    #[test]
    fn the_registry_is_as_closed_as_the_best_protected_listener_unless_another_is_named() {
        assert_eq!(read("https://:4", "SASL_SSL", "").unwrap().0, "A");
        assert_eq!(read(":4", "SASL_SSL", &format!("{CLIENT_LISTENER}=b")).unwrap().0, "B");
        let both = format!("{CLIENT_LISTENER}=B, A");
        assert_eq!(read(":4, https://:5", "SASL_SSL", &both).unwrap().0, "B,A");
        let (listener, warnings) = read(":4", "SASL_PLAINTEXT", "").unwrap();
        assert!(
            listener == "A" && warnings.contains("passwords unencrypted"),
            "{warnings}"
        );
    }

    #[test]
    fn an_address_that_does_not_fit_is_refused() {
        for (listener, protocol, more, expected) in [
            (":4", "SASL_SSL", "", "A, which has TLS: write https://host:port"),
            ("https://:4", "PLAINTEXT", "", "which has no TLS"),
            ("a:1", "PLAINTEXT", "", "listeners has the port 1"),
            (
                ":4",
                "PLAINTEXT",
                "klamm.console.listener=localhost:4",
                "klamm.console.listener has the port 4",
            ),
            (":4,:4", "PLAINTEXT", "", "registry.listener has the port 4"),
            (":4,https://:5", "SASL_SSL", "", "A, which has TLS"),
            (
                ":4,:5",
                "PLAINTEXT",
                "klamm.schema.registry.client.listener=A",
                "for each address",
            ),
            ("8081", "PLAINTEXT", "", "expected host:port"),
        ] {
            let error = read(listener, protocol, more).unwrap_err();
            assert!(error.contains(expected), "{listener}: {error}");
        }
    }
}
