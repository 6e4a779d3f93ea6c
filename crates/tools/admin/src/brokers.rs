//! One connection to each broker, because some requests must go to a partition's leader or a group's coordinator.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context as _, Result};
pub use client::metadata_request;
use client::{ApiRange, Client, ClientError, Connector};
use futures::future::{BoxFuture, join_all};
use wire::messages::{DescribeClusterRequest, DescribeClusterResponse, MetadataResponse};
use wire::protocol::Request;

use super::broker_choice::connect_to_any;
use super::connection::{CLIENT_ID, Cluster, Connection, host_port};
use super::controllers::{USE_A_BROKER, call_error, find_active};
use super::error_advice::accepted;

/// The brokers of a cluster, or its controllers with `--bootstrap-controller`. A connection is opened when it is first used.
#[derive(Debug)]
pub struct Brokers {
    addresses: BTreeMap<i32, String>,
    clients: BTreeMap<i32, Client>,
    timeout: Duration,
    connector: Connector,
    /// If the nodes are controllers: the one that gets the requests which name no node.
    active_controller: Option<i32>,
}

impl Brokers {
    /// Discovers the cluster's brokers. Also returns the Metadata response, which lists all topics.
    pub async fn of(connection: &Connection) -> Result<(Self, MetadataResponse)> {
        Self::asking(connection, None).await
    }

    /// Discovers the cluster's brokers, without requesting any topics.
    pub async fn reach(connection: &Connection) -> Result<Self> {
        if connection.is_to_controllers() {
            let active = find_active(connection).await?;
            return Ok(Self {
                addresses: active.addresses,
                clients: BTreeMap::from([(active.id, active.client)]),
                timeout: connection.timeout(),
                connector: connection.connector(),
                active_controller: Some(active.id),
            });
        }
        let (brokers, _) = Self::asking(connection, Some(&[])).await?;
        Ok(brokers)
    }

    async fn asking(connection: &Connection, topics: Option<&[&str]>) -> Result<(Self, MetadataResponse)> {
        let metadata = connection.call(&metadata_request(topics)).await?;
        let brokers = Self {
            addresses: addresses(&metadata)?,
            clients: BTreeMap::new(),
            timeout: connection.timeout(),
            connector: connection.connector(),
            active_controller: None,
        };
        Ok((brokers, metadata))
    }

