//! Ends the keeping of deleted topics. One node's wrong clock doesn't end it early (promise TIME).

use std::time::Duration;

use metadata::control::expire_kept_topics;
use metadata::proto::ExpireKeptTopicsRequest;
use metadata::proto::control_request::Request;

use crate::service::Controller;

const INTERVAL: Duration = Duration::from_secs(1);

impl Controller {
    /// Runs while this controller is active. A failed write is retried after the next interval.
    pub(crate) async fn forget_expired_topics(&self) {
        loop {
            tokio::time::sleep(INTERVAL).await;
            let agreed_ms = self.config.clock.time().agreed.0;
            let request = ExpireKeptTopicsRequest { agreed_ms };
            if !expire_kept_topics(&self.image(), &request).records.is_empty() {
                let _ = self.submit(Request::ExpireKeptTopics(request)).await;
            }
        }
    }
}
