//! The `ssl.*` settings of a listener or a client.

use std::path::PathBuf;

use sasl::Secret;

/// A value with the configuration key that set it. A later error, such as an unreadable file, can then mention the key.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Setting<T> {
    /// The key as the user wrote it, with a listener's prefix if it has one.
    pub key: String,
    /// The value that is configured for `key`.
    pub value: T,
}

impl<T> Setting<T> {
    pub(super) fn map<U>(self, convert: impl FnOnce(T) -> U) -> Setting<U> {
        Setting {
            key: self.key,
            value: convert(self.value),
        }
    }
}

/// A keystore or a truststore.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Store {
    /// A file. Its first bytes show whether it is JKS, PKCS12 or PEM.
    File {
        /// The path of the keystore or truststore file.
        path: PathBuf,
        /// The store's password.
        password: Option<Secret>,
    },
    /// PEM text given directly in the configuration, possibly without line breaks. For a keystore, it is the private
    /// key followed by the certificate chain.
    Pem(Secret),
}

/// `ssl.client.auth`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum ClientAuth {
    /// Clients aren't asked for a certificate.
    #[default]
    None,
    /// A client may send a certificate.
    Requested,
    /// A client must send a certificate.
    Required,
}

/// The `ssl.*` settings. The default is a client that trusts the system's CA certificates.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TlsConfig {
    /// The private key and certificate chain that this listener or client presents to its peer.
    pub keystore: Option<Setting<Store>>,
    /// `ssl.key.password`. Without it, the keystore's password applies.
    pub key_password: Option<Secret>,
    /// The trusted certificates. With `None`, the system's CA certificates are trusted.
    pub truststore: Option<Setting<Store>>,
    /// `ssl.enabled.protocols`, with Java's names. An empty list enables all supported protocols.
    pub protocols: Setting<Vec<String>>,
    /// `ssl.cipher.suites`, with Java's names. An empty list enables all supported cipher suites.
    pub cipher_suites: Setting<Vec<String>>,
    /// Whether host name verification of the server's certificate is off, because
    /// `ssl.endpoint.identification.algorithm` is empty.
    pub skips_host_check: bool,
    /// Whether a listener asks clients for certificates.
    pub client_auth: ClientAuth,
    /// Whether this is a listener that checks no certificate: it asks clients for none, and no node connects to it.
    pub is_truststore_unused: bool,
    /// `ssl.principal.mapping.rules`. An empty value means the rule `DEFAULT`.
    pub principal_mapping_rules: Setting<String>,
    /// `ssl.allow.dn.changes`: whether a reloaded certificate may have another subject.
    pub allows_dn_changes: bool,
    /// `ssl.allow.san.changes`: whether a reloaded certificate may lack subject alternative names that the old
    /// certificate had.
    pub allows_san_changes: bool,
}

impl TlsConfig {
    /// Whether the truststore is a file whose password is set.
    #[must_use]
    pub fn has_truststore_password(&self) -> bool {
        let store = self.truststore.as_ref().map(|setting| &setting.value);
        matches!(store, Some(Store::File { password: Some(_), .. }))
    }
}
