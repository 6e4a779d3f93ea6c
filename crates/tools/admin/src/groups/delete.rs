//! DeleteGroups.

use anyhow::Result;
use wire::messages::DeleteGroupsRequest;

use super::coordinator::ask_coordinator;
use crate::brokers::Brokers;
use crate::error_advice::accepted;
use crate::message_fields::group_id;

/// Deletes a group and its committed offsets. The group must have no members.
pub async fn delete_group(brokers: &mut Brokers, group: &str) -> Result<()> {
    let request = DeleteGroupsRequest::default().with_groups_names(vec![group_id(group)]);
    ask_coordinator(brokers, group, &request, i16::MAX, |response| {
        for result in response.results {
            accepted(&format!("deleting group {group}"), result.error_code, None)?;
        }
        Ok(())
    })
    .await
}
