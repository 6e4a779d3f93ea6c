//! This side's private keys with their certificate chains, and the choice of a key for a handshake.

use std::sync::Arc;

use config::security::Secret;
use rustls::SignatureScheme;
use rustls::client::ResolvesClientCert;
use rustls::crypto::aws_lc_rs::sign::any_supported_type;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;

use super::source::{KeyEntry, Source};
use crate::TlsError;
use crate::certificate::{Certificate, date};
use crate::trust::{Purpose, check_host, check_usage, keys};

/// The earliest warning of a certificate's expiry comes two weeks before it.
const WARNING_SECONDS: i64 = 14 * 24 * 60 * 60;
/// A short-lived certificate is only reported in its last quarter. Issuers usually renew it when a third is left.
const WARNING_DIVISOR: i64 = 4;

/// The private keys and certificate chains that this server or client presents. The default value has no keys.
#[derive(Debug, Default)]
pub(crate) struct Keystore {
    /// The configuration key and the file, for error messages.
    pub(crate) name: String,
    keys: Vec<Arc<CertifiedKey>>,
    /// For each key that can't be used, the reason.
    left_out: Vec<String>,
}

impl Keystore {
    /// Loads the keys that can be used. As in Java, other keys beside them do no harm.
    pub(crate) fn load(source: &Source<'_>, key_password: Option<&Secret>) -> Result<Self, TlsError> {
        let (mut keys, mut left_out) = (Vec::new(), Vec::new());
        for entry in source.keys(key_password)? {
            match certified(entry) {
                Ok(key) => keys.push(key),
                Err(problem) => left_out.push(problem),
            }
        }
        if keys.is_empty() {
            let no_key = "the keystore has no private key; it needs the key and its certificate chain";
            return Err(source.error(left_out.first().map_or(no_key, String::as_str)));
        }
        Ok(Self {
            name: source.name.clone(),
            keys,
            left_out,
        })
    }

    /// Whether the keystore has keys, and none of their certificates may be shown by a client.
    pub(crate) fn is_for_servers_only(&self) -> bool {
        let leaves = self.leaves();
        !leaves.is_empty() && leaves.iter().all(|leaf| check_usage(leaf, Purpose::Client).is_err())
    }

    pub(crate) fn chains(&self) -> impl Iterator<Item = &[CertificateDer<'static>]> {
        self.keys.iter().map(|key| key.cert.as_slice())
    }

    pub(crate) fn leaves(&self) -> Vec<Certificate<'_>> {
        self.chains().filter_map(|chain| parsed(chain).next()).collect()
    }

    pub(crate) fn expires_at(&self) -> i64 {
        self.chains()
            .flat_map(parsed)
            .map(|certificate| certificate.expires_at())
            .min()
            .unwrap_or(i64::MAX)
    }

    /// The certificates that are outside their dates, or expire soon.
    pub(crate) fn date_problems(&self, now: UnixTime) -> Vec<String> {
        let problem = |certificate: Certificate<'_>| {
            let lifetime = certificate.expires_at() - certificate.x509.validity().not_before.timestamp();
            let notice = WARNING_SECONDS.min(lifetime / WARNING_DIVISOR);
            let is_soon = certificate.expires_at() - notice < now.as_secs().cast_signed();
            let soon = is_soon.then(|| {
                format!(
                    "{certificate} expires on {}",
                    date(certificate.x509.validity().not_after)
                )
            });
            certificate.check_dates(now).err().or(soon)
        };
        self.chains().flat_map(parsed).filter_map(problem).collect()
    }

    pub(crate) fn warnings(&self, now: UnixTime) -> Vec<String> {
        self.date_problems(now)
            .into_iter()
            .chain(
                self.left_out
                    .iter()
                    .map(|problem| format!("a key is left out: {problem}")),
            )
            .map(|problem| format!("{}: {problem}", self.name))
            .collect()
    }

    fn usable(&self, schemes: &[SignatureScheme]) -> impl Iterator<Item = &Arc<CertifiedKey>> {
        self.keys
            .iter()
            .filter(move |key| key.key.choose_scheme(schemes).is_some())
    }
}

/// Parses the certificates of a chain. Parsing can't fail here, because [`certified`] has already checked each
/// certificate.
fn parsed<'a>(chain: &'a [CertificateDer<'static>]) -> impl Iterator<Item = Certificate<'a>> {
    chain.iter().flat_map(|der| Certificate::parse(der))
}

/// Pairs a private key with its chain for rustls, and moves the key's own certificate to the front.
pub(super) fn certified(KeyEntry { key, mut chain }: KeyEntry) -> Result<Arc<CertifiedKey>, String> {
    let certificates = chain
        .iter()
        .map(|der| Certificate::parse(der))
        .collect::<Result<Vec<_>, _>>()?;
    let first = certificates
        .first()
        .ok_or("the keystore has a key, but no certificate for it")?;
    // The certificate tells more about a key that isn't supported than the library's error does.
    let explained = |problem: String| keys::check_for_handshakes(first).err().unwrap_or(problem);
    let key = any_supported_type(&key)
        .map_err(|_| explained(format!("the key of {first} isn't supported; {}", keys::SUPPORTED)))?;
    let leaf = certificates
        .iter()
        .position(|certificate| key.public_key().as_deref() == Some(certificate.x509.public_key().raw))
        .ok_or_else(|| explained(format!("the private key doesn't match {first}")))?;
    chain[..=leaf].rotate_right(1);
    Ok(Arc::new(CertifiedKey::new(chain, key)))
}

/// What speaks against showing a key's certificate, the gravest first: a wrong usage, its dates, and another host. The
/// key with the smallest result is chosen, as by Java's key manager `PKIX`.
pub(super) fn flaws(key: &CertifiedKey, purpose: Purpose, host: Option<&str>) -> [bool; 3] {
    parsed(&key.cert).next().map_or([true; 3], |leaf| {
        [
            check_usage(&leaf, purpose).is_err(),
            leaf.check_dates(UnixTime::now()).is_err(),
            host.is_some_and(|host| check_host(&leaf, host).is_err()),
        ]
    })
}

impl ResolvesServerCert for Keystore {
    /// Selects a server key that fits the client's signature schemes, and prefers one for the host that the client
    /// names (SNI). If none fits, it returns the first key, so that rustls reports the mismatch.
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        if let [only] = &self.keys[..] {
            return Some(Arc::clone(only));
        }
        self.usable(hello.signature_schemes())
            .min_by_key(|key| flaws(key, Purpose::Server, hello.server_name()))
            .or(self.keys.first())
            .cloned()
    }
}

impl ResolvesClientCert for Keystore {
    /// Selects the client's key, and prefers a key whose issuer the server trusts. If there is none, an untrusted key
    /// is sent anyway, so that the server's error message can identify the certificate.
    fn resolve(&self, issuers: &[&[u8]], schemes: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        let is_trusted =
            |key: &CertifiedKey| parsed(&key.cert).any(|link| issuers.contains(&link.x509.issuer().as_raw()));
        self.usable(schemes)
            .min_by_key(|key| (!is_trusted(key), flaws(key, Purpose::Client, None)))
            .cloned()
    }

    fn has_certs(&self) -> bool {
        !self.keys.is_empty()
    }
}
