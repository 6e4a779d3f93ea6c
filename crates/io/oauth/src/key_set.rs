//! The identity provider's public keys (RFC 7517), and the check of a signature (OAUTH-1).

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use jsonwebtoken::{Algorithm, DecodingKey};
use serde_json::Value;
use tokio::time::Instant;

use crate::OAuthError;
use crate::error::quote;
use crate::jwt::Jwt;

/// Maximum number of keys that are tried for a token without a key id (`kid`).
const MAX_CANDIDATES: usize = 8;

/// The keys of a JWKS that can verify signatures.
#[derive(Debug, Default)]
pub(crate) struct KeySet {
    keys: Vec<Key>,
    /// `None` until the provider has answered.
    pub(crate) read_at: Option<Instant>,
}

#[derive(Debug)]
struct Key {
    id: Value,
    algorithms: Vec<Algorithm>,
    public: DecodingKey,
}

impl KeySet {
    /// Parses a JWKS. Skips keys that are symmetric, for encryption, or of an unknown type.
    pub(crate) fn parse(bytes: &[u8]) -> Result<Self, OAuthError> {
        let document: Value = serde_json::from_slice(bytes).unwrap_or_default();
        let keys = document["keys"]
            .as_array()
            .ok_or_else(|| OAuthError::refusal("expected a JWKS: JSON with a list \"keys\""))?;
        Ok(Self {
            keys: keys.iter().filter_map(Key::parse).collect(),
            read_at: Some(Instant::now()),
        })
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.keys.is_empty()
    }

    pub(crate) fn has_id(&self, id: &Value) -> bool {
        !id.is_null() && self.keys.iter().any(|key| key.id == *id)
    }

    pub(crate) fn verify(&self, jwt: &Jwt<'_>, algorithm: Algorithm) -> Result<(), OAuthError> {
        let id = &jwt.header["kid"];
        let fits = |key: &&Key| (id.is_null() || key.id == *id) && key.algorithms.contains(&algorithm);
        let candidates: Vec<_> = self.keys.iter().filter(fits).take(MAX_CANDIDATES).collect();
        if candidates.is_empty() {
            return Err(OAuthError::refusal(format!(
                "the JWKS has no key for {algorithm:?} with the token's kid {}",
                quote(id)
            )));
        }
        let has_signed = |key: &Key| {
            jsonwebtoken::crypto::verify(jwt.signature, jwt.signed_part.as_bytes(), &key.public, algorithm)
                .unwrap_or(false)
        };
        if candidates.into_iter().any(has_signed) {
            Ok(())
        } else {
            Err(OAuthError::refusal(format!(
                "the token's signature is wrong (kid {})",
                quote(id)
            )))
        }
    }
}

/// The token's signature algorithm. Fails if it is unknown or symmetric, or if the header has critical extensions.
pub(crate) fn algorithm(jwt: &Jwt<'_>) -> Result<Algorithm, OAuthError> {
    if !jwt.header["crit"].is_null() {
        return Err(OAuthError::refusal(
            "the token's header has critical extensions, which aren't supported",
        ));
    }
    match named_algorithm(&jwt.header) {
        None | Some(Algorithm::HS256 | Algorithm::HS384 | Algorithm::HS512) => Err(OAuthError::refusal(format!(
            "the token's algorithm {} isn't allowed; use RS256 to RS512, PS256 to PS512, ES256, ES384 or EdDSA",
            quote(&jwt.header["alg"])
        ))),
        Some(algorithm) => Ok(algorithm),
    }
}

fn named_algorithm(object: &Value) -> Option<Algorithm> {
    object["alg"].as_str()?.parse().ok()
}

impl Key {
    fn parse(jwk: &Value) -> Option<Self> {
        use Algorithm::{ES256, ES384, EdDSA, PS256, PS384, PS512, RS256, RS384, RS512};
        let may_verify = jwk["key_ops"]
            .as_array()
            .is_none_or(|operations| operations.contains(&"verify".into()));
        if !may_verify || jwk["use"].as_str().is_some_and(|usage| usage != "sig") {
            return None;
        }
        // Some providers encode key fields in plain Base64 instead of Base64url. Kafka accepts both.
        let field = |name: &str| {
            Some(
                jwk[name]
                    .as_str()?
                    .trim_end_matches('=')
                    .replace('+', "-")
                    .replace('/', "_"),
            )
        };
        let (public, mut algorithms) = match (jwk["kty"].as_str()?, jwk["crv"].as_str()) {
            ("RSA", _) => (
                Ok(DecodingKey::from_rsa_raw_components(
                    &integer(&field("n")?)?,
                    &integer(&field("e")?)?,
                )),
                vec![RS256, RS384, RS512, PS256, PS384, PS512],
            ),
            ("EC", Some("P-256")) => (DecodingKey::from_ec_components(&field("x")?, &field("y")?), vec![ES256]),
            ("EC", Some("P-384")) => (DecodingKey::from_ec_components(&field("x")?, &field("y")?), vec![ES384]),
            ("OKP", Some("Ed25519")) => (DecodingKey::from_ed_components(&field("x")?), vec![EdDSA]),
            _ => return None,
        };
        algorithms.retain(|&algorithm| jwk["alg"].is_null() || named_algorithm(jwk) == Some(algorithm));
        (!algorithms.is_empty()).then_some(Self {
            id: jwk["kid"].clone(),
            algorithms,
            public: public.ok()?,
        })
    }
}

/// Decodes an integer of an RSA key. Removes the leading zero that Java's `BigInteger` writes, because aws-lc rejects
/// it.
fn integer(base64: &str) -> Option<Vec<u8>> {
    Some(
        URL_SAFE_NO_PAD
            .decode(base64)
            .ok()?
            .into_iter()
            .skip_while(|&byte| byte == 0)
            .collect(),
    )
}
