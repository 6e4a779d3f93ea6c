//! Encrypts TLS records with aws-lc or ring, whichever is faster on this processor.
//!
//! aws-lc uses the vector AES instructions only together with AVX-512. ring also uses them with AVX2. AMD's Zen 3 and
//! many of Intel's desktop processors have AVX2, but not AVX-512. Remove ring when aws-lc uses these instructions with
//! AVX2, too.

use ::ring::aead as ring;
use aws_lc_rs::aead as aws;

pub(super) const NONCE: usize = 12;
pub(super) const TAG: usize = 16;

/// The ciphers of the supported suites.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Algorithm {
    Aes128Gcm,
    Aes256Gcm,
    ChaCha20Poly1305,
}

/// A key that encrypts or decrypts TLS records. The caller must never use a nonce twice with it.
pub(super) enum Key {
    Aws(aws::LessSafeKey),
    Ring(Box<ring::LessSafeKey>),
}

impl Key {
    pub(super) fn new(algorithm: Algorithm, key: &[u8]) -> Option<Self> {
        #[cfg(target_arch = "x86_64")]
        let uses_ring = is_x86_feature_detected!("vaes") && !is_x86_feature_detected!("avx512f");
        #[cfg(not(target_arch = "x86_64"))]
        let uses_ring = false;
        Self::of_library(uses_ring, algorithm, key)
    }

    fn of_library(uses_ring: bool, algorithm: Algorithm, key: &[u8]) -> Option<Self> {
        let of_aws = |algorithm| {
            Some(Self::Aws(aws::LessSafeKey::new(
                aws::UnboundKey::new(algorithm, key).ok()?,
            )))
        };
        let of_ring = |algorithm| {
            let key = ring::UnboundKey::new(algorithm, key).ok()?;
            Some(Self::Ring(Box::new(ring::LessSafeKey::new(key))))
        };
        match algorithm {
            Algorithm::Aes128Gcm if uses_ring => of_ring(&ring::AES_128_GCM),
            Algorithm::Aes256Gcm if uses_ring => of_ring(&ring::AES_256_GCM),
            Algorithm::Aes128Gcm => of_aws(&aws::AES_128_GCM),
            Algorithm::Aes256Gcm => of_aws(&aws::AES_256_GCM),
            Algorithm::ChaCha20Poly1305 => of_aws(&aws::CHACHA20_POLY1305),
        }
    }

    /// Encrypts `plaintext` followed by `suffix`, and appends the result and its authentication tag to `out`. After a
    /// failure, `out` must not be sent.
    pub(super) fn seal(
        &self,
        nonce: [u8; NONCE],
        aad: &[u8],
        plaintext: &[u8],
        suffix: &[u8],
        out: &mut Vec<u8>,
    ) -> Option<()> {
        match self {
            Self::Aws(key) => {
                let (nonce, aad) = (aws::Nonce::assume_unique_for_key(nonce), aws::Aad::from(aad));
                key.seal_out_of_place_append(nonce, aad, plaintext, suffix, out).ok()
            }
            Self::Ring(key) => {
                let (nonce, aad) = (ring::Nonce::assume_unique_for_key(nonce), ring::Aad::from(aad));
                let start = out.len();
                out.extend_from_slice(plaintext);
                out.extend_from_slice(suffix);
                let tag = key.seal_in_place_separate_tag(nonce, aad, &mut out[start..]).ok()?;
                out.extend_from_slice(tag.as_ref());
                Some(())
            }
        }
    }

    /// Decrypts in place. `None` if the tag at the end of `sealed` is wrong.
    pub(super) fn open<'a>(&self, nonce: [u8; NONCE], aad: &[u8], sealed: &'a mut [u8]) -> Option<&'a mut [u8]> {
        match self {
            Self::Aws(key) => key
                .open_in_place(aws::Nonce::assume_unique_for_key(nonce), aws::Aad::from(aad), sealed)
                .ok(),
            Self::Ring(key) => key
                .open_in_place(ring::Nonce::assume_unique_for_key(nonce), ring::Aad::from(aad), sealed)
                .ok(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_library_opens_what_the_other_seals() {
        for (algorithm, key) in [(Algorithm::Aes128Gcm, &[1; 16][..]), (Algorithm::Aes256Gcm, &[1; 32])] {
            for libraries in [[true, false], [false, true]] {
                let [sender, receiver] = libraries.map(|uses_ring| Key::of_library(uses_ring, algorithm, key).unwrap());
                let mut out = vec![9];
                sender.seal([2; NONCE], b"aad", b"text", b"!", &mut out).unwrap();
                assert_eq!(out.remove(0), 9);
                assert_eq!(receiver.open([2; NONCE], b"other", &mut out.clone()), None);
                assert_eq!(receiver.open([2; NONCE], b"aad", &mut out).unwrap(), b"text!");
            }
        }
    }
}
