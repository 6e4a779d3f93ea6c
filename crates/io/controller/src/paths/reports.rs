//! Answers probes, and keeps the reports that they carry.

use std::time::Duration;

use metadata::proto::Finding;
use parking_lot::Mutex;
use reach::{Survey, Trouble};
use rpc::proto::{PathProbe, PathProbeReply, PathReport};
use rpc::{CallRefused, ProbeService};
use tokio::time::Instant;
use types::BrokerId;

use super::messages::{finding_of, report_message, report_of};
use crate::service::Controller;

/// A reply without padding has at most this many findings, so that it fits a small packet.
const FINDINGS_IF_SMALL: usize = 3;

/// What this controller knows about the network.
#[derive(Debug)]
pub(crate) struct PathReports {
    began: Instant,
    pub(super) survey: Mutex<Survey>,
    pub(super) troubles: Mutex<Vec<Trouble>>,
}

impl Default for PathReports {
    fn default() -> Self {
        Self {
            began: Instant::now(),
            survey: Mutex::default(),
            troubles: Mutex::default(),
        }
    }
}

impl PathReports {
    pub(super) fn now(&self) -> Duration {
        self.began.elapsed()
    }

    /// Whether the node has recently reached any voter.
    pub(crate) fn hears(&self, node: BrokerId) -> bool {
        self.survey.lock().hears(node, self.now())
    }
}

impl Controller {
    /// Takes this node's report, or one that has travelled for at most `transit`. Without that time, a report that
    /// voters pass back and forth would stay fresh.
    pub fn hear_paths(&self, report: &PathReport, transit: Duration) {
        let age = Duration::from_millis(report.age_ms.into()) + transit;
        self.paths.survey.lock().hear(report_of(report), age, self.paths.now());
    }

    /// The broken paths and the slow nodes, for `klamm cluster describe`.
    #[must_use]
    pub fn path_findings(&self) -> Vec<Finding> {
        self.paths.troubles.lock().iter().map(finding_of).collect()
    }
}

impl ProbeService for Controller {
    fn probe(&self, mut call: PathProbe) -> Result<PathProbeReply, CallRefused> {
        let (report, wants_reports) = (call.report.take(), call.wants_reports);
        let mut reply = self.identity.probe(call)?;
        let is_small = reply.padding.is_empty();
        if let Some(report) = &report {
            self.hear_paths(report, Duration::ZERO);
        }
        if wants_reports {
            let survey = self.paths.survey.lock();
            let reports = survey.reports(self.paths.now());
            let reports = reports.filter(|(report, _)| !is_small || report.from == self.identity.node_id());
            reply.reports = reports.map(|(report, age)| report_message(report, age)).collect();
        } else {
            reply.findings = self.path_findings();
            if is_small {
                reply.findings.truncate(FINDINGS_IF_SMALL);
            }
        }
        Ok(reply)
    }
}
