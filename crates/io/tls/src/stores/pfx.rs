//! The envelope of a PKCS12 file (RFC 7292, section 4).
//!
//! The PKCS12 library reads only whole files in DER that have one password. Bouncy Castle and NSS write BER, and Java
//! lets a key have its own password. So this module decrypts the file, and hands the library the result in DER. What
//! it can't decrypt stays encrypted, so that the library names the cause.

use p12_keystore::Pkcs12Archive;
use p12_keystore::error::Error;

use super::ber::Value;
use super::pbe;
use crate::der::{EXPLICIT, OCTET_STRING, SEQUENCE, der};

const VERSION_3: &[u8] = b"\x02\x01\x03";
/// The OIDs of PKCS#7's content types, 1.2.840.113549.1.7.*, in DER.
const DATA: &[u8] = b"\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x07\x01";
const SIGNED_DATA: &[u8] = b"\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x07\x02";
const ENCRYPTED_DATA: &[u8] = b"\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x07\x06";
/// The OIDs of a plain and of an encrypted PKCS#8 key, 1.2.840.113549.1.12.10.1.*, in DER.
const KEY_BAG: &[u8] = b"\x06\x0b\x2a\x86\x48\x86\xf7\x0d\x01\x0c\x0a\x01\x01";
const SHROUDED_KEY_BAG: &[u8] = b"\x06\x0b\x2a\x86\x48\x86\xf7\x0d\x01\x0c\x0a\x01\x02";

/// A PKCS12 file, not yet decrypted.
pub(super) struct Pfx {
    /// The list of safes as it was written. The MAC covers these bytes.
    safes: Vec<u8>,
    /// The MAC with its parameters, in DER. Empty if the file has none.
    mac: Vec<u8>,
}

impl Pfx {
    pub(super) fn parse(bytes: &[u8]) -> Option<Self> {
        let fields = Value::first(bytes)?.items()?;
        let ([version, content], mac) = fields.split_first_chunk()?;
        let (kind, safes) = untyped(*content)?;
        if version.to_der()? != VERSION_3 || kind != DATA {
            return None;
        }
        Some(Self {
            safes: safes.octets()?,
            mac: mac.first().map_or(Some(Vec::new()), |mac| mac.to_der())?,
        })
    }

    /// Checks the MAC alone. The library does that before it looks at the content's type, so a type that it doesn't
    /// read stops it right after a successful check.
    pub(super) fn check_mac(&self, password: &str) -> Result<(), Error> {
        let content = typed(SIGNED_DATA, &der(OCTET_STRING, &[&self.safes]), &[]);
        match Pkcs12Archive::from_pkcs12(&der(SEQUENCE, &[VERSION_3, &content, &self.mac]), password) {
            Err(Error::UnsupportedContentType) => Ok(()),
            other => other.map(drop),
        }
    }

    /// Decrypts the keys and certificates, without checking the MAC. `key_password` is tried first on each key.
    pub(super) fn open(&self, password: &str, key_password: Option<&str>) -> Result<Pkcs12Archive, Error> {
        let safes = rewrite_list(&self.safes, |safe| rewrite_safe(safe, password, key_password));
        let content = data(&safes.ok_or(Error::InvalidData)?);
        Pkcs12Archive::from_pkcs12(&der(SEQUENCE, &[VERSION_3, &content]), password)
    }
}

fn rewrite_list(list: &[u8], rewrite: impl FnMut(Value<'_>) -> Option<Vec<u8>>) -> Option<Vec<u8>> {
    let items: Option<Vec<_>> = Value::first(list)?.items()?.into_iter().map(rewrite).collect();
    Some(der(SEQUENCE, &[&items?.concat()]))
}

/// Writes a safe in DER. A safe is a list of bags, and each bag has a key or a certificate.
fn rewrite_safe(safe: Value<'_>, password: &str, key_password: Option<&str>) -> Option<Vec<u8>> {
    let plain = |bags: &[u8]| {
        Some(data(&rewrite_list(bags, |bag| {
            rewrite_bag(bag, password, key_password)
        })?))
    };
    let (kind, content) = untyped(safe)?;
    if kind == DATA {
        return plain(&content.octets()?);
    }
    let fields = content.items().filter(|_| kind == ENCRYPTED_DATA).unwrap_or_default();
    let encrypted = fields.get(1).and_then(|info| info.items()).unwrap_or_default();
    let [inner_kind, cipher, text] = encrypted[..] else {
        return safe.to_der();
    };
    let (cipher, text) = (cipher.to_der()?, text.octets()?);
    let bags = pbe::decrypt(&cipher, &text, password);
    bags.and_then(|bags| plain(&bags)).or_else(|| {
        const IMPLICIT: u8 = 0x80;
        let info = der(SEQUENCE, &[&inner_kind.to_der()?, &cipher, &der(IMPLICIT, &[&text])]);
        let content = der(SEQUENCE, &[&fields[0].to_der()?, &info]);
        Some(typed(ENCRYPTED_DATA, &content, &[]))
    })
}

fn rewrite_bag(bag: Value<'_>, password: &str, key_password: Option<&str>) -> Option<Vec<u8>> {
    let (kind, content) = untyped(bag)?;
    if kind == SHROUDED_KEY_BAG
        && let Some(key) = key_password
            .into_iter()
            .chain([password])
            .find_map(|own| pbe::decrypt_key(content, own))
    {
        let attributes = bag.items()?.get(2).map_or(Some(Vec::new()), |set| set.to_der())?;
        return Some(typed(KEY_BAG, &key, &attributes));
    }
    bag.to_der()
}

/// Splits a safe or a bag into the OID of its type, in DER, and its content.
fn untyped(value: Value<'_>) -> Option<(Vec<u8>, Value<'_>)> {
    let fields = value.items()?;
    Some((fields.first()?.to_der()?, Value::first(fields.get(1)?.content)?))
}

fn typed(kind: &[u8], content: &[u8], attributes: &[u8]) -> Vec<u8> {
    der(SEQUENCE, &[kind, &der(EXPLICIT, &[content]), attributes])
}

fn data(bytes: &[u8]) -> Vec<u8> {
    typed(DATA, &der(OCTET_STRING, &[bytes]), &[])
}
