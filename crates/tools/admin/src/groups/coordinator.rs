//! FindCoordinator: the broker that handles a group's requests.

use anyhow::{Context as _, Result};
use wire::messages::FindCoordinatorRequest;
use wire::protocol::StrBytes;

use super::retry::retrying;
use crate::brokers::Brokers;
use crate::error_advice::refusal;

/// Runs `attempt` with the id of the group's coordinator. While the coordinator loads, moves or is unreachable, the
/// lookup and the attempt are repeated until the command's timeout.
pub async fn at_coordinator<T>(
    brokers: &mut Brokers,
    group: &str,
    mut attempt: impl AsyncFnMut(&mut Brokers, i32) -> Result<T>,
) -> Result<T> {
    retrying(brokers, async |brokers| {
        let coordinator = coordinator_of(brokers, group).await?;
        attempt(brokers, coordinator).await
    })
    .await
}

async fn coordinator_of(brokers: &mut Brokers, group: &str) -> Result<i32> {
    let key = StrBytes::from_string(group.to_owned());
    let request = FindCoordinatorRequest::default()
        .with_key_type(0)
        .with_coordinator_keys(vec![key]);
    let response = brokers.call_any(&request).await?;
    let found = response.coordinators.into_iter().next();
    let found = found.context("the response contains no coordinator")?;
    let what = format!("finding the coordinator of group {group}");
    if let Some(error) = refusal(&what, found.error_code, found.error_message.as_deref()) {
        return Err(error);
    }
    brokers.add(found.node_id.0, &found.host, found.port);
    Ok(found.node_id.0)
}
