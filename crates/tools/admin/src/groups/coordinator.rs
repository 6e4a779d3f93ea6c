//! FindCoordinator: the broker that handles the requests of a group or a transactional id.

use anyhow::{Context as _, Result};
use client::KeyType;
use futures::future::BoxFuture;
use wire::messages::find_coordinator_response::Coordinator;
use wire::protocol::Request;

use super::retry::{Retry, retrying};
use crate::brokers::Brokers;
use crate::controllers::call_error;
use crate::error_advice::accepted;

/// Runs `attempt` with the id of the group's coordinator. While the coordinator loads, moves or is unreachable, the
/// lookup and the attempt are repeated until the command's timeout.
pub async fn at_coordinator<T>(
    brokers: &mut Brokers,
    group: &str,
    mut attempt: impl AsyncFnMut(&mut Brokers, i32) -> Result<T>,
) -> Result<T> {
    retrying(brokers, async |brokers| {
        let coordinator = coordinator_of(brokers, KeyType::Group, group).await?;
        attempt(brokers, coordinator).await
    })
    .await
}

/// Like [`at_coordinator`], for a transactional id.
pub async fn at_transaction_coordinator<T>(
    brokers: &mut Brokers,
    id: &str,
    mut attempt: impl AsyncFnMut(&mut Brokers, i32) -> Result<T>,
) -> Result<T> {
    retrying(brokers, async |brokers| {
        let coordinator = coordinator_of(brokers, KeyType::Transaction, id).await?;
        attempt(brokers, coordinator).await
    })
    .await
}

/// Sends one request to the group's coordinator, and passes the response to `read`. It retries like
/// [`at_coordinator`], also after a retriable error of `read`.
pub(super) async fn ask_coordinator<R: Request + Sync, T>(
    brokers: &mut Brokers,
    group: &str,
    request: &R,
    version_max: i16,
    read: impl Fn(R::Response) -> Result<T>,
) -> Result<T> {
    let retry = Retry::new(brokers);
    loop {
        let response = match coordinator_of(brokers, KeyType::Group, group).await {
            Ok(coordinator) => brokers.call_up_to(coordinator, request, version_max).await,
            Err(error) => Err(error),
        };
        match response.and_then(&read) {
            Err(error) if retry.allows(&error) => retry.pause(brokers).await,
            result => return result,
        }
    }
}

/// The id of the group's coordinator. It doesn't retry.
pub(super) async fn group_coordinator(brokers: &mut Brokers, group: &str) -> Result<i32> {
    coordinator_of(brokers, KeyType::Group, group).await
}

fn coordinator_of<'a>(brokers: &'a Brokers, key_type: KeyType, id: &'a str) -> BoxFuture<'a, Result<i32>> {
    Box::pin(async move {
        let asked = brokers.locate(None).await?;
        let found = brokers.router.coordinator(&asked, key_type, id).await;
        let found = found.map_err(|error| call_error(error, brokers.are_controllers()))?;
        Ok(found_coordinator(found, key_type, id)?.node_id.0)
    })
}

/// Checks the entry of a FindCoordinator response.
pub(crate) fn found_coordinator(found: Option<Coordinator>, key_type: KeyType, id: &str) -> Result<Coordinator> {
    let kind = match key_type {
        KeyType::Group => "group",
        KeyType::Transaction => "transactional id",
    };
    let found = found.with_context(|| format!("the FindCoordinator response has no entry for {kind} {id}"))?;
    let what = format!("finding the coordinator of {kind} {id}");
    accepted(&what, found.error_code, found.error_message.as_deref())?;
    Ok(found)
}
