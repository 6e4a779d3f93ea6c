//! The controller's decisions about the [audit trail](crate::audit).

use access::{Acl, PatternType, Resource};
use prost::Message as _;
use types::{BrokerId, TimestampMs};

use super::records::Described;
use crate::audit::{AUDIT_TOPIC, OTHERS, Outbox, reports};
use crate::control::audit::{describe, principal};
use crate::control::requests::request_name;
use crate::control::{ControlContext, Decision};
use crate::image::MetadataImage;
use crate::levels::Level;
use crate::proto::control_request::Request;
use crate::proto::metadata_record::Record;
use crate::proto::{
    AuditKind, AuditRecord, AuditResource, AuditResponse, AuditSource, AuditState, AuditWrittenRequest, ControlRequest,
    EventKind, MetadataRecord, ReportAuditRequest,
};

/// More records than the topic of a restore point can have beyond the point's snapshot (AUDITING-2).
const RESTORE_SEQUENCE_GAP: u64 = 1_000_000;

/// The metadata records with which one request extends the trail.
struct Additions<'a> {
    outbox: &'a Outbox,
    state: AuditState,
    now: TimestampMs,
    records: Vec<MetadataRecord>,
    bytes: usize,
}

impl<'a> Additions<'a> {
    fn new(image: &'a MetadataImage, now: TimestampMs) -> Self {
        Self {
            outbox: image.audit(),
            state: image.audit().state(),
            now,
            records: Vec::new(),
            bytes: 0,
        }
    }

    /// Adds a record that has its time, or counts it if the outbox is full (AUDITING-4).
    fn add(&mut self, record: AuditRecord) {
        let bytes = self.bytes + record.encoded_len();
        if self.outbox.has_room(self.records.len() + 1, bytes) {
            self.append(record);
        } else {
            if self.state.dropped == 0 || record.start_ms < self.state.dropped_since_ms {
                self.state.dropped_since_ms = record.start_ms;
            }
            self.state.dropped += 1;
        }
    }

    fn append(&mut self, record: AuditRecord) {
        self.state.last += 1;
        let sequence = self.state.last;
        let record = AuditRecord { sequence, ..record };
        self.bytes += record.encoded_len();
        self.records.push(record.into());
    }

    fn add_gap(&mut self, start_ms: i64, text: impl Into<String>) {
        self.add(AuditRecord::gap(start_ms, text).at(self.now));
    }

    /// Notes that a node's process has ended (AUDITING-3).
    fn end(&mut self, source: Option<AuditSource>) {
        if let Some(source) = source.filter(|source| !source.is_closed) {
            let id = source.node_id;
            let text = format!("node {id} ended without a last report, so what it saw in this time may be missing");
            self.add_gap(source.complete_ms, text);
        }
    }

    fn finish(mut self) -> Vec<MetadataRecord> {
        // The replay of a record raises `last` by itself.
        let replayed = AuditState {
            last: self.state.last,
            ..self.outbox.state()
        };
        if self.state != replayed {
            self.records.push(self.state.into());
        }
        self.records
    }
}

/// A request that has changed the metadata from `before` to `after`.
pub(in crate::control) struct Changed<'a> {
    pub(in crate::control) request: &'a ControlRequest,
    pub(in crate::control) described: &'a [Described<'a>],
    pub(in crate::control) before: &'a MetadataImage,
    pub(in crate::control) after: &'a MetadataImage,
}

