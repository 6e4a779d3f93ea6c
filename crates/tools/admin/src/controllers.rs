//! `--bootstrap-controller` (KIP-919): finds the active controller, which then gets the requests.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context as _, Error, Result, anyhow, bail, ensure};
use client::{Client, ClientError, patience};
use futures::StreamExt as _;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use tokio::time::{Instant, sleep};
use types::ErrorCode;

use crate::bootstrap_servers::addresses;
use crate::brokers::describe_cluster;
use crate::connection::{Cluster, Connection, host_port};
use crate::error_advice::is_refused_with;
use crate::explain::explain;

/// The pause before a controller is asked again during an election.
const BACKOFF: Duration = Duration::from_millis(200);

/// The end of each error about something that only a broker can do.
pub const USE_A_BROKER: &str = "name a broker with --bootstrap-server";

/// A connection to the active controller.
#[derive(Debug)]
pub(crate) struct ActiveController {
    pub(crate) id: i32,
    pub(crate) client: Client,
    /// The addresses of all controllers.
    pub(crate) addresses: BTreeMap<i32, String>,
}

/// Asks all bootstrap controllers at the same time, so that a frozen or isolated one doesn't delay the command.
pub(crate) fn find_active(connection: &Connection) -> BoxFuture<'_, Result<ActiveController>> {
    Box::pin(async move {
        let mut attempts = FuturesUnordered::new();
        for address in addresses(&connection.bootstrap()) {
            attempts.push(follow(connection, address));
        }
        let mut failures = Vec::new();
        while let Some(attempt) = attempts.next().await {
            match attempt {
                Ok(active) => return Ok(active),
                Err(error) => failures.push(error),
            }
        }
        if failures.len() > 1 {
            let reasons: Vec<String> = failures.iter().map(explain).collect();
            bail!("found no active controller:\n  {}", reasons.join("\n  "));
        }
        Err(failures.pop().context("no address in --bootstrap-controller")?)
    })
}

/// Connects to the controller that the one at `address` names as active. Waits for an election until the timeout.
async fn follow(connection: &Connection, address: String) -> Result<ActiveController> {
    let deadline = Instant::now() + connection.timeout();
    let mut asked = open(connection, &address, connection.timeout()).await?;
    loop {
        let described = match describe_cluster(&mut asked, false).await {
            Err(error) if is_refused_with(&error, ErrorCode::ClusterAuthorizationFailed) => {
                return Err(error.context("--bootstrap-controller needs the permission Alter on the cluster"));
            }
            described => described?,
        };
        let id = described.controller_id.0;
        let mut addresses = BTreeMap::new();
        for node in &described.brokers {
            addresses.insert(node.broker_id.0, host_port(&node.host, node.port));
        }
        let reached = match addresses.get(&id) {
            Some(active) => confirm(connection, active, id, described.cluster_id.as_str())
                .await
                .with_context(|| format!("{address} names node {id} as the active controller")),
            None => Err(anyhow!(
                "{address} knows no active controller; a majority of the voters must run and reach each other"
            )),
        };
        if reached.is_ok() || Instant::now() + BACKOFF >= deadline {
            return reached.map(|client| ActiveController { id, client, addresses });
        }
        sleep(BACKOFF).await;
    }
}

/// Connects to node `id`, and checks that it is active. An advertised address can mean another cluster from here.
async fn confirm(connection: &Connection, address: &str, id: i32, cluster_id: &str) -> Result<Client> {
    let mut controller = open(connection, address, patience(connection.timeout())).await?;
    let described = describe_cluster(&mut controller, false).await?;
    ensure!(
        described.cluster_id.as_str() == cluster_id,
        "{address} belongs to another cluster"
    );
    ensure!(described.controller_id.0 == id, "it isn't active any more");
    Ok(controller.into_client())
}

async fn open(connection: &Connection, address: &str, wait: Duration) -> Result<Cluster> {
    let controller = match connection.router().open(address, wait).await {
        Ok(client) => Cluster::new(client, wait),
        Err(ClientError::Connect { source, .. }) => bail!("cannot connect to a controller at {address}: {source}"),
        Err(ClientError::Closed { .. } | ClientError::Read { .. }) => {
            bail!("{address} didn't answer in Kafka's protocol. Check the port, security.protocol and the node's log")
        }
        Err(error) => return Err(error.into()),
    };
    ensure!(
        controller.is_controller(),
        "{address} is a broker's listener; give it with --bootstrap-server, or name a listener of controller.listener.names"
    );
    Ok(controller)
}

/// The error of a call, with the remedy if a controller lacks the API.
pub(crate) fn call_error(error: ClientError, is_controller: bool) -> Error {
    if is_controller && let ClientError::Unsupported { api, .. } = &error {
        return anyhow!("this needs {api} requests, which the controllers don't serve; {USE_A_BROKER}");
    }
    error.into()
}
