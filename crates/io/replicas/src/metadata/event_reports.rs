//! Sends the events that only this broker sees to the active controller.
//!
//! No client and no repair waits for a report. So a broker that stops loses the events that it hasn't sent.

use std::sync::Arc;
use std::time::Duration;

use metadata::events::EventBatch;
use metadata::levels::Level;
use metadata::proto::control_request::Request;
use metadata::proto::{ClusterEvent, ReportEventsRequest};
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::sleep;
use types::ErrorCode;

use super::ControllerClient;
use crate::broker_shared::BrokerShared;

/// The pause after a report. It limits the metadata that clients can cause.
const PAUSE: Duration = Duration::from_millis(250);
const DEADLINE: Duration = Duration::from_secs(10);

/// The events that wait for the next report.
#[derive(Debug, Default)]
pub(crate) struct EventReports {
    waiting: Mutex<EventBatch>,
    has_news: Notify,
}

impl BrokerShared {
    /// Queues an event that has just happened.
    pub fn report_event(&self, event: ClusterEvent) {
        // A broker without metadata may belong to a cluster whose level is old.
        if self.image.load().level() >= Level::OLDEST {
            let event = event.at(self.clock.now());
            self.events.waiting.lock().push(event);
            self.events.has_news.notify_one();
        }
    }
}

/// Reports events until the node stops. Each report is repeated until a controller has decided it.
pub async fn report_events(shared: Arc<BrokerShared>, controllers: Arc<ControllerClient>) {
    loop {
        shared.events.has_news.notified().await;
        let events = std::mem::take(&mut *shared.events.waiting.lock()).into_events();
        let mut is_done = events.is_empty();
        let request = Request::ReportEvents(ReportEventsRequest { events });
        while !is_done {
            let answer = controllers.request(request.clone(), DEADLINE).await;
            is_done = answer.is_ok_and(|answer| answer.error_code != i32::from(ErrorCode::RequestTimedOut.code()));
            sleep(PAUSE).await;
        }
    }
}
