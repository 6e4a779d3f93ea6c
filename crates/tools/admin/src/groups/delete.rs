//! DeleteGroups.

use anyhow::Result;
use wire::messages::DeleteGroupsRequest;

use super::coordinator::at_coordinator;
use crate::brokers::Brokers;
use crate::error_advice::accepted;
use crate::message_fields::group_id;

/// Deletes a group and its committed offsets. The group must have no members.
pub async fn delete_group(brokers: &mut Brokers, group: &str) -> Result<()> {
    let request = DeleteGroupsRequest::default().with_groups_names(vec![group_id(group)]);
    at_coordinator(brokers, group, async |brokers, coordinator| {
        for result in brokers.call(coordinator, &request).await?.results {
            accepted(&format!("deleting group {group}"), result.error_code, None)?;
        }
        Ok(())
    })
    .await
}
