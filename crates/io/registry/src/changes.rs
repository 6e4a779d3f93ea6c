//! Tells the log, the events and the audit trail who has changed the registry.
//!
//! The leader does it, because only it knows whether a request had records. A repeated request has none.

use access::Resource;
use metadata::levels::Level;
use metadata::proto::{AuditRecord, AuditResource, ClusterEvent, EventKind};
use rpc::proto::RegistryAuthor;
use subjects::SchemaChange;

use crate::Registry;

/// A write to `_schemas` that has begun. If its request is dropped, it may still be committed, and is recorded so.
pub(crate) struct Attempt<'a> {
    pub(crate) registry: &'a Registry,
    pub(crate) change: Option<SchemaChange>,
    pub(crate) author: RegistryAuthor,
}

impl Attempt<'_> {
    /// Nothing was appended.
    pub(crate) fn refused(mut self) {
        self.change = None;
    }

    /// Returns when the audit trail has the change (AUDITING-1).
    pub(crate) async fn committed(mut self) {
        let Some(change) = self.change.take() else { return };
        let (principal, host) = (self.author.principal.as_str(), self.author.host.as_str());
        tracing::info!(
            change = change.text.as_str(),
            principal,
            host,
            "changed the schema registry"
        );
        let shared = self.registry.replicas.shared();
        if shared.image.load().level() >= Level::AUDIT {
            shared.report_event(self.event(&change));
        }
        self.registry.audit.change(self.record(&change));
        self.registry.audit.recorded().await;
    }

    fn event(&self, change: &SchemaChange) -> ClusterEvent {
        ClusterEvent {
            topic: change.topic.clone(),
            principal: self.author.principal.clone(),
            host: self.author.host.clone(),
            ..ClusterEvent::new(EventKind::Schema, &change.text)
        }
    }

    fn record(&self, change: &SchemaChange) -> AuditRecord {
        let subject = change.subject.as_ref().map(|name| AuditResource::new("subject", name));
        let record = AuditRecord::of_event(change.operation, &self.event(change));
        AuditRecord {
            client_id: self.author.user_agent.clone(),
            ..record.on(subject.unwrap_or_else(|| Resource::CLUSTER.into()))
        }
    }
}

impl Drop for Attempt<'_> {
    fn drop(&mut self) {
        if let Some(change) = self.change.take() {
            self.registry.audit.change(self.record(&change).uncertain());
        }
    }
}
