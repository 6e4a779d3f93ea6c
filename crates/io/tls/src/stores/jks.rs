//! Java's JKS format, as `sun.security.provider.JavaKeyStore` writes it.
//!
//! The file has a magic number, a version, a count, the entries and a SHA-1 digest. Numbers are big-endian.

use rustls::pki_types::{CertificateDer, PrivatePkcs8KeyDer};
use sha1::{Digest as _, Sha1};
use x509_parser::asn1_rs::{Any, FromDer as _};

use super::source::KeyEntry;

const DIGEST_BYTES: usize = 20;
/// A JKS file's integrity digest is computed over the password, this fixed text, and the file's content.
const DIGEST_SALT: &[u8] = b"Mighty Aphrodite";
const PRIVATE_KEY: usize = 1;
const TRUSTED_CERTIFICATE: usize = 2;

struct Entry<'a> {
    alias: &'a [u8],
    encrypted_key: Option<&'a [u8]>,
    chain: Vec<CertificateDer<'static>>,
}

pub(super) fn keys(bytes: &[u8], password: Option<&str>, key_password: Option<&str>) -> Result<Vec<KeyEntry>, String> {
    let key_password = key_password.ok_or("a JKS keystore needs ssl.keystore.password")?;
    let mut keys = Vec::new();
    for Entry {
        alias,
        encrypted_key,
        chain,
    } in entries(bytes, password)?
    {
        let Some(encrypted_key) = encrypted_key else { continue };
        let key = decrypt(encrypted_key, &utf16(key_password)).ok_or_else(|| {
            format!(
                "can't decrypt the key '{}'; check ssl.key.password",
                String::from_utf8_lossy(alias)
            )
        })?;
        keys.push(KeyEntry {
            key: PrivatePkcs8KeyDer::from(key).into(),
            chain,
        });
    }
    Ok(keys)
}

pub(super) fn trusted_certificates(
    bytes: &[u8],
    password: Option<&str>,
) -> Result<Vec<CertificateDer<'static>>, String> {
    Ok(entries(bytes, password)?
        .into_iter()
        .filter_map(|entry| entry.chain.into_iter().next())
        .collect())
}

/// Parses the entries of a JKS file. The file's integrity digest is checked only if there is a password.
fn entries<'a>(bytes: &'a [u8], password: Option<&str>) -> Result<Vec<Entry<'a>>, String> {
    let mut reader = Reader(bytes);
    let entries = reader.entries();
    let content = &bytes[..bytes.len() - reader.0.len()];
    let (entries, expected) = entries
        .zip(reader.take(DIGEST_BYTES))
        .ok_or("the JKS file is incomplete or damaged")?;
    if password.is_some_and(|password| digest(&[&utf16(password), DIGEST_SALT, content]) != expected) {
        return Err("the store's password is wrong, or the JKS file is damaged".to_owned());
    }
    Ok(entries)
}

/// Decrypts a private key of a JKS file. The encrypted data has three parts: a salt, the encrypted key, and a digest to
/// verify the key. The key is encrypted by XOR with a chain of SHA-1 digests, which is derived from the password and
/// the salt.
fn decrypt(encrypted_key_info: &[u8], password: &[u8]) -> Option<Vec<u8>> {
    let (_, fields) = Any::from_der(encrypted_key_info).ok()?;
    let (rest, _algorithm) = Any::from_der(fields.data).ok()?;
    let (_, encrypted) = Any::from_der(rest).ok()?;
    let (salt, rest) = encrypted.data.split_first_chunk::<DIGEST_BYTES>()?;
    let (key, expected) = rest.split_last_chunk::<DIGEST_BYTES>()?;
    let pad = std::iter::successors(Some(*salt), |last| Some(digest(&[password, last])))
        .skip(1)
        .flatten();
    let key: Vec<u8> = key.iter().zip(pad).map(|(byte, pad)| byte ^ pad).collect();
    (digest(&[password, &key]) == *expected).then_some(key)
}

fn digest(parts: &[&[u8]]) -> [u8; DIGEST_BYTES] {
    parts.iter().fold(Sha1::new(), Sha1::chain_update).finalize().into()
}

fn utf16(password: &str) -> Vec<u8> {
    password.encode_utf16().flat_map(u16::to_be_bytes).collect()
}

struct Reader<'a>(&'a [u8]);

impl<'a> Reader<'a> {
    fn entries(&mut self) -> Option<Vec<Entry<'a>>> {
        let _magic = self.take(4)?;
        self.number(4).filter(|&version| version == 2)?;
        (0..self.number(4)?).map(|_| self.entry()).collect()
    }

    fn entry(&mut self) -> Option<Entry<'a>> {
        let (kind, alias, _created) = (self.number(4)?, self.sized(2)?, self.take(8)?);
        let (encrypted_key, certificates) = match kind {
            PRIVATE_KEY => (Some(self.sized(4)?), self.number(4)?),
            TRUSTED_CERTIFICATE => (None, 1),
            _ => return None,
        };
        let chain = (0..certificates).map(|_| self.certificate()).collect::<Option<_>>()?;
        Some(Entry {
            alias,
            encrypted_key,
            chain,
        })
    }

    fn certificate(&mut self) -> Option<CertificateDer<'static>> {
        let _type = self.sized(2)?;
        Some(self.sized(4)?.to_vec().into())
    }

    /// Reads a length of `width` bytes, and then that many bytes.
    fn sized(&mut self, width: usize) -> Option<&'a [u8]> {
        let length = self.number(width)?;
        self.take(length)
    }

    fn number(&mut self, width: usize) -> Option<usize> {
        Some(
            self.take(width)?
                .iter()
                .fold(0, |number, &byte| number << 8 | usize::from(byte)),
        )
    }

    fn take(&mut self, count: usize) -> Option<&'a [u8]> {
        self.0.split_off(..count)
    }
}