    /// Updates the list of brokers, and returns the Metadata response for `topics`. `None` means all topics.
    pub fn refresh<'a>(&'a mut self, topics: Option<&'a [&'a str]>) -> BoxFuture<'a, Result<MetadataResponse>> {
        Box::pin(async move {
            // The broker that answers may have been cut off since its connection was opened.
            if let Some(client) = self.clients.values_mut().find(|client| !client.is_cut_off())
                && let Err(error @ ClientError::Timeout { .. }) = client.greet_again(self.timeout).await
            {
                self.clients.retain(|_, client| client.is_usable());
                return Err(error.into());
            }
            let metadata = self.call_any(&metadata_request(topics)).await?;
            // Keep the known brokers if the response lists none. Otherwise no broker would be left to ask.
            if !metadata.brokers.is_empty() {
                self.addresses = addresses(&metadata)?;
                self.clients.retain(|broker, _| self.addresses.contains_key(broker));
            }
            Ok(metadata)
        })
    }

    /// Adds a broker whose address came in a response other than Metadata.
    pub(crate) fn add(&mut self, broker: i32, host: &str, port: i32) {
        self.addresses.insert(broker, host_port(host, port));
    }

    /// Moves the open connections to a new value, which knows the same brokers.
    pub fn take_connections(&mut self) -> Self {
        Self {
            addresses: self.addresses.clone(),
            clients: std::mem::take(&mut self.clients),
            timeout: self.timeout,
            connector: self.connector.clone(),
            active_controller: self.active_controller,
        }
    }

    /// Takes out the connection to the first reachable broker, for requests that any broker can answer.
    pub async fn take_any(&mut self) -> Result<Cluster> {
        let broker = self.first_reachable().await?;
        let client = self.clients.remove(&broker).context("no broker is connected")?;
        Ok(Cluster::new(client, self.timeout))
    }

    /// The command's timeout.
    pub(crate) fn timeout(&self) -> Duration {
        self.timeout
    }

    /// Whether the nodes are the controllers.
    pub fn are_controllers(&self) -> bool {
        self.active_controller.is_some()
    }

    /// The brokers' ids.
    pub fn ids(&self) -> Vec<i32> {
        self.addresses.keys().copied().collect()
    }

    /// The broker's address, as `host:port`.
    pub fn address(&self, broker: i32) -> Option<&str> {
        self.addresses.get(&broker).map(String::as_str)
    }

    /// Sends a request to the first reachable broker. Use it for requests that any broker can answer.
    pub async fn call_any<R: Request>(&mut self, request: &R) -> Result<R::Response> {
        let broker = self.first_reachable().await?;
        self.call(broker, request).await
    }

    /// The newest version of `R` that both the client and the first reachable broker support.
    pub(crate) async fn version_of_any<R: Request>(&mut self) -> Result<Option<i16>> {
        let broker = self.first_reachable().await?;
        self.version_of::<R>(broker).await
    }

    /// Sends a request to one broker.
    pub async fn call<R: Request>(&mut self, broker: i32, request: &R) -> Result<R::Response> {
        self.call_up_to(broker, request, i16::MAX).await
    }

    /// Sends a request to one broker, with an API version no higher than `version_max`.
    pub async fn call_up_to<R: Request>(&mut self, broker: i32, request: &R, version_max: i16) -> Result<R::Response> {
        let timeout = self.timeout;
        let answer = self
            .client(broker)
            .await?
            .call_up_to(request, version_max, timeout)
            .await;
        if answer.is_err() {
            self.clients.remove(&broker);
        }
        answer.map_err(|error| call_error(error, self.are_controllers()))
    }

    /// Sends one request to each of these brokers, all at the same time.
    pub(crate) async fn call_each<R: Request>(
        &mut self,
        requests: Vec<(i32, R)>,
        timeout: Duration,
    ) -> Vec<(i32, Result<R::Response>)> {
        let (mut calls, mut responses) = (Vec::new(), Vec::new());
        for (broker, request) in requests {
            let mut one = Self {
                addresses: self.addresses.clone(),
                clients: self.clients.remove_entry(&broker).into_iter().collect(),
                timeout,
                connector: self.connector.clone(),
                active_controller: self.active_controller,
            };
            calls.push(async move {
                let response = one.call(broker, &request).await;
                (broker, response, one.clients)
            });
        }
        for (broker, response, clients) in join_all(calls).await {
            self.clients.extend(clients);
            responses.push((broker, response));
        }
        responses
    }

    /// The API versions that the broker supports.
    pub async fn ranges(&mut self, broker: i32) -> Result<&[ApiRange]> {
        Ok(self.client(broker).await?.ranges())
    }

    /// The newest version of `R` that both the client and the broker support.
    pub async fn version_of<R: Request>(&mut self, broker: i32) -> Result<Option<i16>> {
        Ok(self.client(broker).await?.version_of::<R>(i16::MAX))
    }

    /// Returns a broker that is already connected or accepts a connection, if possible one that isn't cut off. Only a
    /// failed connection attempt is retried on another broker. A failed request isn't, because it may have taken effect.
    pub(crate) fn first_reachable(&mut self) -> BoxFuture<'_, Result<i32>> {
        Box::pin(async move {
            if let Some(active) = self.active_controller {
                return Ok(active);
            }
            self.clients.retain(|_, client| client.is_usable());
            if let Some((broker, _)) = self.clients.iter().find(|(_, client)| !client.is_cut_off()) {
                return Ok(*broker);
            }
            let brokers = self.addresses.clone().into_iter().collect();
            let (broker, client) = connect_to_any(&self.connector, brokers, self.timeout).await?;
            self.clients.insert(broker, client);
            Ok(broker)
        })
    }

    /// The connection to a broker. It is opened if there is none yet, if the broker has closed it, or if its last call
    /// was cancelled.
    fn client(&mut self, broker: i32) -> BoxFuture<'_, Result<&mut Client>> {
        Box::pin(async move {
            if !self.clients.get_mut(&broker).is_some_and(Client::is_usable) {
                self.clients.remove(&broker);
                let address = self.addresses.get(&broker);
                let address = address.with_context(|| match self.active_controller {
                    Some(_) => format!("node {broker} is not a controller; {USE_A_BROKER}"),
                    None => format!("broker {broker} is not in the cluster"),
                })?;
                let client = Client::connect_with(&self.connector, address, CLIENT_ID, self.timeout).await?;
                self.clients.insert(broker, client);
            }
            self.clients
                .get_mut(&broker)
                .with_context(|| format!("there is no connection to broker {broker}"))
        })
    }
}

/// The address of each broker in a Metadata response.
pub(crate) fn addresses(metadata: &MetadataResponse) -> Result<BTreeMap<i32, String>> {
    accepted("listing the cluster's brokers", metadata.error_code, None)?;
    let brokers = metadata.brokers.iter();
    Ok(brokers
        .map(|broker| (broker.node_id.0, host_port(&broker.host, broker.port)))
        .collect())
}

/// The ids of the unfenced brokers, according to one bootstrap server.
pub async fn unfenced_brokers(connection: &Connection) -> Result<Vec<i32>> {
    let cluster = connection.call(&DescribeClusterRequest::default()).await?;
    Ok(cluster.brokers.iter().map(|broker| broker.broker_id.0).collect())
}

/// The cluster's id and its brokers. A controller lists the controllers. `with_fenced` also asks for fenced brokers.
pub async fn describe_cluster(cluster: &mut Cluster, with_fenced: bool) -> Result<DescribeClusterResponse> {
    /// The endpoint type of brokers.
    const BROKERS: i8 = 1;
    const CONTROLLERS: i8 = 2;
    let request = DescribeClusterRequest::default()
        .with_endpoint_type(if cluster.is_controller() { CONTROLLERS } else { BROKERS })
        .with_include_fenced_brokers(with_fenced);
    let response = cluster.call(&request).await?;
    let what = "describing the cluster";
    accepted(what, response.error_code, response.error_message.as_deref())?;
    Ok(response)
}
