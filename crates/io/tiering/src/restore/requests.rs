//! Repeats a restore's requests, so that an outage of the bucket doesn't discard what is downloaded.

use std::time::Duration;

use bucket::BucketError;
use tokio::time::{Instant, sleep};

use crate::Tier;

const SUBJECT: &str = "a download of the restore";
const PAUSE: Duration = Duration::from_secs(1);

impl Tier {
    /// Fails only if an object is missing or damaged.
    pub(super) async fn until_answered<T, F: Future<Output = Result<T, BucketError>>>(
        &self,
        request: impl Fn() -> F,
    ) -> Result<T, BucketError> {
        let mut reported = None;
        loop {
            let error = match request().await {
                Err(error) if !error.is_loss() => error,
                answer => return answer,
            };
            if self.warnings.is_due(SUBJECT, Instant::now()) {
                tracing::warn!(%error, "the restore has failed to read from the bucket, retrying");
            }
            self.report(SUBJECT, Some(format!("{SUBJECT} waits, because {error}")));
            reported.get_or_insert_with(|| Reported(self));
            sleep(PAUSE).await;
        }
    }
}

/// Withdraws the finding when the request is answered or cancelled.
struct Reported<'a>(&'a Tier);

impl Drop for Reported<'_> {
    fn drop(&mut self) {
        self.0.report(SUBJECT, None);
    }
}