impl Changed<'_> {
    /// The records that follow those of the request (AUDITING-1). If they don't `fit`, a gap stands for the changes.
    pub(in crate::control) fn audit_records(
        &self,
        context: &ControlContext<'_>,
        fit: impl Fn(&[MetadataRecord]) -> bool,
    ) -> Vec<MetadataRecord> {
        let after = self.after;
        let is_on = after.level() >= Level::AUDIT
            && (context.defaults.keeps_audit || after.brokers().any(|broker| reports(broker)));
        if after.cluster_id().is_none() || !(is_on || after.audit().state().is_on) {
            return Vec::new();
        }
        let records = self.with(self.changes(), is_on, context.now);
        if fit(&records) {
            return records;
        }
        let count = self.described.len();
        let text = format!("made {count} changes in one request, too many to record one by one");
        let summary = self.signed(AuditRecord::new(AuditKind::Change, self.operation(), text));
        let (who, operation) = (principal(self.request).unwrap_or_default(), self.operation());
        let gap = AuditRecord::gap(0, format!("the details of a request {operation} of {who} are missing"));
        self.with(vec![summary, gap], is_on, context.now)
    }

    fn with(&self, changes: Vec<AuditRecord>, is_on: bool, now: TimestampMs) -> Vec<MetadataRecord> {
        let (before, after) = (self.before, self.after);
        let mut additions = Additions::new(after, now);
        match (additions.state.is_on, is_on) {
            (false, true) => {
                additions.add(AuditRecord::new(AuditKind::Change, "StartAudit", "began the audit trail").at(now));
            }
            (true, false) => additions.add_gap(0, "the audit trail was turned off"),
            _ => {}
        }
        additions.state.is_on = is_on;
        for change in changes {
            additions.add(change.at(now));
        }
        let topic_id = |image: &MetadataImage| image.topic(AUDIT_TOPIC).map(|topic| topic.id);
        if topic_id(before).is_some() && topic_id(before) != topic_id(after) {
            let who = principal(self.request).unwrap_or_default();
            // A full outbox takes it too, because a lost topic is purged just then.
            let text = format!("{who} removed {AUDIT_TOPIC} with all earlier records");
            additions.append(AuditRecord::gap(0, text).at(now));
        }
        for gone in before.brokers().filter(|broker| after.broker(broker.id).is_none()) {
            additions.end(before.audit().source(gone.id));
        }
        for broker in after.brokers() {
            let source = after.audit().source(broker.id);
            if source.is_none_or(|source| source.run != broker.epoch.0) {
                additions.end(source);
                let opened = AuditSource {
                    node_id: broker.id.0,
                    run: broker.epoch.0,
                    complete_ms: now.0,
                    ..AuditSource::default()
                };
                additions.records.push(opened.into());
                if is_on && !reports(broker) {
                    additions.add_gap(0, format!("broker {} runs without the audit trail", broker.id));
                }
            }
        }
        additions.finish()
    }

    /// A client's request has a record even if no event describes it.
    fn changes(&self) -> Vec<AuditRecord> {
        let (has_client, operation) = (self.request.origin.is_some(), self.operation());
        let is_change = |described: &&Described<'_>| match described.event.kind() {
            EventKind::Election | EventKind::Isr | EventKind::Repair => has_client,
            EventKind::Broker => has_client || matches!(self.request.request, Some(Request::BalancerStep(_))),
            _ => !matches!(self.request.request, Some(Request::MarkHistory(_))),
        };
        let described = self.described.iter().filter(is_change);
        let mut changes: Vec<AuditRecord> = described.map(|it| self.change(operation, it)).collect();
        if changes.is_empty() && has_client {
            let text = format!("changed the metadata with {operation}");
            changes.push(AuditRecord::new(AuditKind::Change, operation, text));
        }
        changes.into_iter().map(|change| self.signed(change)).collect()
    }

    /// Adds what an event omits, because more clients may read events.
    fn change(&self, operation: &str, Described { event, record }: &Described<'_>) -> AuditRecord {
        let mut change = AuditRecord::of_event(operation, event);
        let topics = event.partitions.iter().filter_map(|name| name.rsplit_once('-'));
        change
            .resources
            .extend(topics.map(|(topic, _)| Resource::topic(topic).into()));
        change.resources.dedup();
        let entry = match record {
            Some(Record::AccessControlEntry(entry)) => Some(entry),
            Some(Record::RemoveAccessControlEntry(removed)) => removed.acl.as_ref(),
            Some(token @ (Record::DelegationToken(_) | Record::RemoveDelegationToken(_))) => {
                if let Some((action, subject)) = describe(token, self.before) {
                    change.text = format!("{action}: {subject}");
                }
                None
            }
            _ => None,
        };
        if let Some(acl) = entry.and_then(|entry| Acl::try_from(entry).ok()) {
            let (resource_type, name) = (acl.resource_type, acl.resource_name.as_str());
            let mut resource = AuditResource::from(Resource { resource_type, name });
            if acl.pattern_type != PatternType::Literal {
                resource.name.push_str(OTHERS);
            }
            change.resources.push(resource);
        }
        change
    }

    fn signed(&self, record: AuditRecord) -> AuditRecord {
        match &self.request.origin {
            Some(origin) => record.by(origin),
            None => AuditRecord {
                principal: principal(self.request).unwrap_or_default(),
                ..record
            },
        }
    }

    fn operation(&self) -> &'static str {
        self.request.request.as_ref().map_or("", request_name)
    }
}

