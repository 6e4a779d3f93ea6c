//! Reads the cluster's recent events, and says what the list lacks.

use std::collections::BTreeMap;

use anyhow::Result;
use metadata::proto::{ClusterEvent, EventKind, EventsCall, EventsReply};
use serde::Serialize;
use wire::OwnCall as _;
use wire::messages::DescribeClusterResponse;

use crate::error_advice::accepted;

/// Each kind with its name in options and in JSON.
pub const KINDS: [(&str, EventKind); 13] = [
    ("cluster", EventKind::Cluster),
    ("broker", EventKind::Broker),
    ("election", EventKind::Election),
    ("isr", EventKind::Isr),
    ("repair", EventKind::Repair),
    ("topic", EventKind::Topic),
    ("deletion", EventKind::Deletion),
    ("records", EventKind::Records),
    ("group", EventKind::Group),
    ("reset", EventKind::Reset),
    ("config", EventKind::Config),
    ("access", EventKind::Access),
    ("schema", EventKind::Schema),
];

/// Why [`events_in`] finds no list.
pub const NO_LIST: &str = "only Klamm keeps events";

/// What never becomes an event.
pub const NOT_LISTED: &str = "Never listed: retention, rebalances, logins, and offsets that applications set.";

/// The events that a broker shows to one client.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct RecentEvents {
    /// Oldest first.
    pub events: Vec<RecentEvent>,
    /// The cluster knows nothing about the time before.
    pub kept_since_ms: i64,
    /// The kinds that are complete only after a later time, because of their limit.
    pub complete_after_ms: BTreeMap<&'static str, i64>,
    /// The number of older events that the call's limit has left out.
    pub omitted: u32,
    /// The client's ACLs hide events, or parts of them.
    pub filtered: bool,
    /// The broker reaches no active controller.
    pub stale: bool,
}

/// Something that has happened in the cluster. Its texts may come from clients.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct RecentEvent {
    /// When it happened, by a node's clock.
    pub time_ms: i64,
    /// A name of [`KINDS`], or `other` from a later release.
    pub kind: &'static str,
    /// What has happened.
    pub text: String,
    /// Whether it is a fault or a loss.
    pub warning: bool,
    /// The topic that `text` names.
    pub topic: Option<String>,
    /// The group that `text` names.
    pub group: Option<String>,
    /// The first few partitions of an election, or of a change of ISRs.
    pub partitions: Vec<String>,
    /// The client that has asked for the change.
    pub principal: Option<String>,
    /// The client's address.
    pub host: Option<String>,
}

/// A call for the newest `limit` events of the kinds with these names. No name means all kinds, and 0 no limit.
pub fn events_call(since_ms: i64, kinds: &[&str], limit: u32) -> EventsCall {
    let wanted = KINDS.iter().filter(|(name, _)| kinds.contains(name));
    EventsCall {
        since_ms,
        kinds: wanted.map(|(_, kind)| i32::from(*kind)).collect(),
        limit,
    }
}

/// The events in the response to an [`events_call`]. `None` if the cluster keeps none.
pub fn events_in(response: &DescribeClusterResponse) -> Result<Option<RecentEvents>> {
    let reply: EventsReply = EventsCall::reply_in(response)?.unwrap_or_default();
    accepted("listing the events", i16::try_from(reply.error_code)?, None)?;
    let Some(kept_since_ms) = reply.start_ms else {
        return Ok(None);
    };
    let full = reply.full_kinds.iter();
    Ok(Some(RecentEvents {
        complete_after_ms: full.map(|it| (kind_name(it.kind), it.complete_after_ms)).collect(),
        events: reply.events.into_iter().map(RecentEvent::from).collect(),
        kept_since_ms,
        omitted: reply.omitted,
        filtered: reply.is_filtered,
        stale: reply.is_stale,
    }))
}

fn kind_name(code: i32) -> &'static str {
    let found = KINDS.into_iter().find(|(_, kind)| i32::from(*kind) == code);
    found.map_or("other", |(name, _)| name)
}

impl RecentEvents {
    /// The sentences on what the broker couldn't show to this client.
    pub fn cautions(&self) -> Vec<&'static str> {
        let stale = "The broker reaches no active controller, so the newest events may be missing.";
        let filtered = "Your ACLs hide some events, or their users.";
        [self.stale.then_some(stale), self.filtered.then_some(filtered)]
            .into_iter()
            .flatten()
            .collect()
    }
}

impl RecentEvent {
    /// For example "User:ann from 10.0.0.1".
    pub fn author(&self) -> Option<String> {
        let from = self
            .host
            .as_ref()
            .map(|host| format!(" from {host}"))
            .unwrap_or_default();
        Some(format!("{}{from}", self.principal.as_ref()?))
    }
}

impl From<ClusterEvent> for RecentEvent {
    fn from(event: ClusterEvent) -> Self {
        let given = |text: String| (!text.is_empty()).then_some(text);
        Self {
            time_ms: event.time_ms,
            kind: kind_name(event.kind),
            text: event.text,
            warning: event.is_warning,
            topic: event.topic,
            group: event.group,
            partitions: event.partitions,
            principal: given(event.principal),
            host: given(event.host),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kafka_and_an_unfinished_upgrade_have_no_list_rather_than_an_empty_one() {
        assert_eq!(events_in(&DescribeClusterResponse::default()).unwrap(), None);
        for start_ms in [None, Some(5)] {
            let response = EventsCall::response(&EventsReply {
                start_ms,
                ..EventsReply::default()
            });
            assert_eq!(events_in(&response).unwrap().map(|it| it.kept_since_ms), start_ms);
        }
    }
}
