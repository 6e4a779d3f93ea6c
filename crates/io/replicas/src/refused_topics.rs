//! Remembers why the controller has refused an internal topic that a client needs, for `klamm cluster describe`.

use std::collections::BTreeMap;

use metadata::proto::{Finding, FindingKind};
use parking_lot::Mutex;

use crate::broker_shared::BrokerShared;
use crate::internal_topics::is_internal;

/// The last reason for each topic, with the number of registered brokers at that time.
#[derive(Debug, Default)]
pub(crate) struct RefusedTopics(Mutex<BTreeMap<String, (usize, String)>>);

impl BrokerShared {
    /// Notes a refusal. It is ignored for other than internal topics, and while the cluster starts.
    pub fn note_refused_topic(&self, topic: &str, reason: &str) {
        let image = self.image.load();
        if is_internal(topic) && image.brokers().any(|broker| broker.is_active()) {
            let refusal = (image.brokers().count(), reason.to_owned());
            self.refused_topics.0.lock().insert(topic.to_owned(), refusal);
        }
    }

    /// The refusals that still hold: the topic is missing, and no broker has been added.
    #[must_use]
    pub fn refused_topic_findings(&self) -> Vec<Finding> {
        let image = self.image.load();
        let mut refused = self.refused_topics.0.lock();
        refused.retain(|topic, (brokers, _)| image.topic(topic).is_none() && image.brokers().count() <= *brokers);
        let findings = refused.iter().map(|(topic, (_, reason))| Finding {
            kind: FindingKind::InternalTopicMissing.into(),
            topic: topic.clone(),
            reason: reason.clone(),
            ..Finding::default()
        });
        findings.collect()
    }
}
