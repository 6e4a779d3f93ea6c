//! The part of the trail that is in the metadata image.

use std::sync::Arc;

use imbl::OrdMap;
use prost::Message as _;
use types::BrokerId;

use super::reports;
use crate::image::MetadataImage;
use crate::proto::{AuditRecord, AuditReply, AuditSource, AuditState, MetadataRecord};

/// The most records that wait for the topic. The largest CreateTopics request has a quarter of them.
pub const OUTBOX_RECORDS_MAX: usize = 40_000;
const OUTBOX_BYTES_MAX: usize = 8 << 20;

/// The records that the topic may not have yet, and what each node has reported.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Outbox {
    state: AuditState,
    waiting: OrdMap<u64, Arc<AuditRecord>>,
    /// The encoded size of `waiting`.
    bytes: usize,
    sources: OrdMap<i32, AuditSource>,
}

impl Outbox {
    /// Whether the trail is on, and how far the topic has come.
    #[must_use]
    pub fn state(&self) -> AuditState {
        self.state
    }

    /// The number of waiting records.
    #[must_use]
    pub fn waiting_count(&self) -> usize {
        self.waiting.len()
    }

    /// The waiting records with a higher sequence, in their order.
    pub fn after(&self, sequence: u64) -> impl Iterator<Item = &AuditRecord> {
        let later = self.waiting.range(sequence.saturating_add(1)..);
        later.map(|(_, record)| &**record)
    }

    /// Whether nodes may report their sums. Otherwise they go on summing, and the other half stays free for changes.
    #[must_use]
    pub fn takes_sums(&self) -> bool {
        self.has_room(OUTBOX_RECORDS_MAX / 2, OUTBOX_BYTES_MAX / 2)
    }

    pub(crate) fn has_room(&self, records: usize, bytes: usize) -> bool {
        self.waiting.len() + records <= OUTBOX_RECORDS_MAX && self.bytes + bytes <= OUTBOX_BYTES_MAX
    }

    pub(crate) fn source(&self, id: BrokerId) -> Option<AuditSource> {
        self.sources.get(&id.0).copied()
    }

    /// A restore may replay a record twice.
    pub(crate) fn add(&mut self, record: &AuditRecord) {
        self.state.last = self.state.last.max(record.sequence);
        if self.waiting.insert(record.sequence, Arc::new(record.clone())).is_none() {
            self.bytes += record.encoded_len();
        }
    }

    pub(crate) fn set_state(&mut self, state: AuditState) {
        self.state = state;
        while let Some(first) = self.waiting.get_min().map(|(first, _)| *first)
            && first <= state.written
        {
            let removed = self.waiting.remove(&first).map_or(0, |it| it.encoded_len());
            self.bytes = self.bytes.saturating_sub(removed);
        }
    }

    pub(crate) fn set_source(&mut self, source: AuditSource) {
        self.sources.insert(source.node_id, source);
    }

    pub(crate) fn forget_source(&mut self, id: BrokerId) {
        self.sources.remove(&id.0);
    }

    pub(crate) fn to_records(&self) -> impl Iterator<Item = MetadataRecord> + '_ {
        let state = (self.state != AuditState::default()).then(|| MetadataRecord::from(self.state));
        let waiting = self.waiting.values().map(|record| AuditRecord::clone(record).into());
        let sources = self.sources.values().map(|source| MetadataRecord::from(*source));
        state.into_iter().chain(waiting).chain(sources)
    }
}

impl MetadataImage {
    /// What a reader of the topic doesn't find there.
    #[must_use]
    pub fn audit_status(&self) -> AuditReply {
        let outbox = self.audit();
        let mut reply = AuditReply {
            state: Some(outbox.state),
            waiting: outbox.waiting.len() as u64,
            ..AuditReply::default()
        };
        for broker in self.brokers() {
            match outbox.source(broker.id).filter(|source| !source.is_closed) {
                Some(source) if broker.fenced || !reports(broker) => reply.silent.push(source),
                Some(source) => {
                    let earliest = reply.complete_ms.get_or_insert(source.complete_ms);
                    *earliest = source.complete_ms.min(*earliest);
                }
                None => {}
            }
        }
        reply
    }
}
