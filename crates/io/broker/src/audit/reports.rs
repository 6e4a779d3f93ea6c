//! Sends what a node has collected to the active controller.

use std::sync::Arc;
use std::time::Duration;

use metadata::levels::Level;
use metadata::proto::control_request::Request;
use metadata::proto::{AuditSource, ReportAuditRequest};
use tokio::time::sleep;
use types::BrokerEpoch;

use crate::context::NodeContext;

/// The pause after a report. It limits the metadata that clients can cause.
const PAUSE: Duration = Duration::from_millis(20);
const RETRY_PAUSE: Duration = Duration::from_millis(100);
const DEADLINE: Duration = Duration::from_secs(3);

/// Reports until the node's last report is stored. Each report is repeated until a controller has decided it.
pub(crate) async fn report_audit(node: Arc<NodeContext>) {
    let (collector, shared) = (&node.security.audit, &node.shared);
    let mut source = AuditSource {
        node_id: shared.local.0,
        run: shared.clock.now().0,
        ..AuditSource::default()
    };
    while collector.is_on() && !source.is_closed {
        collector.news().await;
        let image = shared.image.load_full();
        if !node.is_controller() {
            source.run = shared.broker_epoch().0;
        }
        if image.cluster_id().is_none() || source.run == BrokerEpoch::NONE.0 {
            continue;
        }
        let (has_trail, takes_sums) = (image.level() >= Level::AUDIT, image.audit().takes_sums());
        drop(image);
        let Some(mut report) = collector.take_report(takes_sums) else {
            continue;
        };
        source.report += 1;
        (source.complete_ms, source.is_closed) = (report.complete_ms, report.is_last);
        let request = Request::ReportAudit(ReportAuditRequest {
            source: Some(source),
            records: std::mem::take(&mut report.records),
        });
        while has_trail && !is_decided(&node, request.clone()).await {
            collector.tick();
            sleep(RETRY_PAUSE).await;
        }
        collector.on_stored(&report);
        sleep(PAUSE).await;
    }
}

pub(super) async fn is_decided(node: &NodeContext, request: Request) -> bool {
    let answer = node.controllers.request(request, DEADLINE).await;
    answer.is_ok_and(|answer| answer.error_code == 0)
}