/// Stores a node's records, unless an earlier attempt has stored them.
pub(in crate::control) fn report_audit(
    image: &MetadataImage,
    request: &ReportAuditRequest,
    now: TimestampMs,
) -> Decision<AuditResponse> {
    let reported = request.source.unwrap_or_default();
    let (id, mut additions) = (BrokerId(reported.node_id), Additions::new(image, now));
    let known = image.audit().source(id);
    let is_repeated = known.is_some_and(|known| known.run == reported.run && known.report >= reported.report);
    if is_repeated || !additions.state.is_on {
        return Decision::unchanged(AuditResponse {});
    }
    for record in &request.records {
        let node_id = Some(id.0);
        let stored = record.clone().at(TimestampMs(record.time_ms));
        additions.add(AuditRecord { node_id, ..stored });
    }
    // The late report of a broker's earlier process says nothing about the present one.
    if image.broker(id).is_none_or(|broker| broker.epoch.0 == reported.run) {
        additions.end(known.filter(|known| known.run != reported.run));
        additions.records.push(reported.into());
    }
    Decision {
        records: additions.finish(),
        response: AuditResponse {},
    }
}

/// Removes the records that the topic has. That makes room for the gap of those that were dropped.
pub(in crate::control) fn audit_written(
    image: &MetadataImage,
    request: &AuditWrittenRequest,
    now: TimestampMs,
) -> Decision<AuditResponse> {
    let mut additions = Additions::new(image, now);
    let state = &mut additions.state;
    if request.written > state.written && request.written <= state.last {
        state.written = request.written;
        let (dropped, since_ms) = (state.dropped, state.dropped_since_ms);
        (state.dropped, state.dropped_since_ms) = (0, 0);
        if dropped > 0 {
            let text = format!("{dropped} records are missing, because {AUDIT_TOPIC} didn't take them in time");
            additions.append(AuditRecord::gap(since_ms, text).at(now));
        }
    }
    Decision {
        records: additions.finish(),
        response: AuditResponse {},
    }
}

/// Continues the trail of a restore point. The result doesn't depend on the restored image, so it can be repeated.
pub(in crate::control) fn restored_trail(lost: &MetadataImage, point: &str, now: TimestampMs) -> Vec<MetadataRecord> {
    let mut additions = Additions::new(lost, now);
    if additions.state == AuditState::default() {
        return Vec::new();
    }
    additions.records.push(additions.state.into());
    let waiting = lost.audit().after(0).cloned();
    additions.records.extend(waiting.map(MetadataRecord::from));
    additions.state.last += RESTORE_SEQUENCE_GAP;
    let status = lost.audit_status();
    let silent = status.silent.iter().map(|source| source.complete_ms);
    let start_ms = silent.chain(status.complete_ms).min().unwrap_or(0);
    let text = format!("the cluster was restored from {point}, and what the lost cluster saw later is missing");
    additions.append(AuditRecord::gap(start_ms, text).at(now));
    additions.records
}
