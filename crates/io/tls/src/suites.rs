//! The TLS versions and cipher suites, under the names that Java uses for them.

use std::sync::Arc;

use config::security::{Setting, TlsConfig};
use rustls::crypto::CryptoProvider;
use rustls::crypto::aws_lc_rs::{cipher_suite, default_provider};
use rustls::version::{TLS12, TLS13};
use rustls::{SupportedCipherSuite, SupportedProtocolVersion};

use crate::TlsError;
use crate::p521::P521;

/// The cipher suites in order of preference. AES-128-GCM comes first because it is the fastest.
static PREFERRED: [SupportedCipherSuite; 9] = [
    cipher_suite::TLS13_AES_128_GCM_SHA256,
    cipher_suite::TLS13_AES_256_GCM_SHA384,
    cipher_suite::TLS13_CHACHA20_POLY1305_SHA256,
    cipher_suite::TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,
    cipher_suite::TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
    cipher_suite::TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384,
    cipher_suite::TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,
    cipher_suite::TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256,
    cipher_suite::TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256,
];

/// The enabled TLS versions and cipher suites. Each enabled version has at least one enabled suite.
#[derive(Debug)]
pub(crate) struct Suites {
    pub(crate) provider: Arc<CryptoProvider>,
    pub(crate) versions: Vec<&'static SupportedProtocolVersion>,
    pub(crate) warnings: Vec<String>,
}

impl Suites {
    pub(crate) fn new(config: &TlsConfig) -> Result<Self, TlsError> {
        let mut warnings = Vec::new();
        let versions = [("TLSv1.3".to_owned(), &TLS13), ("TLSv1.2".to_owned(), &TLS12)];
        let mut versions = select(&config.protocols, &versions, &mut warnings)?;
        let suites = PREFERRED.map(|suite| {
            (
                suite.suite().as_str().unwrap_or_default().replace("TLS13_", "TLS_"),
                suite,
            )
        });
        let mut cipher_suites = select(&config.cipher_suites, &suites, &mut warnings)?;
        cipher_suites.retain(|suite| versions.contains(&suite.version()));
        versions.retain(|&version| cipher_suites.iter().any(|suite| suite.version() == version));
        if versions.is_empty() {
            let problem = format!("no suite belongs to a TLS version in {}", config.protocols.key);
            return Err(TlsError::new(&config.cipher_suites.key, problem));
        }
        let mut provider = default_provider();
        provider.cipher_suites = cipher_suites;
        provider.kx_groups.push(&P521);
        Ok(Self {
            provider: Arc::new(provider),
            versions,
            warnings,
        })
    }
}

/// Selects the supported protocol versions or cipher suites that a setting names, in the setting's order.
fn select<T: Copy>(
    setting: &Setting<Vec<String>>,
    supported: &[(String, T)],
    warnings: &mut Vec<String>,
) -> Result<Vec<T>, TlsError> {
    let (names, all): (Vec<_>, Vec<_>) = supported.iter().cloned().unzip();
    if setting.value.is_empty() {
        return Ok(all);
    }
    let (mut selected, mut unknown) = (Vec::new(), Vec::new());
    for wanted in &setting.value {
        match names.iter().position(|name| name == wanted) {
            Some(at) => selected.push(all[at]),
            None => unknown.push(wanted.as_str()),
        }
    }
    let unknown = unknown.join(", ");
    if selected.is_empty() {
        return Err(TlsError::new(
            &setting.key,
            format!("not supported: {unknown}; choose from {}", names.join(", ")),
        ));
    }
    if !unknown.is_empty() {
        warnings.push(format!("{}: not supported and left out: {unknown}", setting.key));
    }
    Ok(selected)
}
