//! The device authorization grant (RFC 8628), for a machine without a browser.

use std::time::Duration;

use config::security::Secret;
use tokio::time::{Instant, sleep};

use super::provider::check_url;
use super::{Provider, Tokens};
use crate::OAuthError;

/// The default pause between two polls, and the step by which `slow_down` lengthens it.
const PAUSE_SECONDS: u64 = 5;
/// The longest wait for the person, whatever the provider allows.
const WAIT_SECONDS_MAX: u64 = 30 * 60;

/// A sign-in that waits for a person at another device.
#[derive(Debug)]
pub struct DeviceCode {
    /// The page that the person opens.
    pub url: String,
    /// The code that the person enters or confirms there. It is the provider's text.
    pub user_code: String,
    secret: Secret,
    pause: Duration,
    until: Instant,
}

impl Provider {
    /// Begins a sign-in with a device code.
    pub async fn device_code(&self) -> Result<DeviceCode, OAuthError> {
        let fields = [("scope", self.client.scope.as_str())];
        let response = self.post("device_authorization_endpoint", &fields).await?;
        let text = |name: &str| {
            let missing = || OAuthError::refusal(format!("the identity provider's response has no {name}"));
            response[name].as_str().ok_or_else(missing)
        };
        let seconds = |name: &str, default: u64| {
            Duration::from_secs(response[name].as_u64().unwrap_or(default).clamp(1, WAIT_SECONDS_MAX))
        };
        let is_usable = |url: &&str| check_url(url, &self.client).is_ok();
        let complete = text("verification_uri_complete").ok().filter(is_usable);
        let url = complete.map_or_else(|| text("verification_uri"), Ok)?;
        check_url(url, &self.client).map_err(|error| error.about("the identity provider's verification_uri"))?;
        Ok(DeviceCode {
            url: url.to_owned(),
            user_code: text("user_code")?.to_owned(),
            secret: Secret::new(text("device_code")?),
            pause: seconds("interval", PAUSE_SECONDS),
            until: Instant::now() + seconds("expires_in", WAIT_SECONDS_MAX),
        })
    }

    /// Waits until the person has signed in or refused, or the code has expired.
    pub async fn await_device(&self, code: &DeviceCode) -> Result<Tokens, OAuthError> {
        let fields = [
            ("grant_type", "urn:ietf:params:oauth:grant-type:device_code"),
            ("device_code", code.secret.expose()),
        ];
        let mut pause = code.pause;
        while Instant::now() < code.until {
            sleep(pause).await;
            let error = match self.post("token_endpoint", &fields).await {
                Ok(response) => return Tokens::of(&response),
                Err(error) => error,
            };
            match error.code.as_deref() {
                Some("authorization_pending") => {}
                Some("expired_token") => break,
                Some(other) if other != "slow_down" => return Err(error),
                None if error.is_refusal() => return Err(error),
                _ => pause += Duration::from_secs(PAUSE_SECONDS),
            }
        }
        Err(OAuthError::refusal(
            "the code has expired before the sign-in was complete",
        ))
    }
}
