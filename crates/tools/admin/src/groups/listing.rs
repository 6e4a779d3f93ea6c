//! ListGroups: all groups of a cluster.

use anyhow::Result;
use serde::Serialize;
use wire::messages::ListGroupsRequest;

use super::retry::Retry;
use crate::brokers::Brokers;
use crate::error_advice::accepted;

/// The type of consumer groups with the new protocol (KIP-848).
pub const CONSUMER: &str = "consumer";
/// The type of share groups (KIP-932).
pub const SHARE: &str = "share";
/// The type of streams groups (KIP-1071).
pub const STREAMS: &str = "streams";

/// A group as its coordinator lists it.
#[derive(Debug, Clone, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ListedGroup {
    /// The group id.
    pub group: String,
    /// `classic`, [`CONSUMER`], [`SHARE`] or [`STREAMS`].
    #[serde(rename = "type")]
    pub kind: String,
    /// The protocol type: `consumer`, `connect`, … It is empty for a group that only commits offsets.
    pub protocol: String,
    /// Kafka's name for the group's state, as in `Stable`.
    pub state: String,
    /// The id of the broker that coordinates the group.
    pub coordinator: i32,
}

impl ListedGroup {
    /// Whether the group has no members. Only then its offsets can be changed or deleted.
    pub fn is_empty(&self) -> bool {
        matches!(self.state.as_str(), "Empty" | "Dead")
    }
}

/// All groups, sorted by name. Each broker lists the groups that it coordinates.
pub async fn listed_groups(brokers: &mut Brokers) -> Result<Vec<ListedGroup>> {
    let retry = Retry::new(brokers);
    let mut groups = loop {
        match list_once(brokers).await {
            Err(error) if retry.allows(&error) => retry.pause(brokers).await,
            result => break result?,
        }
    };
    groups.sort_unstable_by(|one, other| one.group.cmp(&other.group));
    Ok(groups)
}

/// The groups that one broker coordinates, in any order. It doesn't retry.
pub async fn groups_of_broker(brokers: &mut Brokers, broker: i32) -> Result<Vec<ListedGroup>> {
    let response = brokers.call(broker, &ListGroupsRequest::default()).await?;
    let what = format!("listing the groups of broker {broker}");
    accepted(&what, response.error_code, None)?;
    let groups = response.groups.into_iter().map(|group| ListedGroup {
        group: group.group_id.to_string(),
        kind: group.group_type.to_lowercase(),
        protocol: group.protocol_type.to_string(),
        state: group.group_state.to_string(),
        coordinator: broker,
    });
    Ok(groups.collect())
}

async fn list_once(brokers: &mut Brokers) -> Result<Vec<ListedGroup>> {
    let mut groups = Vec::new();
    for broker in brokers.ids() {
        groups.extend(groups_of_broker(brokers, broker).await?);
    }
    Ok(groups)
}
