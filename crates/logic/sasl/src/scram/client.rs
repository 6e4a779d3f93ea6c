//! The client side of a SCRAM exchange.

use std::fmt;

use base64::prelude::{BASE64_STANDARD, Engine as _};

use super::attributes::Attributes;
use super::{ITERATIONS, ScramCredential, ScramMechanism};
use crate::error::utf8;
use crate::{SaslError, Secret, gs2};

/// The client's state at the start of a SCRAM exchange.
#[derive(Debug)]
pub struct ScramClient {
    mechanism: ScramMechanism,
    nonce: String,
    bare: String,
}

/// The signature that the client expects from the server. Only a server with the user's credential can compute it.
#[derive(Debug)]
pub struct ExpectedSignature(Secret);

/// A client's password. It caches the last salted password, so that many connections need only one slow key derivation.
pub struct ScramPassword {
    password: Secret,
    salted_with: Option<(ScramMechanism, Vec<u8>, u32)>,
    salted: Vec<u8>,
}

impl ScramPassword {
    /// A password that hasn't been salted yet.
    #[must_use]
    pub fn new(password: Secret) -> Self {
        Self {
            password,
            salted_with: None,
            salted: Vec::new(),
        }
    }

    fn salted(&mut self, mechanism: ScramMechanism, salt: &[u8], iterations: u32) -> Vec<u8> {
        let wanted = Some((mechanism, salt.to_vec(), iterations));
        if self.salted_with != wanted {
            self.salted = mechanism.salted_password(&self.password, salt, iterations);
            self.salted_with = wanted;
        }
        self.salted.clone()
    }
}

impl fmt::Debug for ScramPassword {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.password.fmt(f)
    }
}

impl ScramClient {
    /// Begins a login. With `is_token`, `user` is the id of a delegation token. `nonce` must be random, printable and
    /// without a comma.
    #[must_use]
    pub fn new(mechanism: ScramMechanism, user: &str, is_token: bool, nonce: &str) -> Self {
        let extension = if is_token { ",tokenauth=true" } else { "" };
        Self {
            mechanism,
            nonce: nonce.to_owned(),
            bare: format!("n={},r={nonce}{extension}", gs2::escape(user)),
        }
    }

    /// The client's first message.
    #[must_use]
    pub fn first(&self) -> String {
        format!("{}{}", gs2::HEADER, self.bare)
    }

    /// Builds the reply to the server's first message, with the client's proof. With a new salt, the key derivation
    /// takes a few milliseconds.
    ///
    /// # Errors
    /// The message is malformed, or its number of iterations isn't allowed.
    pub fn prove(
        &self,
        password: &mut ScramPassword,
        challenge: &[u8],
    ) -> Result<(String, ExpectedSignature), SaslError> {
        let challenge = utf8(challenge)?;
        let mut attributes = Attributes::of(challenge);
        let (nonce, salt) = (attributes.text("r=")?, attributes.bytes("s=")?);
        let iterations = attributes
            .text("i=")?
            .parse()
            .ok()
            .filter(|count| ITERATIONS.contains(count));
        let iterations = iterations.ok_or(SaslError::Malformed("too few or too many iterations"))?;
        if !nonce.starts_with(&self.nonce) {
            return Err(SaslError::Malformed(
                "the server's nonce doesn't start with the client's nonce",
            ));
        }
        let mechanism = self.mechanism;
        let salted = password.salted(mechanism, &salt, iterations);
        let keys = ScramCredential::from_salted_password(mechanism, &salted, &salt, iterations);
        let without_proof = format!("c={},r={nonce}", BASE64_STANDARD.encode(gs2::HEADER));
        let signed = format!("{},{challenge},{without_proof}", self.bare);
        let proof = BASE64_STANDARD.encode(mechanism.mask(&keys.stored_key, &signed, &mechanism.client_key(&salted)));
        let signature = BASE64_STANDARD.encode(mechanism.hmac(&keys.server_key, signed.as_bytes()));
        Ok((
            format!("{without_proof},p={proof}"),
            ExpectedSignature(Secret::new(signature)),
        ))
    }
}

impl ExpectedSignature {
    /// Checks the server's last message.
    ///
    /// # Errors
    /// The message is malformed, or the signature is wrong.
    pub fn verify(&self, message: &[u8]) -> Result<(), SaslError> {
        let signature = Secret::new(Attributes::of(utf8(message)?).text("v=")?);
        if signature == self.0 {
            Ok(())
        } else {
            Err(SaslError::WrongServer)
        }
    }
}
