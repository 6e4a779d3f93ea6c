//! Reads PKCS12 files, as keytool and openssl write them.

use p12_keystore::error::Error;
use p12_keystore::{CertificateBag, Pkcs12Archive};
use rustls::pki_types::{CertificateDer, PrivatePkcs8KeyDer};
use x509_parser::asn1_rs::{Any, FromDer as _};

use super::source::KeyEntry;
use crate::der::{EXPLICIT, OCTET_STRING, SEQUENCE, der};

const VERSION_3: &[u8] = b"\x02\x01\x03";
/// The OID 1.2.840.113549.1.7.1 (PKCS#7 data), in DER.
const DATA_OID: &[u8] = b"\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x07\x01";
/// The OID 1.2.840.113549.1.12.10.1.2 (an encrypted PKCS#8 key in a PKCS12 file), in DER.
const SHROUDED_KEY_BAG_OID: &[u8] = b"\x06\x0b\x2a\x86\x48\x86\xf7\x0d\x01\x0c\x0a\x01\x02";

pub(super) fn keys(bytes: &[u8], password: Option<&str>) -> Result<Vec<KeyEntry>, String> {
    let archive = open(bytes, password, "ssl.keystore.password")?;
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
    let archive = open(bytes, password, "ssl.truststore.password")?;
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

fn open(bytes: &[u8], password: Option<&str>, password_key: &str) -> Result<Pkcs12Archive, String> {
    let unchecked = without_mac(bytes).ok_or("the file is incomplete, or is not PKCS12 in DER encoding")?;
    let Some(password) = password else {
        // As in Java, certificates that aren't encrypted need no password.
        let archive = Pkcs12Archive::from_pkcs12(bytes, "").or_else(|_| Pkcs12Archive::from_pkcs12(&unchecked, ""));
        return archive.map_err(|_| format!("the PKCS12 file is encrypted; set {password_key}"));
    };
    Pkcs12Archive::from_pkcs12(bytes, password).map_err(|error| match error {
        Error::MacError(_) => format!("{password_key} is wrong, or the PKCS12 file is damaged"),
        other => format!(
            "can't decrypt the PKCS12 file ({other}); its keys must have the store's password, and \
             `keytool -importkeystore` converts other ciphers"
        ),
    })
}

fn without_mac(bytes: &[u8]) -> Option<Vec<u8>> {
    let (_, file) = Any::from_der(bytes).ok()?;
    let (_mac, content) = Any::from_der(file.data.strip_prefix(VERSION_3)?).ok()?;
    Some(der(SEQUENCE, &[VERSION_3, &der(SEQUENCE, &[content.data])]))
}

/// Decrypts a PKCS#8 key with a cipher of PKCS12, such as PBE-SHA1-3DES, which is common in PEM files for Kafka. The
/// PKCS12 library offers these ciphers only for whole files, so the key is wrapped in a minimal PKCS12 file.
pub(super) fn decrypt_key(encrypted_key_info: &[u8], password: &str) -> Option<Vec<u8>> {
    let typed = |oid: &[u8], value: &[u8]| der(SEQUENCE, &[oid, &der(EXPLICIT, &[value])]);
    let list_of = |item: &[u8]| typed(DATA_OID, &der(OCTET_STRING, &[&der(SEQUENCE, &[item])]));
    let bags = list_of(&typed(SHROUDED_KEY_BAG_OID, encrypted_key_info));
    let archive = Pkcs12Archive::from_pkcs12(&der(SEQUENCE, &[VERSION_3, &list_of(&bags)]), password).ok()?;
    Some(archive.keys.first()?.key.as_der().to_vec())
}
