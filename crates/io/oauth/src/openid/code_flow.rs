//! The authorization code flow (OpenID Connect Core, section 3.1) with PKCE (RFC 7636).

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use config::security::Secret;
use serde_json::Value;
use sha2::{Digest as _, Sha256};

use super::{Provider, Tokens};
use crate::OAuthError;
use crate::error::quote;
use crate::jwt::Jwt;
use crate::retriever::now_ms;

/// How far this machine's clock may be ahead of the provider's.
const CLOCK_SKEW_MS: i64 = 300_000;

/// One attempt to sign in. Its `state`, its `nonce` and its PKCE verifier are all derived from one random secret. So
/// the console can leave that secret with the browser, and needs no memory for strangers.
#[derive(Debug)]
pub struct Attempt(pub Secret);

impl Attempt {
    /// A new attempt.
    #[must_use]
    pub fn random() -> Self {
        Self(Secret::new(URL_SAFE_NO_PAD.encode(rand::random::<[u8; 32]>())))
    }

    /// Whether the query with which the provider has sent a browser back belongs to this attempt.
    #[must_use]
    pub fn is_answered_by(&self, query: &str) -> bool {
        parameter(query, "state").map(Secret::new) == Some(Secret::new(self.derived("state")))
    }

    fn derived(&self, purpose: &str) -> String {
        hashed(&format!("{purpose} {}", self.0.expose()))
    }
}

impl Provider {
    /// The URL at which a browser signs in. The provider then sends it to `redirect_uri`.
    pub async fn authorization_url(&self, attempt: &Attempt, redirect_uri: &str) -> Result<String, OAuthError> {
        let url = self.url_of("authorization_endpoint").await?;
        let query = self.form(&[
            ("response_type", "code"),
            ("client_id", &self.client.id),
            ("redirect_uri", redirect_uri),
            ("scope", &self.client.scope),
            ("state", &attempt.derived("state")),
            ("nonce", &attempt.derived("nonce")),
            ("code_challenge", &hashed(&attempt.derived("verifier"))),
            ("code_challenge_method", "S256"),
        ]);
        Ok(format!("{url}{}{query}", if url.contains('?') { '&' } else { '?' }))
    }

    /// Gets the tokens for the `query` with which the browser has come back (OIDC-1).
    pub async fn redeem(&self, attempt: &Attempt, redirect_uri: &str, query: &str) -> Result<Tokens, OAuthError> {
        if !attempt.is_answered_by(query) {
            return Err(OAuthError::refusal("the response belongs to another sign-in"));
        }
        let Some(code) = parameter(query, "code") else {
            let quoted = |name| parameter(query, name).map(|text| quote(&text.into()));
            let said = Vec::from_iter(["error", "error_description"].into_iter().filter_map(quoted));
            return Err(OAuthError::refusal(if said.is_empty() {
                "the identity provider sent no code".to_owned()
            } else {
                format!("the identity provider answered {}", said.join(", "))
            }));
        };
        // RFC 9207: the code of another provider must not be sent to this one.
        let names_itself = self.metadata().await?["authorization_response_iss_parameter_supported"] == true;
        if parameter(query, "iss").map_or(names_itself, |issuer| issuer != self.client.issuer.value) {
            return Err(OAuthError::refusal("the response is from another identity provider"));
        }
        let verifier = attempt.derived("verifier");
        let fields = [
            ("grant_type", "authorization_code"),
            ("code", code.as_str()),
            ("redirect_uri", redirect_uri),
            ("code_verifier", verifier.as_str()),
        ];
        let response = self.post("token_endpoint", &fields).await?;
        self.check_id_token(&response, attempt)?;
        Tokens::of(&response)
    }

    /// The ID token comes straight from the provider, so TLS stands for its signature (section 3.1.3.7).
    fn check_id_token(&self, response: &Value, attempt: &Attempt) -> Result<(), OAuthError> {
        let token = Jwt::parse(response["id_token"].as_str().unwrap_or_default());
        let token = token.map_err(|_| OAuthError::refusal("the identity provider has sent no ID token"))?;
        let (claims, client) = (&token.claims, &self.client);
        let is_for_other = !claims["azp"].is_null() && claims["azp"] != client.id;
        let fault = if claims["iss"] != client.issuer.value {
            "is from another issuer"
        } else if is_for_other || !token.strings("aud").contains(&client.id.as_str()) {
            "is for another client"
        } else if claims["nonce"] != attempt.derived("nonce") {
            "belongs to another sign-in"
        } else if token.time_ms("exp")? < Some(now_ms() - CLOCK_SKEW_MS) {
            "has expired; compare the clocks"
        } else {
            return Ok(());
        };
        Err(OAuthError::refusal(format!("the ID token {fault}")))
    }
}

fn parameter(query: &str, name: &str) -> Option<String> {
    let mut pairs = form_urlencoded::parse(query.as_bytes());
    pairs.find(|(key, _)| key == name).map(|(_, value)| value.into_owned())
}

fn hashed(text: &str) -> String {
    URL_SAFE_NO_PAD.encode(Sha256::digest(text))
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_challenge_is_that_of_rfc_7636_appendix_b() {
        let challenge = super::hashed("dBjftJeZ4CVP-mB92K27uhbUJU1p1r_wW1gFWFOEjXk");
        assert_eq!(challenge, "E9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM");
    }
}
