//! The kinds of public keys that are supported, and the reason for each other kind.

use std::ops::RangeInclusive;

use x509_parser::num_bigint::BigUint;
use x509_parser::oid_registry::{
    OID_EC_P256, OID_KEY_TYPE_DSA, OID_KEY_TYPE_EC_PUBLIC_KEY, OID_NIST_EC_P384, OID_NIST_EC_P521,
    OID_PKCS1_RSAENCRYPTION, OID_PKCS1_RSASSAPSS, OID_SIG_ED448,
};
use x509_parser::prelude::FromDer as _;
use x509_parser::public_key::RSAPublicKey;

use crate::certificate::Certificate;

pub(crate) const SUPPORTED: &str = "use RSA with 2048 to 8192 bits, ECDSA with P-256, P-384 or P-521, or Ed25519";
const RSA_BITS: RangeInclusive<u64> = 2048..=8192;

/// Checks that the certificate's key can sign a handshake.
pub(crate) fn check_for_handshakes(certificate: &Certificate<'_>) -> Result<(), String> {
    if certificate.x509.public_key().algorithm.algorithm == OID_PKCS1_RSASSAPSS {
        return Err(unsupported(certificate, "a key of the type RSASSA-PSS"));
    }
    check_for_certificates(certificate)
}

/// Checks that the certificate's key can sign other certificates. A kind that isn't known here passes, and is left to
/// the check of the signature.
pub(super) fn check_for_certificates(certificate: &Certificate<'_>) -> Result<(), String> {
    let algorithm = &certificate.x509.public_key().algorithm;
    let curve = algorithm.parameters.as_ref().and_then(|curve| curve.as_oid().ok());
    let kind = if let Some((modulus, _)) = rsa(certificate).filter(|(modulus, _)| !RSA_BITS.contains(&modulus.bits())) {
        format!("an RSA key of {} bits", modulus.bits())
    } else if algorithm.algorithm == OID_KEY_TYPE_DSA {
        "a DSA key".to_owned()
    } else if algorithm.algorithm == OID_SIG_ED448 {
        "an Ed448 key".to_owned()
    } else if algorithm.algorithm == OID_KEY_TYPE_EC_PUBLIC_KEY {
        match curve {
            Some(curve) if [OID_EC_P256, OID_NIST_EC_P384, OID_NIST_EC_P521].contains(&curve) => return Ok(()),
            Some(curve) => format!("a key on the curve {curve}"),
            None => "a key on a curve without a name".to_owned(),
        }
    } else {
        return Ok(());
    };
    Err(unsupported(certificate, &kind))
}

/// The modulus and the exponent, if the certificate has an RSA key.
pub(super) fn rsa(certificate: &Certificate<'_>) -> Option<(BigUint, BigUint)> {
    let key = certificate.x509.public_key();
    if ![OID_PKCS1_RSAENCRYPTION, OID_PKCS1_RSASSAPSS].contains(&key.algorithm.algorithm) {
        return None;
    }
    let (_, key) = RSAPublicKey::from_der(&key.subject_public_key.data).ok()?;
    Some((
        BigUint::from_bytes_be(key.modulus),
        BigUint::from_bytes_be(key.exponent),
    ))
}

fn unsupported(certificate: &Certificate<'_>, kind: &str) -> String {
    format!("{certificate} has {kind}, which isn't supported; {SUPPORTED}")
}
