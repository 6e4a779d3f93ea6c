//! Grows the internal topics to three replicas as brokers join.

use std::time::Duration;

use metadata::control::can_grow_internal_topics;
use metadata::proto::GrowInternalTopicsRequest;
use metadata::proto::control_request::Request;

use crate::service::Controller;

const INTERVAL: Duration = Duration::from_millis(500);

impl Controller {
    /// Runs while this controller is active. A failed write is retried after the next interval.
    pub(crate) async fn grow_internal_topics(&self) {
        loop {
            tokio::time::sleep(INTERVAL).await;
            if can_grow_internal_topics(&self.image(), &self.config.defaults) {
                let _ = self
                    .submit(Request::GrowInternalTopics(GrowInternalTopicsRequest {}))
                    .await;
            }
        }
    }
}
