//! The calls that the balancer answers apart from the writer: load reports, and the status for an operator.

use std::time::Duration;

use metadata::control::{ApiError, preview_balance, report_load};
use metadata::proto::control_response::Response;
use metadata::proto::{BalanceCall, BalanceStatus, ControlResponse, LoadReport};
use tokio::time::Instant;
use types::MetadataOffset;

use crate::raft::run_blocking;
use crate::service::Controller;

/// How long a status is reused while nothing changes. It also depends on the time.
const STATUS_KEPT: Duration = Duration::from_secs(5);

#[derive(Debug)]
pub(super) struct KeptStatus {
    /// The versions of the image and of the load reports.
    basis: (MetadataOffset, u64),
    made: Instant,
    status: BalanceStatus,
}

impl Controller {
    pub(crate) fn take_load_report(&self, report: &LoadReport) -> ControlResponse {
        let image = self.image();
        match report_load(&image, report) {
            Ok(decision) => {
                self.balancer.loads.send_if_modified(|loads| loads.set(&image, report));
                ControlResponse {
                    response: Some(Response::ReportLoad(decision.response)),
                    ..ControlResponse::default()
                }
            }
            Err(error) => refusal(error.into()),
        }
    }

    /// Adds the status to the writer's response, unless the writer has refused the call.
    pub(crate) async fn add_balance_status(&self, call: &BalanceCall, response: &mut ControlResponse) {
        if response.response.is_some() {
            match self.balance_status(call).await {
                Ok(status) => response.response = Some(Response::Balance(status)),
                Err(error) => *response = refusal(error),
            }
        }
    }

    async fn balance_status(&self, call: &BalanceCall) -> Result<BalanceStatus, ApiError> {
        let mut kept = self.balancer.status.lock().await;
        let image = self.image();
        if call.dry_run {
            let after = run_blocking(|| preview_balance(&image, call, &self.config.defaults))?;
            return Ok(self.in_situation(&after, |situation| situation.status(call.all_moves)));
        }
        if call.all_moves {
            return Ok(self.in_situation(&image, |situation| situation.status(true)));
        }
        let basis = (image.offset(), self.balancer.loads.borrow().version());
        kept.take_if(|kept| kept.basis != basis || kept.made.elapsed() >= STATUS_KEPT);
        let kept = kept.get_or_insert_with(|| KeptStatus {
            basis,
            status: self.in_situation(&image, |situation| situation.status(false)),
            made: Instant::now(),
        });
        Ok(kept.status.clone())
    }
}

pub(crate) fn refusal(error: ApiError) -> ControlResponse {
    ControlResponse {
        error_code: error.code.code().into(),
        error_message: error.message,
        ..ControlResponse::default()
    }
}
