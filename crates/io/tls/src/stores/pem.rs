//! PEM as Kafka reads it. Line breaks are ignored, because properties and environment variables lose them.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

use super::ber::Value;
use super::pbe;
use super::source::KeyEntry;

const DASHES: &str = "-----";
const CONVERT: &str = "convert it with `openssl pkcs8 -topk8 -v2 aes-256-cbc`";

/// The error for a bundle of certificates in PKCS#7, which is usually a file `.p7b`.
pub(super) const PKCS7: &str =
    "the store is PKCS#7, which Kafka can't read either; convert it with `openssl pkcs7 -print_certs`";

struct Block {
    label: String,
    body: String,
}

impl Block {
    /// Decodes the Base64 of a PEM block. The error doesn't quote the text, which may be a private key.
    fn decode(&self) -> Result<Vec<u8>, String> {
        let base64: String = self.body.chars().filter(|&c| !c.is_whitespace() && c != '\\').collect();
        STANDARD
            .decode(base64)
            .map_err(|_| "a PEM block is not valid Base64".to_owned())
    }
}

/// The certificates of a truststore. A `TRUSTED CERTIFICATE` keeps OpenSSL's trust settings after its own bytes.
pub(super) fn certificates(bytes: &[u8]) -> Result<Vec<CertificateDer<'static>>, String> {
    let is_certificate = |block: &&Block| {
        matches!(
            block.label.as_str(),
            "CERTIFICATE" | "X509 CERTIFICATE" | "TRUSTED CERTIFICATE"
        )
    };
    let blocks = blocks(bytes)?;
    if blocks.iter().all(|block| block.label == "PKCS7") {
        return Err(PKCS7.to_owned());
    }
    blocks
        .iter()
        .filter(is_certificate)
        .map(|block| Ok(block.decode()?.into()))
        .collect()
}

/// The certificates of a keystore, without trust settings.
fn chain(bytes: &[u8]) -> Result<Vec<CertificateDer<'static>>, String> {
    let bare = |entry: &CertificateDer<'_>| {
        Value::first(entry)
            .map_or(&entry[..], |value| value.raw)
            .to_vec()
            .into()
    };
    Ok(certificates(bytes)?.iter().map(bare).collect())
}

pub(super) fn keys(bytes: &[u8], password: Option<&str>) -> Result<Vec<KeyEntry>, String> {
    let entry = |block| {
        Ok(KeyEntry {
            key: key(block, password)?,
            chain: chain(bytes)?,
        })
    };
    blocks(bytes)?
        .into_iter()
        .filter(|block| block.label.ends_with("PRIVATE KEY"))
        .map(entry)
        .collect()
}

fn key(block: Block, password: Option<&str>) -> Result<PrivateKeyDer<'static>, String> {
    if block.body.contains("Proc-Type:") {
        return Err(format!(
            "the key has OpenSSL's traditional encryption, which Kafka can't read either; {CONVERT}"
        ));
    }
    let der = block.decode()?;
    if block.label != "ENCRYPTED PRIVATE KEY" {
        return PrivateKeyDer::try_from(der).map_err(|_| "the key is not PKCS#8, PKCS#1 or SEC1".to_owned());
    }
    let password = password.ok_or("the key is encrypted; set ssl.key.password")?;
    let key = Value::first(&der).and_then(|encrypted| pbe::decrypt_key(encrypted, password));
    key.map(|key| PrivateKeyDer::Pkcs8(key.into())).ok_or_else(|| {
        format!("can't decrypt the key; check ssl.key.password, and if the key uses DES or RC4, {CONVERT}")
    })
}

fn blocks(bytes: &[u8]) -> Result<Vec<Block>, String> {
    // Environment variables often have a backslash and an `n` in place of a line break.
    let text = config::decode_lossy(bytes).replace("\\n", "\n").replace("\\r", "\n");
    let block = |text: &str| {
        let (label, rest) = text.split_once(DASHES)?;
        let (body, _) = rest.split_once(&format!("{DASHES}END{label}{DASHES}"))?;
        Some(Block {
            label: label.trim().to_owned(),
            body: body.to_owned(),
        })
    };
    match text.split("-----BEGIN").skip(1).map(block).collect::<Option<Vec<_>>>() {
        None => Err("a PEM block is incomplete: its END line is missing".to_owned()),
        Some(blocks) if blocks.is_empty() => Err("the store is not JKS, PKCS12 or PEM".to_owned()),
        Some(blocks) => Ok(blocks),
    }
}
