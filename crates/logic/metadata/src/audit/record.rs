//! Builds one record, and bounds its size.

use access::{Action, Resource, ResourceType};
use types::TimestampMs;

use crate::events::{NAME_BYTES_MAX, TEXT_BYTES_MAX, shorten};
use crate::proto::{AuditKind, AuditRecord, AuditResource, ClusterEvent, Origin};

/// The principal or the name in a sum of what was too much to list.
pub const OTHERS: &str = "*";
/// A longer client id loses its middle.
pub const CLIENT_ID_BYTES_MAX: usize = 128;
const RESOURCES_MAX: usize = 3;

impl Eq for AuditRecord {}

impl AuditRecord {
    /// Something that has happened once.
    #[must_use]
    pub fn new(kind: AuditKind, operation: &str, text: impl Into<String>) -> Self {
        Self {
            kind: kind.into(),
            operation: operation.to_owned(),
            text: text.into(),
            count: 1,
            ..Self::default()
        }
    }

    /// The record of the change that an event describes.
    #[must_use]
    pub fn of_event(operation: &str, event: &ClusterEvent) -> Self {
        let topics = event.topic.as_deref().map(Resource::topic);
        let groups = event.group.as_deref().map(Resource::group);
        Self {
            principal: event.principal.clone(),
            host: event.host.clone(),
            resources: topics.into_iter().chain(groups).map(AuditResource::from).collect(),
            ..Self::new(AuditKind::Change, operation, &event.text)
        }
    }

    /// The record of a permission that `request` has lacked.
    #[must_use]
    pub fn of_denial(request: &str, Action { operation, resource }: Action<'_>) -> Self {
        let resource = AuditResource::from(resource);
        let text = format!("was denied {} on {} {}", operation.name(), resource.kind, resource.name);
        Self::new(AuditKind::Denial, request, text).on(resource)
    }

    /// Records may be missing from `start_ms` on.
    #[must_use]
    pub fn gap(start_ms: i64, text: impl Into<String>) -> Self {
        Self {
            start_ms,
            ..Self::new(AuditKind::Gap, "", text)
        }
    }

    /// Adds a resource.
    #[must_use]
    pub fn on(mut self, resource: impl Into<AuditResource>) -> Self {
        self.resources.push(resource.into());
        self
    }

    /// Marks a change that was begun, and whose outcome is unknown.
    #[must_use]
    pub fn uncertain(self) -> Self {
        Self {
            text: format!("{} (outcome unknown)", self.text),
            is_uncertain: true,
            ..self
        }
    }

    /// Names the client.
    #[must_use]
    pub fn by(self, origin: &Origin) -> Self {
        Self {
            principal: format!("User:{}", origin.user),
            host: origin.host.clone(),
            client_id: origin.client_id.clone(),
            ..self
        }
    }

    /// The record as it is stored: with its time, and at most 3 KiB.
    #[must_use]
    pub fn at(mut self, time: TimestampMs) -> Self {
        self.time_ms = time.0;
        if self.start_ms == 0 || self.start_ms > time.0 {
            self.start_ms = time.0;
        }
        self.resources.truncate(RESOURCES_MAX);
        shorten(&mut self.text, TEXT_BYTES_MAX);
        shorten(&mut self.client_id, CLIENT_ID_BYTES_MAX);
        let names = self.resources.iter_mut().map(|resource| &mut resource.name);
        for name in names.chain([&mut self.principal, &mut self.host, &mut self.operation]) {
            shorten(name, NAME_BYTES_MAX);
        }
        self
    }
}

impl AuditResource {
    /// A resource of a kind that ACLs don't know, or a prefix.
    #[must_use]
    pub fn new(kind: &str, name: impl Into<String>) -> Self {
        Self {
            kind: kind.to_owned(),
            name: name.into(),
        }
    }
}

impl From<Resource<'_>> for AuditResource {
    fn from(resource: Resource<'_>) -> Self {
        let kind = match resource.resource_type {
            ResourceType::Topic => "topic",
            ResourceType::Group => "group",
            ResourceType::Cluster => "cluster",
            ResourceType::TransactionalId => "transactional-id",
            ResourceType::DelegationToken => "delegation-token",
            ResourceType::User => "user",
        };
        Self::new(kind, resource.name)
    }
}
