//! The brokers of a cluster by id. The client's `Router` chooses and connects, and this file words the errors.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result};
pub use client::metadata_request;
use client::{Admits, ApiRange, Call, Reply, Router};
use futures::future::{BoxFuture, join_all};
use wire::messages::{DescribeClusterRequest, DescribeClusterResponse, MetadataResponse};
use wire::protocol::Request;

use super::connection::{Cluster, Connection, host_port};
use super::controllers::{USE_A_BROKER, call_error, find_active};
use super::error_advice::accepted;

/// The brokers of a cluster, or its controllers with `--bootstrap-controller`. A connection is opened when it is first used.
/// Clones share their connections.
#[derive(Debug, Clone)]
pub struct Brokers {
    pub(crate) router: Arc<Router>,
    connection: Arc<Connection>,
    /// If the nodes are controllers: the one that gets the requests which name no node.
    active_controller: Option<i32>,
}

impl Brokers {
    /// Discovers the cluster's brokers. Also returns the Metadata response, which lists all topics.
    pub fn of(connection: &Connection) -> BoxFuture<'_, Result<(Self, MetadataResponse)>> {
        Box::pin(async move {
            let metadata = connection.call(&metadata_request(None)).await?;
            Ok((Self::new(connection, addresses(&metadata)?, None), metadata))
        })
    }

    /// Discovers the cluster's brokers, without requesting any topics.
    pub fn reach(connection: &Connection) -> BoxFuture<'_, Result<Self>> {
        Box::pin(async move {
            if connection.is_to_controllers() {
                let active = find_active(connection).await?;
                let controllers = Self::new(connection, active.addresses, Some(active.id));
                controllers.router.give_back(active.client);
                return Ok(controllers);
            }
            let metadata = connection.call(&metadata_request(Some(&[]))).await?;
            Ok(Self::new(connection, addresses(&metadata)?, None))
        })
    }

    pub(crate) fn new(
        connection: &Connection,
        addresses: BTreeMap<i32, String>,
        active_controller: Option<i32>,
    ) -> Self {
        let router = Arc::new(connection.router());
        router.set_brokers(addresses);
        Self {
            router,
            connection: Arc::new(connection.clone()),
            active_controller,
        }
    }

    /// Updates the list of brokers, and returns the Metadata response for `topics`. `None` means all topics.
    pub fn refresh<'a>(&'a mut self, topics: Option<&'a [&'a str]>) -> BoxFuture<'a, Result<MetadataResponse>> {
        Box::pin(async move {
            self.router.greet_again().await?;
            let metadata = self.call_any(&metadata_request(topics)).await?;
            // Keep the known brokers if the response lists none. Otherwise no broker would be left to ask.
            if !metadata.brokers.is_empty() {
                self.router.set_brokers(addresses(&metadata)?);
            }
            Ok(metadata)
        })
    }

    /// Takes out the connection to the first reachable broker, for requests that any broker can answer.
    pub async fn take_any(&mut self) -> Result<Cluster> {
        let (address, timeout) = (self.locate(None).await?, self.timeout());
        Ok(Cluster::new(self.router.take(&address, timeout).await?, timeout))
    }

    /// The settings with which the brokers were reached.
    pub fn connection(&self) -> &Connection {
        &self.connection
    }

    /// The command's timeout.
    pub(crate) fn timeout(&self) -> Duration {
        self.router.timeout()
    }

    /// Whether the nodes are the controllers.
    pub fn are_controllers(&self) -> bool {
        self.active_controller.is_some()
    }

    /// The brokers' ids.
    pub fn ids(&self) -> Vec<i32> {
        self.router.ids()
    }

    /// The broker's address, as `host:port`.
    pub fn address(&self, broker: i32) -> Option<String> {
        self.router.address(broker)
    }

    /// Sends a request to the first reachable broker. Use it for requests that any broker can answer.
    pub async fn call_any<R: Request + Sync>(&mut self, request: &R) -> Result<R::Response> {
        let reply = self.send(None, Call::new(request, i16::MAX), self.timeout());
        Ok(reply.await?.decode::<R>()?)
    }

    /// The newest version of `R` that both the client and the first reachable broker support.
    pub(crate) async fn version_of_any<R: Request>(&mut self) -> Result<Option<i16>> {
        let broker = self.first_reachable().await?;
        self.version_of::<R>(broker).await
    }

    /// Sends a request to one broker.
    pub async fn call<R: Request + Sync>(&mut self, broker: i32, request: &R) -> Result<R::Response> {
        let reply = self.send(Some(broker), Call::new(request, i16::MAX), self.timeout());
        Ok(reply.await?.decode::<R>()?)
    }

    /// Sends a request to one broker, with an API version no higher than `version_max`.
    pub async fn call_up_to<R: Request + Sync>(
        &mut self,
        broker: i32,
        request: &R,
        version_max: i16,
    ) -> Result<R::Response> {
        self.call_admitting(broker, request, version_max, None).await
    }

    /// The same for a caller that reserves memory for the response.
    pub async fn call_admitting<R: Request + Sync>(
        &mut self,
        broker: i32,
        request: &R,
        version_max: i16,
        admits: Option<Admits<'_>>,
    ) -> Result<R::Response> {
        let call = Call::new(request, version_max).admitting(admits);
        Ok(self.send(Some(broker), call, self.timeout()).await?.decode::<R>()?)
    }

    /// Sends one request to each of these brokers, all at the same time.
    pub(crate) async fn call_each<R: Request + Sync>(
        &mut self,
        requests: Vec<(i32, R)>,
        timeout: Duration,
    ) -> Vec<(i32, Result<R::Response>)> {
        let mut calls = Vec::new();
        for (broker, request) in &requests {
            calls.push(self.send(Some(*broker), Call::new(request, i16::MAX), timeout));
        }
        let replies = join_all(calls).await.into_iter();
        let responses = replies.map(|reply| Ok(reply?.decode::<R>()?));
        requests.iter().map(|(broker, _)| *broker).zip(responses).collect()
    }

    /// The API versions that the broker supports.
    pub fn ranges(&mut self, broker: i32) -> BoxFuture<'_, Result<Vec<ApiRange>>> {
        Box::pin(async move { Ok(self.router.ranges(&self.locate(Some(broker)).await?).await?) })
    }

    /// The newest version of `R` that both the client and the broker support.
    pub async fn version_of<R: Request>(&mut self, broker: i32) -> Result<Option<i16>> {
        Ok(ApiRange::of::<R>(i16::MAX).newest_in(&self.ranges(broker).await?))
    }

    /// The active controller, or else the choice of [`Router::any_broker`].
    pub(crate) async fn first_reachable(&self) -> Result<i32> {
        match self.active_controller {
            Some(active) => Ok(active),
            None => self
                .router
                .any_broker()
                .await?
                .context("the Metadata response lists no brokers"),
        }
    }

    /// The address of a broker. `None` means the first reachable one.
    pub(crate) async fn locate(&self, broker: Option<i32>) -> Result<String> {
        let broker = match broker {
            Some(broker) => broker,
            None => self.first_reachable().await?,
        };
        self.address(broker).with_context(|| match self.active_controller {
            Some(_) => format!("node {broker} is not a controller; {USE_A_BROKER}"),
            None => format!("broker {broker} is not in the cluster"),
        })
    }

    fn send<'a>(&'a self, broker: Option<i32>, call: Call<'a>, timeout: Duration) -> BoxFuture<'a, Result<Reply>> {
        Box::pin(async move {
            let reply = self.router.send(&self.locate(broker).await?, call, timeout).await;
            reply.map_err(|error| call_error(error, self.are_controllers()))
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
