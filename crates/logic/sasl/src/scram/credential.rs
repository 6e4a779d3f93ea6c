//! The keys that SCRAM derives from a password.

use std::fmt;
use std::ops::RangeInclusive;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use hmac::{Hmac, KeyInit, Mac};
use pbkdf2::pbkdf2_hmac_array;
use sha2::{Digest as _, Sha256, Sha512};
use subtle::ConstantTimeEq as _;

use crate::Secret;

/// The numbers of iterations that Kafka allows. The lowest is the default.
pub const ITERATIONS: RangeInclusive<u32> = 4_096..=16_384;

/// SCRAM's hash function, with its code in Kafka's protocol.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ScramMechanism {
    /// SCRAM-SHA-256.
    Sha256 = 1,
    /// SCRAM-SHA-512.
    Sha512 = 2,
}

/// What a server stores in place of a password.
#[derive(Clone, PartialEq, Eq)]
pub struct ScramCredential {
    /// The salt with which the password was hashed.
    pub salt: Vec<u8>,
    /// The key with which the server checks the client's proof.
    pub stored_key: Vec<u8>,
    /// The key with which the server signs its last message.
    pub server_key: Vec<u8>,
    /// The number of PBKDF2 iterations with which the password was hashed.
    pub iterations: u32,
}

impl ScramMechanism {
    /// SCRAM-SHA-256 and SCRAM-SHA-512.
    pub const ALL: [Self; 2] = [Self::Sha256, Self::Sha512];

    /// The mechanism with this code.
    #[must_use]
    pub fn from_code(code: i32) -> Option<Self> {
        Self::ALL.into_iter().find(|mechanism| *mechanism as i32 == code)
    }

    /// The mechanism with exactly this name.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|mechanism| mechanism.name() == name)
    }

    /// The mechanism's name, as configurations and SaslHandshake requests spell it.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Sha256 => "SCRAM-SHA-256",
            Self::Sha512 => "SCRAM-SHA-512",
        }
    }

    /// Derives the salted password with PBKDF2. This is slow on purpose, and takes a few milliseconds.
    #[must_use]
    pub fn salted_password(self, password: &Secret, salt: &[u8], iterations: u32) -> Vec<u8> {
        let password = password.expose().as_bytes();
        match self {
            Self::Sha256 => pbkdf2_hmac_array::<Sha256, 32>(password, salt, iterations).to_vec(),
            Self::Sha512 => pbkdf2_hmac_array::<Sha512, 64>(password, salt, iterations).to_vec(),
        }
    }

    /// The HMAC with this mechanism's hash function.
    #[must_use]
    pub fn hmac(self, key: &[u8], data: &[u8]) -> Vec<u8> {
        match self {
            Self::Sha256 => mac::<Hmac<Sha256>>(key, data),
            Self::Sha512 => mac::<Hmac<Sha512>>(key, data),
        }
    }

    pub(super) fn hash(self, data: &[u8]) -> Vec<u8> {
        match self {
            Self::Sha256 => Sha256::digest(data).to_vec(),
            Self::Sha512 => Sha512::digest(data).to_vec(),
        }
    }

    pub(super) fn client_key(self, salted_password: &[u8]) -> Vec<u8> {
        self.hmac(salted_password, b"Client Key")
    }

    /// XORs `bytes` with the HMAC of `signed`, which is the `AuthMessage` of RFC 5802. This turns the client key into
    /// the client proof, or the proof into the key.
    pub(super) fn mask(self, stored_key: &[u8], signed: &str, bytes: &[u8]) -> Vec<u8> {
        let signature = self.hmac(stored_key, signed.as_bytes());
        bytes
            .iter()
            .zip(signature.iter().cycle())
            .map(|(byte, mask)| byte ^ mask)
            .collect()
    }
}

impl ScramCredential {
    /// Derives the keys from a password. As slow as [`ScramMechanism::salted_password`].
    #[must_use]
    pub fn from_password(mechanism: ScramMechanism, password: &Secret, salt: &[u8], iterations: u32) -> Self {
        Self::from_salted_password(
            mechanism,
            &mechanism.salted_password(password, salt, iterations),
            salt,
            iterations,
        )
    }

    /// Whether the keys were derived from this password. As slow as [`ScramMechanism::salted_password`].
    #[must_use]
    pub fn has_password(&self, mechanism: ScramMechanism, password: &Secret) -> bool {
        let derived = Self::from_password(mechanism, password, &self.salt, self.iterations);
        derived.stored_key.as_slice().ct_eq(self.stored_key.as_slice()).into()
    }

    /// Derives the keys from a salted password, as AlterUserScramCredentials sends it.
    #[must_use]
    pub fn from_salted_password(mechanism: ScramMechanism, salted: &[u8], salt: &[u8], iterations: u32) -> Self {
        Self {
            salt: salt.to_vec(),
            stored_key: mechanism.hash(&mechanism.client_key(salted)),
            server_key: mechanism.hmac(salted, b"Server Key"),
            iterations,
        }
    }
}

impl fmt::Debug for ScramCredential {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ScramCredential")
            .field("iterations", &self.iterations)
            .finish_non_exhaustive()
    }
}

/// The HMAC of a delegation token's id, with `delegation.token.secret.key` as the key.
#[must_use]
pub fn token_hmac(secret_key: &Secret, token_id: &str) -> Vec<u8> {
    ScramMechanism::Sha512.hmac(secret_key.expose().as_bytes(), token_id.as_bytes())
}

/// The password with which the holder of a delegation token logs in.
#[must_use]
pub fn token_password(secret_key: &Secret, token_id: &str) -> Secret {
    Secret::new(BASE64_STANDARD.encode(token_hmac(secret_key, token_id)))
}

#[expect(clippy::expect_used, reason = "HMAC accepts keys of every length")]
fn mac<M: Mac + KeyInit>(key: &[u8], data: &[u8]) -> Vec<u8> {
    let keyed = M::new_from_slice(key).expect("any key length");
    keyed.chain_update(data).finalize().into_bytes().to_vec()
}
