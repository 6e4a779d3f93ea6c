//! Grows the topics without a set replication factor to three replicas as brokers join.

use std::time::Duration;

use metadata::control::can_grow_topics;
use metadata::proto::GrowTopicsRequest;
use metadata::proto::control_request::Request;

use crate::service::Controller;

const INTERVAL: Duration = Duration::from_millis(500);

impl Controller {
    /// Runs while this controller is active. A failed write is retried after the next interval.
    pub(crate) async fn grow_topics(&self) {
        // The search visits all partitions, so it isn't repeated for the same metadata.
        let mut idle_at = None;
        loop {
            tokio::time::sleep(INTERVAL).await;
            let image = self.image();
            if idle_at != Some(image.offset()) && can_grow_topics(&image, &self.config.defaults) {
                let _ = self.submit(Request::GrowTopics(GrowTopicsRequest {})).await;
            } else {
                idle_at = Some(image.offset());
            }
        }
    }
}
