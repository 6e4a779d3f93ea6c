//! Reads the bytes of a keystore or truststore, and detects their format.

use std::fmt::Display;
use std::fs::File;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::io::Read as _;

use config::security::{Secret, Setting, Store, TlsConfig};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

use super::ber::Value;
use super::{jks, pem, pkcs12};
use crate::TlsError;
use crate::der::{INTEGER, OBJECT_IDENTIFIER, SEQUENCE};

/// The size limit for a keystore or truststore file. The certificates of all public authorities together take about 200
/// KiB.
const MAX_FILE_BYTES: u64 = 8 << 20;

/// A private key with the certificates that belong to it.
pub(super) struct KeyEntry {
    pub(super) key: PrivateKeyDer<'static>,
    pub(super) chain: Vec<CertificateDer<'static>>,
}

/// The unparsed keystore and truststore of one TLS configuration.
pub(crate) struct Sources<'a> {
    pub(crate) keystore: Option<Source<'a>>,
    pub(crate) truststore: Option<Source<'a>>,
}

impl<'a> Sources<'a> {
    pub(crate) fn read(config: &'a TlsConfig) -> Result<Self, TlsError> {
        Ok(Self {
            keystore: config.keystore.as_ref().map(Source::read).transpose()?,
            truststore: config.truststore.as_ref().map(Source::read).transpose()?,
        })
    }

    /// A hash of the stores' content, to detect changes. Modification times aren't reliable for this, because a copy
    /// can preserve them.
    pub(crate) fn fingerprint(&self) -> u64 {
        let mut hasher = DefaultHasher::new();
        for source in [&self.keystore, &self.truststore].into_iter().flatten() {
            source.bytes.hash(&mut hasher);
        }
        hasher.finish()
    }
}

/// The bytes of one keystore or truststore, not yet parsed.
pub(crate) struct Source<'a> {
    /// The configuration key and the file, for error messages.
    pub(crate) name: String,
    bytes: Vec<u8>,
    password: Option<&'a str>,
}

enum Format {
    Jks,
    Pkcs12,
    Pem,
    /// Certificates or a private key, without a store around them.
    Der,
}

impl<'a> Source<'a> {
    fn read(setting: &'a Setting<Store>) -> Result<Self, TlsError> {
        match &setting.value {
            Store::Pem(text) => Ok(Self {
                name: setting.key.clone(),
                bytes: text.expose().into(),
                password: None,
            }),
            Store::File { path, password } => {
                let name = format!("{}={}", setting.key, path.display());
                let mut bytes = Vec::new();
                File::open(path)
                    .and_then(|file| file.take(MAX_FILE_BYTES + 1).read_to_end(&mut bytes))
                    .map_err(|error| TlsError::new(&name, format!("can't read the file: {error}")))?;
                if bytes.len() as u64 > MAX_FILE_BYTES {
                    return Err(TlsError::new(
                        name,
                        format!("the file has more than {MAX_FILE_BYTES} bytes"),
                    ));
                }
                Ok(Self {
                    name,
                    bytes,
                    password: password.as_ref().map(Secret::expose),
                })
            }
        }
    }

    pub(crate) fn error(&self, problem: impl Display) -> TlsError {
        TlsError::new(&self.name, problem)
    }

    pub(super) fn keys(&self, key_password: Option<&Secret>) -> Result<Vec<KeyEntry>, TlsError> {
        let key_password = key_password.map(Secret::expose).or(self.password);
        let keys = match self.format()? {
            Format::Jks => jks::keys(&self.bytes, self.password, key_password),
            Format::Pkcs12 => pkcs12::keys(&self.bytes, self.password, key_password),
            Format::Pem => pem::keys(&self.bytes, key_password),
            Format::Der => Err(
                "the file is a certificate or a key in DER, but a keystore needs both; convert them to \
                 PEM, and put them into one file"
                    .to_owned(),
            ),
        };
        keys.map_err(|problem| self.error(problem))
    }

    /// Returns the trusted certificates of a truststore. As in Java, the certificate of a private key in JKS or PKCS12
    /// is trusted, but the rest of its chain isn't.
    pub(crate) fn trusted_certificates(&self) -> Result<Vec<CertificateDer<'static>>, TlsError> {
        let certificates = match self.format()? {
            Format::Jks => jks::trusted_certificates(&self.bytes, self.password),
            Format::Pkcs12 => pkcs12::trusted_certificates(&self.bytes, self.password),
            Format::Pem => pem::certificates(&self.bytes),
            Format::Der => Value::all(&self.bytes)
                .map(|all| all.iter().map(|value| value.raw.to_vec().into()).collect())
                .ok_or_else(|| "a certificate in DER is incomplete, or is followed by other data".to_owned()),
        };
        certificates.map_err(|problem| self.error(problem))
    }

    fn format(&self) -> Result<Format, TlsError> {
        match self.bytes[..] {
            [] => Err(self.error("the store is empty")),
            [0xfe, 0xed, 0xfe, 0xed, ..] => Ok(Format::Jks),
            [0xce, 0xce, 0xce, 0xce, ..] => {
                Err(self
                    .error("JCEKS isn't supported; convert it with `keytool -importkeystore -deststoretype PKCS12`"))
            }
            [0x30, 0x80..=0x84, ..] | [0x30, _, 0x02, ..] => self.binary_format(),
            _ => Ok(Format::Pem),
        }
    }

    /// Tells the formats in ASN.1 apart by their first field. PKCS12 has the version 3, and a key has 0 or 1.
    fn binary_format(&self) -> Result<Format, TlsError> {
        let field = Value::first(&self.bytes).and_then(|file| Value::first(file.content));
        match field.map(|field| (field.tag, field.content)) {
            Some((SEQUENCE, _) | (INTEGER, [0 | 1])) => Ok(Format::Der),
            Some((OBJECT_IDENTIFIER, _)) => Err(self.error(pem::PKCS7)),
            _ => Ok(Format::Pkcs12),
        }
    }
}
