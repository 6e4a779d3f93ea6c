//! Removes expired delegation tokens from the metadata. A login checks its token's expiry time itself, so a token is
//! refused even before it is removed.

use std::time::Duration;

use metadata::proto::RemoveExpiredTokensRequest;
use metadata::proto::control_request::Request;

use crate::service::Controller;

/// The interval between checks for expired tokens, if the controller has no token settings. It is Kafka's default.
const DEFAULT_INTERVAL: Duration = Duration::from_secs(3_600);

impl Controller {
    /// Removes expired tokens periodically while this controller is active. A failed write is retried after the next
    /// interval. So is a check while the clocks of the nodes leave the time in doubt.
    pub(crate) async fn remove_expired_tokens(&self) {
        loop {
            let time = self.config.clock.time();
            if time.is_certain() && self.image().delegation_tokens().any(|token| token.is_expired(time.now)) {
                let _ = self
                    .submit(Request::RemoveExpiredTokens(RemoveExpiredTokensRequest {}))
                    .await;
            }
            tokio::time::sleep(self.config.token_check_interval.unwrap_or(DEFAULT_INTERVAL)).await;
        }
    }
}
