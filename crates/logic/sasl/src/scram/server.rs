//! The server side of a SCRAM exchange.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use subtle::ConstantTimeEq as _;

use super::attributes::Attributes;
use super::{ScramCredential, ScramMechanism};
use crate::error::utf8;
use crate::{SaslError, gs2};

/// The client's first message.
#[derive(Debug)]
pub struct ClientFirst<'a> {
    /// The user's name, or the id of a delegation token.
    pub user: String,
    /// Whether the client logs in with a delegation token (KIP-48).
    pub is_token: bool,
    nonce: &'a str,
    /// The message without its GS2 header. It is part of the text that the client's proof signs.
    bare: &'a str,
}

/// The server's state after it has built its first message, while it waits for the client's proof.
#[derive(Debug)]
pub struct Challenge<'a> {
    /// The server's first message.
    pub message: String,
    first: &'a ClientFirst<'a>,
    mechanism: ScramMechanism,
    credential: &'a ScramCredential,
    nonce: String,
}

impl<'a> ClientFirst<'a> {
    /// Parses the client's first SCRAM message.
    ///
    /// # Errors
    /// The message is malformed, or names another user to act as.
    pub fn parse(message: &'a [u8]) -> Result<Self, SaslError> {
        let (authorization_id, bare) = gs2::split(utf8(message)?)?;
        let mut attributes = Attributes::of(bare);
        let user = gs2::unescape(attributes.text("n=")?)?;
        let nonce = attributes.text("r=")?;
        if authorization_id.is_some_and(|id| id != user) {
            return Err(SaslError::AuthorizationId);
        }
        let is_token = attributes
            .0
            .any(|extension| extension.eq_ignore_ascii_case("tokenauth=true"));
        Ok(Self {
            user,
            is_token,
            nonce,
            bare,
        })
    }

    /// Builds the server's first message, which contains the user's salt. `server_nonce` must be random, printable and
    /// without a comma.
    #[must_use]
    pub fn challenge(
        &'a self,
        mechanism: ScramMechanism,
        credential: &'a ScramCredential,
        server_nonce: &str,
    ) -> Challenge<'a> {
        let nonce = format!("{}{server_nonce}", self.nonce);
        let salt = BASE64_STANDARD.encode(&credential.salt);
        Challenge {
            message: format!("r={nonce},s={salt},i={}", credential.iterations),
            first: self,
            mechanism,
            credential,
            nonce,
        }
    }
}

impl Challenge<'_> {
    /// Checks the client's proof, and returns the server's last message.
    ///
    /// # Errors
    /// The message is malformed, or the proof is wrong.
    pub fn verify(&self, message: &[u8]) -> Result<String, SaslError> {
        let (without_proof, proof) = utf8(message)?
            .rsplit_once(',')
            .ok_or(SaslError::Malformed("no proof"))?;
        let proof = Attributes::of(proof).bytes("p=")?;
        let mut attributes = Attributes::of(without_proof);
        attributes.text("c=")?;
        // Compare only the end of the nonce, because librdkafka before 2.6.1 prepends the client nonce a second time.
        if !attributes.text("r=")?.ends_with(&self.nonce) {
            return Err(SaslError::Malformed(
                "the nonce doesn't match the one that the server sent",
            ));
        }
        let signed = format!("{},{},{without_proof}", self.first.bare, self.message);
        let ScramCredential {
            stored_key, server_key, ..
        } = self.credential;
        let client_key = self.mechanism.mask(stored_key, &signed, &proof);
        if !bool::from(self.mechanism.hash(&client_key).ct_eq(stored_key)) {
            return Err(SaslError::WrongPassword);
        }
        let signature = self.mechanism.hmac(server_key, signed.as_bytes());
        Ok(format!("v={}", BASE64_STANDARD.encode(signature)))
    }
}
