//! Takes the leaders' sizes, and stores which policies have reached their bytes. `metadata::policies` has the rules.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use metadata::control::report_sizes;
use metadata::policies::PolicySizes;
use metadata::proto::control_request::Request;
use metadata::proto::control_response::Response;
use metadata::proto::{ControlResponse, SizeReport};
use parking_lot::Mutex;

use crate::balancer::refusal;
use crate::raft::run_for_records;
use crate::service::Controller;

const INTERVAL: Duration = Duration::from_millis(500);

/// The sizes that were reported in this term.
#[derive(Debug, Default)]
pub(crate) struct ReportedSizes {
    sizes: Mutex<PolicySizes>,
    has_news: AtomicBool,
}

impl ReportedSizes {
    pub(crate) fn clear(&self) {
        *self.sizes.lock() = PolicySizes::default();
    }
}

impl Controller {
    pub(crate) fn take_size_report(&self, report: &SizeReport) -> ControlResponse {
        let image = self.image();
        match report_sizes(&image, report) {
            Ok(decision) => {
                run_for_records(report.sizes.len(), || self.sizes.sizes.lock().add(&image, report));
                self.sizes.has_news.store(true, Ordering::Release);
                ControlResponse {
                    response: Some(Response::ReportSizes(decision.response)),
                    ..ControlResponse::default()
                }
            }
            Err(error) => refusal(error.into()),
        }
    }

    /// Runs while this controller is active. A failed write is retried after the next interval.
    pub(crate) async fn judge_sizes(&self) {
        // The sum visits all partitions with a limit, so it isn't repeated for the same metadata and sizes.
        let mut idle_at = None;
        loop {
            tokio::time::sleep(INTERVAL).await;
            let (has_news, offset) = (self.sizes.has_news.swap(false, Ordering::AcqRel), self.image().offset());
            if !has_news && idle_at == Some(offset) {
                continue;
            }
            // The image is read under the lock. An older one would drop the sizes of new partitions.
            let verdicts = run_for_records(self.image().partition_count(), || {
                let mut sizes = self.sizes.sizes.lock();
                sizes.verdicts(&self.image())
            });
            idle_at = verdicts.is_empty().then_some(offset);
            for verdict in verdicts {
                let (prefix, stored_bytes, max_bytes) = (&verdict.prefix, verdict.stored_bytes, verdict.max_bytes);
                if verdict.is_full {
                    tracing::warn!(
                        prefix,
                        stored_bytes,
                        max_bytes,
                        "a policy has reached its bytes, refusing producers"
                    );
                } else {
                    tracing::info!(
                        prefix,
                        stored_bytes,
                        max_bytes,
                        "a policy has room again, admitting producers"
                    );
                }
                let _ = self.submit(Request::SetPolicyFullness(verdict)).await;
            }
        }
    }
}
