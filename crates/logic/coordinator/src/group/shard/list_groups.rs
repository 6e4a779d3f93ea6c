//! ListGroups: the groups of one partition of `__consumer_offsets`.

use types::ErrorCode;

use super::GroupShard;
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
    /// `classic`, `consumer`, `share` or `streams`.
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

impl GroupShard {
    /// Lists groups by state (KIP-518) and type (KIP-848). An unknown state or type in a filter matches no group.
    pub fn list_groups(&self, token: ReplyToken, request: &ListGroupsRequest) -> GroupEffects {
        let matches = |filter: &[String], name: &str| {
            filter.is_empty() || filter.iter().any(|wanted| is_name_of(wanted.trim(), name))
        };
        let listed = self.groups.iter().filter(|(_, group)| {
            matches(&request.types, group.type_name()) && matches(&request.states, group.state_name())
        });
        let listed = listed.map(|(id, group)| ListedGroup {
            group_id: id.to_string(),
            protocol_type: group.protocol_type().to_owned(),
            state: group.state_name(),
            group_type: group.type_name(),
        });
        let groups = listed.collect();
        GroupEffects::read(
            token,
            ListGroupsResponse {
                error: ErrorCode::None,
                groups,
            },
        )
    }
}

/// Whether a filter's entry means this state or type. Kafka's brokers spell one state of streams groups differently
/// from its clients, so both spellings count.
fn is_name_of(wanted: &str, name: &str) -> bool {
    wanted.eq_ignore_ascii_case(name) || (name == "NotReady" && wanted.eq_ignore_ascii_case("not_ready"))
}

#[cfg(test)]
mod tests {
    use super::is_name_of;

    #[test]
    fn not_ready_has_two_spellings() {
        assert!(is_name_of("notready", "NotReady") && is_name_of("NOT_READY", "NotReady"));
        assert!(!is_name_of("not_ready", "Stable"));
    }
}
