//! Counts, logs and remembers the records that have failed the schema check. librdkafka doesn't show the broker's
//! reason, and a topic that only warns sends none.

use std::collections::{BTreeMap, VecDeque};

use logging::RepeatedWarnings;
use metadata::MetadataImage;
use metadata::proto::RecentMisfit;
use parking_lot::Mutex;
use schema_check::{Inspection, Reason};
use types::{TopicId, TopicName};

use super::gate::SchemaGate;
use crate::apis::records::produce_outcome::Target;

/// A topic remembers this many pairs of client and reason.
const RECENT_MAX: usize = 16;
/// A client's id and its user's name are cut after this many characters.
const NAME_MAX: usize = 200;

/// The records of a topic that have failed the schema check for one reason.
#[derive(Debug)]
pub struct MisfitCount {
    /// The topic.
    pub topic: TopicName,
    /// The reason's label.
    pub reason: &'static str,
    /// `refuse` or `warn`.
    pub action: &'static str,
    /// The number of records since the broker's start.
    pub records: u64,
}

#[derive(Debug, Default)]
struct OfTopic {
    counts: BTreeMap<(Reason, &'static str), u64>,
    /// Newest first.
    recent: VecDeque<(Reason, RecentMisfit)>,
}

/// The failures on this broker.
#[derive(Debug, Default)]
pub(crate) struct Misfits {
    topics: Mutex<BTreeMap<TopicId, OfTopic>>,
    warnings: RepeatedWarnings<60>,
}

impl Misfits {
    pub(super) fn report(&self, gate: &SchemaGate<'_>, target: &Target, inspection: &Inspection, is_refused: bool) {
        let Some(first) = inspection.faults.first() else { return };
        let (topic, action) = (&target.name.topic, if is_refused { "refuse" } else { "warn" });
        let mut misfit = RecentMisfit {
            reason: first.text.clone(),
            client_id: gate.client_id.chars().take(NAME_MAX).collect(),
            principal: format!("User:{:.NAME_MAX$}", gate.client.principal.name),
            host: gate.client.address.to_string(),
            records: inspection.counts.get(&first.reason).copied().unwrap_or(0),
            last_ms: gate.broker.shared.clock.now().0,
            is_refused,
        };
        if self.warnings.is_due(
            &format!("{topic} {} {:?}", first.reason.name(), sender(&misfit)),
            gate.arrived,
        ) {
            tracing::warn!(
                %topic,
                action,
                client_id = misfit.client_id.as_str(),
                principal = misfit.principal.as_str(),
                host = %misfit.host,
                reason = misfit.reason.as_str(),
                "records fail the schema check"
            );
        }
        let (mut topics, id) = (self.topics.lock(), target.partition.id().topic_id);
        if !topics.contains_key(&id) {
            let image = gate.broker.shared.image.load();
            topics.retain(|id, _| image.topic_by_id(*id).is_some());
        }
        let OfTopic { counts, recent } = topics.entry(id).or_default();
        for (reason, records) in &inspection.counts {
            *counts.entry((*reason, action)).or_default() += records;
        }
        let same = recent
            .iter()
            .position(|(reason, other)| *reason == first.reason && sender(other) == sender(&misfit));
        misfit.records += same
            .and_then(|at| recent.remove(at))
            .map_or(0, |(_, earlier)| earlier.records);
        recent.push_front((first.reason, misfit));
        recent.truncate(RECENT_MAX);
    }

    /// A topic's latest failures, newest first.
    pub(crate) fn recent(&self, id: TopicId) -> Vec<RecentMisfit> {
        let topics = self.topics.lock();
        let recent = topics.get(&id).into_iter().flat_map(|topic| &topic.recent);
        recent.map(|(_, misfit)| misfit.clone()).collect()
    }

    /// The counts of the topics that still exist.
    pub(crate) fn counts(&self, image: &MetadataImage) -> Vec<MisfitCount> {
        let mut all = Vec::new();
        for (id, of_topic) in &*self.topics.lock() {
            let Some(topic) = image.topic_by_id(*id) else { continue };
            all.extend(of_topic.counts.iter().map(|(&(reason, action), &records)| MisfitCount {
                topic: topic.name.clone(),
                reason: reason.name(),
                action,
                records,
            }));
        }
        all
    }
}

fn sender(misfit: &RecentMisfit) -> (&str, &str, &str, bool) {
    (&misfit.client_id, &misfit.principal, &misfit.host, misfit.is_refused)
}
