//! FindCoordinator: the broker that handles the requests of a group or a transactional id.

use anyhow::{Context as _, Result};
use wire::messages::find_coordinator_response::Coordinator;
use wire::messages::{FindCoordinatorRequest, FindCoordinatorResponse};
use wire::protocol::Request;

use super::retry::{Retry, retrying};
use crate::brokers::Brokers;
use crate::error_advice::accepted;
use crate::message_fields::str_bytes;

/// The key types of FindCoordinator, each with its name for error messages.
const GROUP: (i8, &str) = (0, "group");
const TRANSACTION: (i8, &str) = (1, "transactional id");
/// The first version of FindCoordinator with a list of keys. Kafka 2.8 doesn't have it.
const VERSION_WITH_LIST: i16 = 4;

/// Runs `attempt` with the id of the group's coordinator. While the coordinator loads, moves or is unreachable, the
/// lookup and the attempt are repeated until the command's timeout.
pub async fn at_coordinator<T>(
    brokers: &mut Brokers,
    group: &str,
    mut attempt: impl AsyncFnMut(&mut Brokers, i32) -> Result<T>,
) -> Result<T> {
    retrying(brokers, async |brokers| {
        let coordinator = coordinator_of(brokers, GROUP, group).await?;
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
        let coordinator = coordinator_of(brokers, TRANSACTION, id).await?;
        attempt(brokers, coordinator).await
    })
    .await
}

/// Sends one request to the group's coordinator, and passes the response to `read`. It retries like
/// [`at_coordinator`], also after a retriable error of `read`.
pub(super) async fn ask_coordinator<R: Request, T>(
    brokers: &mut Brokers,
    group: &str,
    request: &R,
    version_max: i16,
    read: impl Fn(R::Response) -> Result<T>,
) -> Result<T> {
    let retry = Retry::new(brokers);
    loop {
        let response = match coordinator_of(brokers, GROUP, group).await {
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
    coordinator_of(brokers, GROUP, group).await
}

/// The request that asks for a group's coordinator.
pub(crate) fn find_group_coordinator(group: &str) -> FindCoordinatorRequest {
    request(GROUP, group)
}

/// The coordinator in the response to [`find_group_coordinator`].
pub(crate) fn found_group_coordinator(response: FindCoordinatorResponse, group: &str) -> Result<Coordinator> {
    found(response, GROUP, group)
}

async fn coordinator_of(brokers: &mut Brokers, key_type: (i8, &str), id: &str) -> Result<i32> {
    let response = if brokers.version_of_any::<FindCoordinatorRequest>().await? < Some(VERSION_WITH_LIST) {
        let request = FindCoordinatorRequest::default()
            .with_key_type(key_type.0)
            .with_key(str_bytes(id));
        as_list(brokers.call_any(&request).await?)
    } else {
        brokers.call_any(&request(key_type, id)).await?
    };
    let found = found(response, key_type, id)?;
    brokers.add(found.node_id.0, &found.host, found.port);
    Ok(found.node_id.0)
}

fn as_list(old: FindCoordinatorResponse) -> FindCoordinatorResponse {
    let coordinator = Coordinator::default()
        .with_node_id(old.node_id)
        .with_host(old.host)
        .with_port(old.port)
        .with_error_code(old.error_code)
        .with_error_message(old.error_message);
    FindCoordinatorResponse::default().with_coordinators(vec![coordinator])
}

fn request((key_type, _): (i8, &str), id: &str) -> FindCoordinatorRequest {
    FindCoordinatorRequest::default()
        .with_key_type(key_type)
        .with_coordinator_keys(vec![str_bytes(id)])
}

fn found(response: FindCoordinatorResponse, (_, kind): (i8, &str), id: &str) -> Result<Coordinator> {
    let found = response.coordinators.into_iter().next();
    let found = found.with_context(|| format!("the FindCoordinator response has no entry for {kind} {id}"))?;
    let what = format!("finding the coordinator of {kind} {id}");
    accepted(&what, found.error_code, found.error_message.as_deref())?;
    Ok(found)
}
