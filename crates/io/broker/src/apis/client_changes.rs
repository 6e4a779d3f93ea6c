//! Tells the log, the events and the audit trail of the changes that a client makes without a metadata record.
//!
//! A change may take effect although its request times out, or is dropped with its connection. So a handler begins an
//! [`Attempt`] first. Unless it ends with a clear answer, the audit trail gets a record with an unknown outcome.

use client::SOFTWARE_NAME;
use metadata::proto::{AuditRecord, ClusterEvent, EventKind};
use types::ErrorCode;

use super::table::api_name;
use crate::clients::ClientConnection;
use crate::context::NodeContext;

/// The start of the default `client.id` of Java's Admin client, which Kafka's tools use.
const ADMIN_CLIENT_ID: &str = "adminclient-";
/// The most offsets that one event lists.
const OFFSETS_MAX: usize = 6;
/// The errors after which a change may still take effect.
const UNDECIDED: [ErrorCode; 7] = [
    ErrorCode::RequestTimedOut,
    ErrorCode::CoordinatorNotAvailable,
    ErrorCode::NotCoordinator,
    ErrorCode::NotLeaderOrFollower,
    ErrorCode::NotEnoughReplicasAfterAppend,
    ErrorCode::KafkaStorageError,
    ErrorCode::UnknownServerError,
];

/// The changes of one request.
#[derive(Debug, Clone, Copy)]
pub(super) struct ClientChanges<'a> {
    node: &'a NodeContext,
    client: &'a ClientConnection,
    api_key: i16,
}

/// One change. It borrows its names, because a request may have very many. Offsets come with their partitions.
#[derive(Debug)]
pub(super) enum Change<'a> {
    Records {
        topic: &'a str,
        starts: Vec<(i32, i64)>,
    },
    Group(&'a str),
    Offsets {
        group: &'a str,
        topic: &'a str,
    },
    Reset {
        group: &'a str,
        topic: &'a str,
        targets: Vec<(i32, i64)>,
    },
    /// The logger, its node, and both levels.
    LogLevel(String),
    /// A rare change, which its handler describes.
    Other(Box<ClusterEvent>),
}

/// A change whose outcome is open.
#[derive(Debug)]
#[must_use]
pub(super) struct Attempt<'a> {
    changes: ClientChanges<'a>,
    change: Option<Change<'a>>,
}

impl<'a> ClientChanges<'a> {
    pub(super) fn new(node: &'a NodeContext, client: &'a ClientConnection, api_key: i16) -> Self {
        Self { node, client, api_key }
    }

    /// Whether the client is an operator's tool. Nothing else tells a reset from the commit of a consumer that has
    /// assigned its partitions itself.
    pub(super) fn is_tool(self, client_id: Option<&str>) -> bool {
        self.client.software.get().is_some_and(|it| it.name == SOFTWARE_NAME)
            || client_id.is_some_and(|id| id.starts_with(ADMIN_CLIENT_ID))
    }

    /// Call it before the change can take effect.
    pub(super) fn begin(self, change: impl Into<Change<'a>>) -> Attempt<'a> {
        Attempt {
            changes: self,
            change: Some(change.into()),
        }
    }

    /// Notes a change that has taken effect. The fields are logged as strings, so that control characters are escaped.
    pub(super) fn made(self, change: impl Into<Change<'a>>) {
        let Described { action, subject, event } = self.describe(change.into());
        let (principal, host) = (event.principal.as_str(), event.host.as_str());
        tracing::info!(subject, principal, host, "{action}");
        self.node.security.audit.change(self.record(&event));
        self.node.shared.report_event(event);
    }

    /// Counts a change that is too frequent for a record of its own, or for an event.
    pub(super) fn routine(self, event: impl FnOnce() -> ClusterEvent) {
        self.node.security.audit.count(|| self.record(&event()));
    }

    /// Waits until the audit trail has the changes. Call it before the response (AUDITING-1).
    pub(super) async fn recorded(self) {
        self.node.security.audit.recorded().await;
    }

    fn record(self, event: &ClusterEvent) -> AuditRecord {
        AuditRecord::of_event(api_name(self.api_key), event).by(&self.client.origin())
    }

    fn describe(self, change: Change<'_>) -> Described {
        let (action, subject, mut event) = match change {
            Change::Records { topic, starts } => {
                let subject = format!("topic {topic} before {}", offsets(&starts));
                let event = ClusterEvent::new(EventKind::Records, format!("deleted the records of {subject}"));
                ("deleted records", subject, event.of_topic(topic))
            }
            Change::Group(group) => {
                let event = ClusterEvent::new(EventKind::Group, format!("deleted group {group}"));
                ("deleted a group", group.to_owned(), event.of_group(group))
            }
            Change::Offsets { group, topic } => {
                let subject = format!("group {group} in topic {topic}");
                let event = ClusterEvent::new(EventKind::Group, format!("deleted offsets of {subject}"));
                ("deleted offsets", subject, event.of_group(group).of_topic(topic))
            }
            Change::Reset { group, topic, targets } => {
                let subject = format!("group {group} in topic {topic} to {}", offsets(&targets));
                let event = ClusterEvent::new(EventKind::Reset, format!("reset {subject}"));
                ("reset offsets", subject, event.of_group(group).of_topic(topic))
            }
            Change::LogLevel(subject) => {
                let event = ClusterEvent::new(EventKind::Config, format!("changed the log level of {subject}"));
                ("changed a log level", subject, event)
            }
            Change::Other(event) => ("a client made a change", event.text.clone(), *event),
        };
        let origin = self.client.origin();
        (event.principal, event.host) = (format!("User:{}", origin.user), origin.host);
        Described { action, subject, event }
    }
}

/// A change as the log and the events have it.
struct Described {
    action: &'static str,
    subject: String,
    event: ClusterEvent,
}

impl From<ClusterEvent> for Change<'_> {
    fn from(event: ClusterEvent) -> Self {
        Self::Other(Box::new(event))
    }
}

impl Attempt<'_> {
    /// Takes the results of the change's parts. Those of a reset are in the order of its targets.
    pub(super) fn end(mut self, results: impl IntoIterator<Item = ErrorCode>) {
        let results = Vec::from_iter(results);
        if results.contains(&ErrorCode::None)
            && let Some(mut change) = self.change.take()
        {
            if let Change::Reset { targets, .. } = &mut change {
                let mut results = results.iter();
                targets.retain(|_| results.next() == Some(&ErrorCode::None));
            }
            self.changes.made(change);
        } else if !results.iter().any(|error| UNDECIDED.contains(error)) {
            self.change = None;
        }
    }
}

impl Drop for Attempt<'_> {
    fn drop(&mut self) {
        let (changes, audit) = (self.changes, &self.changes.node.security.audit);
        if let Some(change) = self.change.take().filter(|_| audit.is_on()) {
            audit.change(changes.record(&changes.describe(change).event).uncertain());
        }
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
