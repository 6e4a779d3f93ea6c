//! Verifies a certificate's RSASSA-PSS signature with any length of salt (RFC 8017, sections 8.1.2 and 9.1.2).
//!
//! aws-lc-rs takes only a salt as long as the hash, but OpenSSL 3.0 writes the longest that fits. All inputs are
//! public, so nothing here needs constant time.

use aws_lc_rs::digest::{self, Algorithm};
use x509_parser::asn1_rs::Oid;
use x509_parser::num_bigint::BigUint;
use x509_parser::oid_registry::OID_PKCS1_RSASSAPSS;
use x509_parser::prelude::AlgorithmIdentifier;
use x509_parser::signature_algorithm::RsaSsaPssParams;

use super::keys;
use crate::certificate::Certificate;

/// The longest public exponent, as in aws-lc. It bounds the work that a stranger's certificate causes.
const MAX_EXPONENT_BITS: u64 = 33;
const TRAILER: u8 = 0xbc;

/// The parameters of a signature, or the limits that a key of the type RSASSA-PSS sets for its signatures.
pub(super) struct Pss {
    hash: &'static Algorithm,
    mask_hash: &'static Algorithm,
    salt_bytes: usize,
}

impl Pss {
    /// `None` if the algorithm isn't RSASSA-PSS, or its parameters are missing or not supported.
    pub(super) fn parse(algorithm: &AlgorithmIdentifier<'_>) -> Option<Self> {
        let parameters = algorithm.parameters.as_ref();
        let parameters = parameters.filter(|_| algorithm.algorithm == OID_PKCS1_RSASSAPSS)?;
        let parameters = RsaSsaPssParams::try_from(parameters).ok()?;
        let mask = parameters.mask_gen_algorithm().ok()?;
        let is_mgf1 = mask.mgf.to_id_string() == "1.2.840.113549.1.1.8";
        let pss = Self {
            hash: hash(parameters.hash_algorithm_oid())?,
            mask_hash: hash(&mask.hash)?,
            salt_bytes: parameters.salt_length().try_into().ok()?,
        };
        (is_mgf1 && parameters.trailer_field() == 1).then_some(pss)
    }

    pub(super) fn uses_sha1(&self) -> bool {
        *self.hash == digest::SHA1_FOR_LEGACY_USE_ONLY
    }

    /// Whether `signer` has signed the message. The caller has checked the size of its key.
    pub(super) fn is_valid(&self, signer: &Certificate<'_>, message: &[u8], signature: &[u8]) -> bool {
        self.is_allowed_by(&signer.x509.public_key().algorithm)
            && recover(signer, signature).is_some_and(|(encoded, bits)| self.encodes(&encoded, bits, message))
    }

    /// Applies the limits of the signer's key (RFC 4055, section 3.3).
    fn is_allowed_by(&self, key: &AlgorithmIdentifier<'_>) -> bool {
        key.algorithm != OID_PKCS1_RSASSAPSS
            || key.parameters.is_none()
            || Self::parse(key).is_some_and(|limits| {
                (limits.hash, limits.mask_hash) == (self.hash, self.mask_hash) && limits.salt_bytes <= self.salt_bytes
            })
    }

    /// Whether `encoded`, a number of at most `bits` bits, is the masked salt, the salted hash and the trailer.
    fn encodes(&self, encoded: &[u8], bits: usize, message: &[u8]) -> bool {
        let Some((&TRAILER, rest)) = encoded.split_last() else {
            return false;
        };
        let (masked, expected) = rest.split_at(rest.len().saturating_sub(self.hash.output_len()));
        let Some(zeros) = masked.len().checked_sub(self.salt_bytes.saturating_add(1)) else {
            return false;
        };
        let mask = (0..u32::MAX).flat_map(|count| hash_of(self.mask_hash, &[expected, &count.to_be_bytes()]));
        let mut block: Vec<u8> = masked.iter().zip(mask).map(|(byte, mask)| byte ^ mask).collect();
        block[0] &= 0xff >> (8 * encoded.len() - bits);
        let salt = &block[zeros + 1..];
        block[..zeros].iter().all(|&byte| byte == 0)
            && block[zeros] == 1
            && hash_of(self.hash, &[&[0; 8], &hash_of(self.hash, &[message]), salt]) == expected
    }
}

/// Applies the public key to a signature. Returns the encoded message, and the most bits that it may have.
fn recover(signer: &Certificate<'_>, signature: &[u8]) -> Option<(Vec<u8>, usize)> {
    let (modulus, exponent) = keys::rsa(signer)?;
    let number = BigUint::from_bytes_be(signature);
    let is_sound = modulus.bit(0) && exponent.bit(0) && (2..=MAX_EXPONENT_BITS).contains(&exponent.bits());
    if !is_sound || signature.len() as u64 != modulus.bits().div_ceil(8) || number >= modulus {
        return None;
    }
    let encoded = number.modpow(&exponent, &modulus);
    if encoded.bits() >= modulus.bits() {
        return None;
    }
    let bits = usize::try_from(modulus.bits() - 1).ok()?;
    let mut bytes = encoded.to_bytes_le();
    bytes.resize(bits.div_ceil(8), 0);
    bytes.reverse();
    Some((bytes, bits))
}

fn hash(id: &Oid<'_>) -> Option<&'static Algorithm> {
    match id.to_id_string().as_str() {
        "1.3.14.3.2.26" => Some(&digest::SHA1_FOR_LEGACY_USE_ONLY),
        "2.16.840.1.101.3.4.2.1" => Some(&digest::SHA256),
        "2.16.840.1.101.3.4.2.2" => Some(&digest::SHA384),
        "2.16.840.1.101.3.4.2.3" => Some(&digest::SHA512),
        "2.16.840.1.101.3.4.2.4" => Some(&digest::SHA224),
        _ => None,
    }
}

fn hash_of(algorithm: &'static Algorithm, parts: &[&[u8]]) -> Vec<u8> {
    digest::digest(algorithm, &parts.concat()).as_ref().to_vec()
}
