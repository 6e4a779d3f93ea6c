//! Logs and reports the changes that a client makes without the controller: deleted records, groups and offsets,
//! and log levels.

use client::SOFTWARE_NAME;
use metadata::proto::{ClusterEvent, EventKind};

use crate::clients::ClientConnection;
use crate::context::NodeContext;

/// The start of the default `client.id` of Java's Admin client, which Kafka's tools use.
const ADMIN_CLIENT_ID: &str = "adminclient-";
/// The most offsets that one event lists.
const OFFSETS_MAX: usize = 6;

/// The changes of one client.
#[derive(Debug, Clone, Copy)]
pub(super) struct ClientChanges<'a> {
    node: &'a NodeContext,
    client: &'a ClientConnection,
}

impl<'a> ClientChanges<'a> {
    pub(super) fn new(node: &'a NodeContext, client: &'a ClientConnection) -> Self {
        Self { node, client }
    }

    /// Whether the client is an operator's tool. Nothing else tells a reset from the commit of a consumer that has
    /// assigned its partitions itself.
    pub(super) fn is_tool(self, client_id: Option<&str>) -> bool {
        self.client.software.get().is_some_and(|it| it.name == SOFTWARE_NAME)
            || client_id.is_some_and(|id| id.starts_with(ADMIN_CLIENT_ID))
    }

    /// `starts` has each partition with its new log start offset.
    pub(super) fn deleted_records(self, topic: &str, starts: &[(i32, i64)], client_id: Option<&str>) {
        // Kafka Streams purges these topics twice a minute.
        let is_routine = topic.ends_with("-repartition") && !self.is_tool(client_id);
        if !starts.is_empty() && !is_routine {
            let subject = format!("topic {topic} before {}", offsets(starts));
            let event = ClusterEvent::new(EventKind::Records, format!("deleted the records of {subject}"));
            self.note("deleted records", &subject, event.of_topic(topic));
        }
    }

    pub(super) fn deleted_group(self, group: &str) {
        let event = ClusterEvent::new(EventKind::Group, format!("deleted group {group}"));
        self.note("deleted a group", group, event.of_group(group));
    }

    pub(super) fn deleted_offsets(self, group: &str, topic: &str) {
        let subject = format!("group {group} in topic {topic}");
        let event = ClusterEvent::new(EventKind::Group, format!("deleted offsets of {subject}"));
        self.note("deleted offsets", &subject, event.of_group(group).of_topic(topic));
    }

    /// `targets` has each partition with its new offset.
    pub(super) fn reset_offsets(self, group: &str, topic: &str, targets: &[(i32, i64)]) {
        if !targets.is_empty() {
            let subject = format!("group {group} in topic {topic} to {}", offsets(targets));
            let event = ClusterEvent::new(EventKind::Reset, format!("reset {subject}"));
            self.note("reset offsets", &subject, event.of_group(group).of_topic(topic));
        }
    }

    pub(super) fn changed_log_level(self, logger: &str, old: &str, new: &str) {
        let subject = format!("{logger} on node {} from {old} to {new}", self.node.shared.local);
        let event = ClusterEvent::new(EventKind::Config, format!("changed the log level of {subject}"));
        self.note("changed a log level", &subject, event);
    }

    /// Logs the fields as strings, so that control characters from clients are escaped.
    fn note(self, action: &str, subject: &str, event: ClusterEvent) {
        let origin = self.client.origin();
        let (principal, host) = (format!("User:{}", origin.user), origin.host);
        tracing::info!(
            subject,
            principal = principal.as_str(),
            host = host.as_str(),
            "{action}"
        );
        self.node.shared.report_event(ClusterEvent {
            principal,
            host,
            ..event
        });
    }
}

fn offsets(all: &[(i32, i64)]) -> String {
    let first = all.iter().take(OFFSETS_MAX);
    let named: Vec<String> = first
        .map(|(partition, offset)| format!("{offset} in partition {partition}"))
        .collect();
    match all.len() - named.len() {
        0 => format!("offset {}", named.join(", ")),
        more => format!("offset {}, and {more} more", named.join(", ")),
    }
}
