//! Connections of Klamm's own Kafka client to brokers and coordinators.

use admin::connection::{CLIENT_ID, host_port};
use anyhow::Result;
use client::{Client, Connector};
use wire::messages::FindCoordinatorRequest;
use wire::protocol::StrBytes;

use super::retry::{GIVE_UP_AFTER, call};

/// The key types of FindCoordinator.
pub(super) const GROUP: i8 = 0;
pub(super) const TRANSACTION: i8 = 1;
/// The last version of FindCoordinator with a single key.
const FIND_COORDINATOR_VERSION: i16 = 3;

pub(super) async fn connect(connector: &Connector, address: &str) -> Result<Client> {
    Ok(Client::connect_with(connector, address, CLIENT_ID, GIVE_UP_AFTER).await?)
}

/// Asks `broker` for the coordinator of `key`, and connects to it.
pub(super) async fn connect_to_coordinator(
    connector: &Connector,
    broker: &mut Client,
    key_type: i8,
    key: &StrBytes,
) -> Result<Client> {
    let request = FindCoordinatorRequest::default()
        .with_key_type(key_type)
        .with_key(key.clone());
    let found = call(
        broker,
        "FindCoordinator",
        &request,
        FIND_COORDINATOR_VERSION,
        |response| response.error_code,
    )
    .await?;
    connect(connector, &host_port(&found.host, found.port)).await
}
