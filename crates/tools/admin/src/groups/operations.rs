//! What the user may do with a group (KIP-430).

use anyhow::{Context as _, Result};
use wire::messages::DescribeGroupsRequest;

use super::coordinator::group_coordinator;
use crate::brokers::Brokers;
use crate::message_fields::group_id;

/// Up to this version, a group of any type is described without an error, and so with its operations.
const VERSION_FOR_ANY_TYPE: i16 = 5;

/// The user's operations on a group, as a bit field. It is negative if the coordinator doesn't tell.
pub async fn authorized_operations(brokers: &mut Brokers, group: &str) -> Result<i32> {
    let coordinator = group_coordinator(brokers, group).await?;
    let request = DescribeGroupsRequest::default()
        .with_groups(vec![group_id(group)])
        .with_include_authorized_operations(true);
    let response = brokers.call_up_to(coordinator, &request, VERSION_FOR_ANY_TYPE).await?;
    let described = response.groups.first().context("the response names no group")?;
    Ok(described.authorized_operations)
}
