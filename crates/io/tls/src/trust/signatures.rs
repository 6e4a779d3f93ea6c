//! Verifies signatures with a certificate's bare public key, because webpki can't parse certificates of version 1.

use std::sync::LazyLock;

use rustls::client::danger::HandshakeSignatureValid;
use rustls::crypto::aws_lc_rs::default_provider;
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls13_signature_with_raw_key};
use rustls::pki_types::{SignatureVerificationAlgorithm, SubjectPublicKeyInfoDer};
use rustls::{CertificateError, DigitallySignedStruct, Error};
use webpki::RawPublicKeyEntity;
use x509_parser::asn1_rs::{Any, FromDer as _};
use x509_parser::oid_registry::OID_PKCS1_SHA1WITHRSA;

use crate::certificate::Certificate;
use crate::der::{BIT_STRING, SEQUENCE, der};

pub(crate) static ALGORITHMS: LazyLock<WebPkiSupportedAlgorithms> =
    LazyLock::new(|| default_provider().signature_verification_algorithms);

pub(crate) fn verify_tls13(
    message: &[u8],
    leaf: &[u8],
    signed: &DigitallySignedStruct,
) -> Result<HandshakeSignatureValid, Error> {
    let leaf = Certificate::parse(leaf).map_err(|_| CertificateError::BadEncoding)?;
    verify_tls13_signature_with_raw_key(message, &leaf.x509.public_key().raw.into(), signed, &ALGORITHMS)
}

pub(crate) fn verify_tls12(
    message: &[u8],
    leaf: &[u8],
    signed: &DigitallySignedStruct,
) -> Result<HandshakeSignatureValid, Error> {
    let leaf = Certificate::parse(leaf).map_err(|_| CertificateError::BadEncoding)?;
    let mut algorithms = ALGORITHMS
        .mapping
        .iter()
        .filter(|(scheme, _)| *scheme == signed.scheme)
        .flat_map(|(_, all)| *all);
    if algorithms.any(|algorithm| is_valid(&leaf, *algorithm, message, signed.signature())) {
        Ok(HandshakeSignatureValid::assertion())
    } else {
        Err(CertificateError::BadSignature.into())
    }
}

pub(super) fn has_signed(issuer: &Certificate<'_>, certificate: &Certificate<'_>, allows_sha1: bool) -> bool {
    let x509 = &certificate.x509;
    let (signed, signature) = (x509.tbs_certificate.as_ref(), &x509.signature_value.data);
    let id = algorithm_id(certificate.der).unwrap_or_default();
    // Encode the certificate again in strict DER, and refuse it if the bytes differ. The parser alone would accept
    // wrong tags and lengths outside the signed part.
    let strict = der(
        SEQUENCE,
        &[signed, &der(SEQUENCE, &[id]), &der(BIT_STRING, &[&[0], signature])],
    );
    if certificate.der != strict || x509.signature_algorithm != x509.tbs_certificate.signature {
        return false;
    }
    if x509.signature_algorithm.algorithm == OID_PKCS1_SHA1WITHRSA {
        return allows_sha1 && x509.verify_signature(Some(issuer.x509.public_key())).is_ok();
    }
    let mut algorithms = ALGORITHMS
        .all
        .iter()
        .filter(|algorithm| algorithm.signature_alg_id().as_ref() == id);
    algorithms.any(|algorithm| is_valid(issuer, *algorithm, signed, signature))
}

/// The content of a certificate's second field, `signatureAlgorithm`.
fn algorithm_id(bytes: &[u8]) -> Option<&[u8]> {
    let (_, certificate) = Any::from_der(bytes).ok()?;
    let (rest, _signed) = Any::from_der(certificate.data).ok()?;
    Some(Any::from_der(rest).ok()?.1.data)
}

fn is_valid(
    signer: &Certificate<'_>,
    algorithm: &dyn SignatureVerificationAlgorithm,
    message: &[u8],
    signature: &[u8],
) -> bool {
    let key = SubjectPublicKeyInfoDer::from(signer.x509.public_key().raw);
    RawPublicKeyEntity::try_from(&key)
        .and_then(|key| key.verify_signature(algorithm, message, signature))
        .is_ok()
}
