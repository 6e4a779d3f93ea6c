//! Builds the records of the events that belong to one request.

use types::TimestampMs;

use super::changes::{change_event, topic_events};
use super::nodes::{node_events, partitions_event};
use crate::control::audit::{balance_call, is_housekeeping, principal};
use crate::control::{ChangeReport, Decision};
use crate::events::EventBatch;
use crate::image::MetadataImage;
use crate::proto::control_request::Request;
use crate::proto::{
    ClusterEvent, ControlRequest, EventKind, MetadataRecord, ReportEventsRequest, ReportEventsResponse,
};

/// The events that follow a request's `records`. A request that changes nothing has none.
pub(in crate::control) fn event_records(
    request: &ControlRequest,
    records: &[MetadataRecord],
    reports: &[ChangeReport],
    (before, after): (&MetadataImage, &MetadataImage),
    now: TimestampMs,
) -> Vec<MetadataRecord> {
    let is_kept = !records.is_empty();
    let Some(kind) = request.request.as_ref().filter(|_| is_kept) else {
        return Vec::new();
    };
    let mut events = node_events(kind, before, after);
    events.extend(balance_call(request).map(|(text, _)| ClusterEvent::new(EventKind::Cluster, text)));
    if !matches!(kind, Request::Restore(_)) {
        events.extend(topic_events(kind, records, before, after));
    }
    if !is_housekeeping(request) {
        events.extend(
            records
                .iter()
                .filter_map(|record| change_event(record.record.as_ref()?, before)),
        );
    }
    events.extend(reports.iter().map(partitions_event));
    let mut batch = EventBatch::default();
    for event in events {
        batch.push(event);
    }
    let signed = batch.into_events().into_iter().map(|mut event| {
        event.principal = principal(request).unwrap_or_default();
        event.host = request
            .origin
            .as_ref()
            .map(|origin| origin.host.clone())
            .unwrap_or_default();
        event.at(now)
    });
    numbered(after, signed)
}

/// Stores a broker's events, except those that an earlier attempt has stored.
pub(in crate::control) fn report_events(
    image: &MetadataImage,
    request: &ReportEventsRequest,
) -> Decision<ReportEventsResponse> {
    let bounded = request
        .events
        .iter()
        .map(|event| event.clone().at(TimestampMs(event.time_ms)));
    let news = bounded.filter(|event| {
        !image.events().has(event.kind(), |known| {
            known.time_ms == event.time_ms && known.text == event.text && known.partitions == event.partitions
        })
    });
    Decision {
        records: numbered(image, news),
        response: ReportEventsResponse {},
    }
}

fn numbered(image: &MetadataImage, events: impl Iterator<Item = ClusterEvent>) -> Vec<MetadataRecord> {
    let placed = events.zip(image.offset().0..);
    placed
        .map(|(event, offset)| MetadataRecord::from(ClusterEvent { offset, ..event }))
        .collect()
}
