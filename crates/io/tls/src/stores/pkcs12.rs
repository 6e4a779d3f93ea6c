//! Reads PKCS12 files, as keytool, openssl, Bouncy Castle and NSS write them.

use p12_keystore::error::Error;
use p12_keystore::{CertificateBag, Pkcs12Archive};
use rustls::pki_types::{CertificateDer, PrivatePkcs8KeyDer};

use super::pfx::Pfx;
use super::source::KeyEntry;

pub(super) fn keys(bytes: &[u8], password: Option<&str>, key_password: Option<&str>) -> Result<Vec<KeyEntry>, String> {
    let archive = open(bytes, password, key_password, "ssl.keystore.password")?;
    let entries = archive.keys.iter().map(|bag| {
        let id = bag.local_key_id.as_ref().map(|id| &id.0);
        let leaf = archive
            .certs
            .iter()
            .find(|certificate| certificate.local_key_id.as_ref() == id);
        KeyEntry {
            key: PrivatePkcs8KeyDer::from(bag.key.as_der().to_vec()).into(),
            chain: chain(leaf.or(archive.certs.first()), &archive.certs),
        }
    });
    Ok(entries.collect())
}

pub(super) fn trusted_certificates(
    bytes: &[u8],
    password: Option<&str>,
) -> Result<Vec<CertificateDer<'static>>, String> {
    let archive = open(bytes, password, None, "ssl.truststore.password")?;
    // Unlike keytool, openssl doesn't mark certificates as trusted. So if the file contains no private keys, all its
    // certificates are treated as trusted.
    let trusted = archive
        .certs
        .iter()
        .filter(|bag| bag.trusted || bag.local_key_id.is_some() || archive.keys.is_empty());
    Ok(trusted.map(|bag| bag.cert.as_der().to_vec().into()).collect())
}

/// Builds a chain by following the issuers' names, because the file doesn't order its certificates.
fn chain<'a>(mut next: Option<&'a CertificateBag>, all: &'a [CertificateBag]) -> Vec<CertificateDer<'static>> {
    let mut chain: Vec<CertificateDer<'static>> = Vec::new();
    while let Some(CertificateBag { cert, .. }) = next {
        chain.push(cert.as_der().to_vec().into());
        let unused = all
            .iter()
            .filter(|bag| chain.iter().all(|used| used.as_ref() != bag.cert.as_der()));
        next = unused
            .filter(|bag| bag.cert.subject() == cert.issuer() && cert.issuer() != cert.subject())
            .min_by_key(|bag| bag.trusted);
    }
    chain
}

fn open(
    bytes: &[u8],
    password: Option<&str>,
    key_password: Option<&str>,
    password_key: &str,
) -> Result<Pkcs12Archive, String> {
    const CONVERT: &str = "convert it with `keytool -importkeystore`";
    let pfx = Pfx::parse(bytes).ok_or("the file is incomplete, or is not PKCS12")?;
    let Some(password) = password.filter(|password| !password.is_empty()) else {
        // As in Java, certificates that aren't encrypted need no password.
        let archive = pfx.open("", key_password);
        return archive.map_err(|_| format!("the PKCS12 file is encrypted; set {password_key}"));
    };
    pfx.check_mac(password).map_err(|error| match error {
        Error::MacError(_) => format!("{password_key} is wrong, or the PKCS12 file is damaged"),
        other => format!("the MAC of the PKCS12 file isn't supported ({other}); export it again with a MAC of SHA-256"),
    })?;
    pfx.open(password, key_password).map_err(|error| match error {
        Error::UnsupportedEncryptionScheme => {
            format!("the PKCS12 file has a cipher other than AES, 3DES and RC2; {CONVERT}")
        }
        Error::UnpadError | Error::Pkcs5Error(_) | Error::InvalidPrivateKey => {
            format!("can't decrypt an entry of the PKCS12 file; check {password_key} and ssl.key.password")
        }
        other => format!("can't read the PKCS12 file ({other}); {CONVERT}"),
    })
}
