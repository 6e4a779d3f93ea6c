//! What a console serves, and to whom.

use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use admin::connection::Connection;
use anyhow::{Result, bail};
use config::security::{Mechanism, Subnet, TlsConfig};
use http_server::HttpMemory;

use super::single_sign_on::SingleSignOn;

/// The console's port, unless the user chooses another.
pub const DEFAULT_PORT: u16 = 9680;
/// How long the console waits for a broker's response.
pub const ANSWER_WITHIN: Duration = Duration::from_secs(10);
/// The most connections of browsers, if the console has its process to itself. A browser opens up to six.
const CONNECTIONS_MAX: usize = 256;
/// The most memory for the work of a console that has its process to itself. It takes at most half of what there is.
const MEMORY_BYTES_MAX: u64 = 1 << 30;

/// How visitors get in, and as whom the console then talks to the cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Access {
    /// The cluster has no login, so the console has none.
    Open,
    /// Each visitor signs in with one of these mechanisms, as a user of the cluster.
    SignIn(Vec<Mechanism>),
    /// The console has one identity of its own. Only visitors with the random token in its link get in.
    Token,
}

impl Access {
    /// The access for a listener that offers these SASL mechanisms.
    #[must_use]
    pub fn by_mechanisms(mechanisms: Vec<Mechanism>) -> Self {
        if mechanisms.is_empty() {
            Self::Open
        } else {
            Self::SignIn(mechanisms)
        }
    }
}

/// The settings of a console.
#[derive(Debug, Clone)]
pub struct ConsoleSettings {
    /// The cluster. For [`Access::SignIn`], only its address and its TLS settings are used.
    pub connection: Connection,
    /// How visitors get in.
    pub access: Access,
    /// The identity provider at which visitors can sign in, for [`Access::SignIn`] with OAUTHBEARER.
    pub single_sign_on: Option<Arc<SingleSignOn>>,
    /// Whether the console offers changes.
    pub may_write: bool,
    /// Whether the console may listen beyond loopback without TLS or without sign-in.
    pub is_insecure: bool,
    /// The certificate for browsers. `None` means plain HTTP.
    pub tls: Option<TlsConfig>,
    /// The files of the key and the certificate, if `tls` has their joined text. They are read again for a reload.
    pub pem_files: Vec<PathBuf>,
    /// The names under which browsers may reach a console without TLS, beside `localhost` and IP addresses.
    pub hosts: Vec<String>,
    /// The proxies that may name a browser's address.
    pub proxies: Vec<Subnet>,
    /// The most connections of browsers. Half of them can be event streams.
    pub connections_max: usize,
    /// The memory for pages, searches and downloads. It also limits the connections.
    pub memory: HttpMemory,
    /// Whether a node serves the console. Its pages then link to those of the other nodes.
    pub is_in_node: bool,
}

impl ConsoleSettings {
    /// The settings of a read-only console on loopback.
    #[must_use]
    pub fn new(connection: Connection, access: Access) -> Self {
        let memory_bytes = MEMORY_BYTES_MAX.min(platform::memory_limit().unwrap_or(u64::MAX) / 2);
        Self {
            memory: HttpMemory::fixed(memory_bytes as usize),
            connection,
            access,
            single_sign_on: None,
            may_write: false,
            is_insecure: false,
            tls: None,
            pem_files: Vec::new(),
            hosts: Vec::new(),
            proxies: Vec::new(),
            connections_max: CONNECTIONS_MAX,
            is_in_node: false,
        }
    }

    pub(super) fn scheme(&self) -> &'static str {
        if self.tls.is_some() { "https" } else { "http" }
    }

    /// What the console lacks to be safe beyond loopback.
    pub(super) fn missing_protection(&self) -> Option<&'static str> {
        match (&self.access, &self.tls) {
            (Access::SignIn(_), Some(_)) => None,
            (Access::SignIn(_), None) => Some("it has no TLS, so passwords and records would travel unencrypted"),
            (Access::Open, _) => Some("the cluster's listener has no SASL, so anybody could read its records"),
            (Access::Token, _) => Some("it has an identity of its own, which every visitor would share"),
        }
    }

    /// Refuses an address beyond loopback, unless the console has TLS and sign-in, or is told to be insecure.
    pub(crate) fn check_exposure(&self, address: IpAddr) -> Result<()> {
        match self.missing_protection() {
            Some(reason) if !address.to_canonical().is_loopback() && !self.is_insecure => bail!(
                "the console doesn't listen on {address}, because {reason}. Beyond loopback it needs TLS and \
                 sign-in, or else --insecure (in a node: klamm.console.insecure=true)"
            ),
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn beyond_loopback_only_tls_with_sign_in_is_enough() {
        let sign_in = Access::SignIn(vec![Mechanism::Plain]);
        for access in [Access::Open, Access::Token, sign_in.clone()] {
            for has_tls in [false, true] {
                let mut settings = ConsoleSettings {
                    tls: has_tls.then(TlsConfig::default),
                    ..ConsoleSettings::new(Connection::to(String::new(), ANSWER_WITHIN), access.clone())
                };
                let admits =
                    |settings: &ConsoleSettings, ip: &str| settings.check_exposure(ip.parse().unwrap()).is_ok();
                assert!(admits(&settings, "127.0.0.1") && admits(&settings, "::1"));
                for ip in ["0.0.0.0", "::", "192.0.2.1"] {
                    assert_eq!(admits(&settings, ip), has_tls && access == sign_in, "{access:?} {ip}");
                }
                settings.is_insecure = true;
                assert!(admits(&settings, "0.0.0.0"));
            }
        }
    }
}
