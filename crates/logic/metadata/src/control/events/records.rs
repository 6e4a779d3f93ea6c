//! Builds the records of the events that belong to one request.

use types::TimestampMs;

use super::changes::{change_event, mirror_events, topic_events};
use super::nodes::{node_events, partitions_event};
use crate::control::audit::{balance_call, is_housekeeping, principal};
use crate::control::{ChangeReport, Decision};
use crate::events::EventBatch;
use crate::image::MetadataImage;
use crate::proto::control_request::Request;
use crate::proto::metadata_record::Record;
use crate::proto::{
    ClusterEvent, ControlRequest, EventKind, MetadataRecord, ReportEventsRequest, ReportEventsResponse,
};

/// An event, with the record that it describes if that is a whole change by itself.
pub(in crate::control) struct Described<'a> {
    pub(super) event: ClusterEvent,
    pub(super) record: Option<&'a Record>,
}

/// All events of a request's `records`. A request that changes nothing has none.
pub(in crate::control) fn describe_request<'a>(
    request: &ControlRequest,
    records: &'a [MetadataRecord],
    reports: &[ChangeReport],
    (before, after): (&MetadataImage, &MetadataImage),
) -> Vec<Described<'a>> {
    let is_kept = !records.is_empty();
    let Some(kind) = request.request.as_ref().filter(|_| is_kept) else {
        return Vec::new();
    };
    let mut events = node_events(kind, before, after);
    events.extend(balance_call(request).map(|(text, _)| ClusterEvent::new(EventKind::Cluster, text)));
    if !matches!(kind, Request::Restore(_)) {
        events.extend(topic_events(kind, records, before, after));
    }
    if request.origin.is_some() {
        events.extend(mirror_events(records, before, after));
    }
    let of_request = |event| Described { event, record: None };
    let mut described: Vec<Described<'a>> = events.into_iter().map(of_request).collect();
    if !is_housekeeping(request) {
        described.extend(records.iter().filter_map(|record| {
            let record = record.record.as_ref();
            let event = change_event(record?, before)?;
            Some(Described { event, record })
        }));
    }
    described.extend(reports.iter().map(partitions_event).map(of_request));
    described
}

/// The records for the first events of each kind. They follow those that lead to `after`.
pub(in crate::control) fn event_records(
    request: &ControlRequest,
    described: Vec<Described<'_>>,
    after: &MetadataImage,
    now: TimestampMs,
) -> Vec<MetadataRecord> {
    let mut batch = EventBatch::default();
    for Described { event, .. } in described {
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
