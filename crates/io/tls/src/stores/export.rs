//! A client's stores as PEM text, for a process that must not open their files.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use config::security::{Secret, TlsConfig};
use rustls::pki_types::CertificateDer;

use super::Sources;
use super::keystore::{certified, flaws};
use crate::TlsError;
use crate::trust::Purpose;

/// The content of a client's stores. The texts have no line breaks.
#[derive(Debug, Default)]
pub struct PemStores {
    /// The decrypted private key, and its certificate chain.
    pub key_and_chain: Option<(Secret, String)>,
    /// The usable keys that are left out, because PEM has only one chain.
    pub other_keys: usize,
    /// The trusted certificates.
    pub trusted: Option<String>,
}

impl PemStores {
    /// Reads the stores. Of several keys it takes the first that suits a client. Blocks on file I/O.
    pub fn read(config: &TlsConfig) -> Result<Self, TlsError> {
        let (sources, mut stores) = (Sources::read(config)?, Self::default());
        if let Some(source) = &sources.keystore {
            let mut usable = Vec::new();
            for entry in source.keys(config.key_password.as_ref())? {
                let text = Secret::new(block("PRIVATE KEY", entry.key.secret_der()));
                usable.extend(certified(entry).ok().map(|key| (text, key)));
            }
            stores.other_keys = usable.len().saturating_sub(1);
            let best = usable
                .into_iter()
                .min_by_key(|(_, key)| flaws(key, Purpose::Client, None));
            let (text, key) = best.ok_or_else(|| source.error("the keystore has no usable private key"))?;
            stores.key_and_chain = Some((text, certificates(&key.cert)));
        }
        if let Some(source) = &sources.truststore {
            let trusted = source.trusted_certificates()?;
            // An empty text would mean the system's authorities.
            if trusted.is_empty() {
                return Err(source.error("the truststore has no certificate"));
            }
            stores.trusted = Some(certificates(&trusted));
        }
        Ok(stores)
    }
}

fn certificates(all: &[CertificateDer<'_>]) -> String {
    let blocks: Vec<String> = all.iter().map(|der| block("CERTIFICATE", der)).collect();
    blocks.join(" ")
}

fn block(label: &str, der: &[u8]) -> String {
    format!("-----BEGIN {label}----- {} -----END {label}-----", STANDARD.encode(der))
}
