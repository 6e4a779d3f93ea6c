//! ListGroups: the groups of one partition of `__consumer_offsets`.

use types::ErrorCode;

use super::GroupShard;
use crate::group::classic::CONSUMER;
use crate::{CoordinatorResponse, GroupEffects, ReplyToken};

/// ListGroups (key 16).
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ListGroupsRequest {
    /// The states to list, ignoring case. An empty filter matches all states (KIP-518).
    pub states: Vec<String>,
    /// The group types to list, ignoring case. An empty filter matches all types (KIP-848).
    pub types: Vec<String>,
}

/// A group in a ListGroups response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListedGroup {
    /// The group.
    pub group_id: String,
    /// The protocol type, such as `consumer`. Empty for a group that only stores offsets.
    pub protocol_type: String,
    /// The name of the group's state, such as `Stable`.
    pub state: &'static str,
    /// `classic` or `consumer`.
    pub group_type: &'static str,
}

/// The response to ListGroups.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListGroupsResponse {
    /// The error of the whole request.
    pub error: ErrorCode,
    /// The groups, ordered by id.
    pub groups: Vec<ListedGroup>,
}

impl CoordinatorResponse for ListGroupsResponse {
    fn with_error(self, error: ErrorCode) -> Self {
        Self {
            error,
            groups: Vec::new(),
        }
    }
}

/// Kafka's names for the types of groups.
const CLASSIC_TYPE: &str = "classic";
const CONSUMER_TYPE: &str = "consumer";

impl GroupShard {
    /// Lists groups by state (KIP-518) and type (KIP-848). An unknown state or type in a filter matches no group.
    pub fn list_groups(&self, token: ReplyToken, request: &ListGroupsRequest) -> GroupEffects {
        let matches = |filter: &[String], name: &str| {
            filter.is_empty() || filter.iter().any(|wanted| wanted.trim().eq_ignore_ascii_case(name))
        };
        let mut groups = Vec::new();
        if matches(&request.types, CLASSIC_TYPE) {
            for group in self
                .groups
                .values()
                .filter(|group| matches(&request.states, group.state.name()))
            {
                groups.push(ListedGroup {
                    group_id: group.id.to_string(),
                    protocol_type: group.protocol_type.clone().unwrap_or_default(),
                    state: group.state.name(),
                    group_type: CLASSIC_TYPE,
                });
            }
        }
        if matches(&request.types, CONSUMER_TYPE) {
            let listed = self.consumer_groups.values().map(|group| (group, group.state().name()));
            for (group, state) in listed.filter(|(_, state)| matches(&request.states, state)) {
                groups.push(ListedGroup {
                    group_id: group.id.to_string(),
                    protocol_type: CONSUMER.to_owned(),
                    state,
                    group_type: CONSUMER_TYPE,
                });
            }
        }
        groups.sort_by(|left, right| left.group_id.cmp(&right.group_id));
        GroupEffects::read(
            token,
            ListGroupsResponse {
                error: ErrorCode::None,
                groups,
            },
        )
    }
}
