//! Sends the call of `proto/balance.proto`, and repeats it while a broker or the controller changes.

use anyhow::{Context as _, Error, Result};
use metadata::proto::BalanceCall;
use tokio::time::{Instant, sleep};
use types::ErrorCode;
use wire::OwnCall as _;
use wire::messages::{DescribeClusterRequest, DescribeClusterResponse};

use super::status::BalanceStatus;
use crate::brokers::{addresses, metadata_request};
use crate::connection::{Cluster, Connection};
use crate::error_advice::{Refusal, accepted};
use crate::groups::BACKOFF;

/// The broker doesn't know the call.
#[derive(Debug, Clone, Copy, PartialEq, Eq, derive_more::Display)]
#[display("this cluster has no balancer: it runs Apache Kafka")]
pub struct NoBalancer;

impl std::error::Error for NoBalancer {}

/// A connection to any broker. It outlives the bootstrap servers, which may be the brokers that are taken out.
#[derive(Debug)]
pub struct BalanceClient {
    any_broker: Connection,
    broker: Option<Cluster>,
}

impl BalanceClient {
    /// Connects, and learns the addresses of the other brokers.
    pub async fn connect(connection: &Connection) -> Result<Self> {
        let mut broker = connection.connect().await?;
        let metadata = broker.call(&metadata_request(Some(&[]))).await?;
        let mut servers = Vec::from_iter(addresses(&metadata)?.into_values());
        servers.push(connection.bootstrap());
        Ok(Self {
            any_broker: connection.redirected(servers.join(","), connection.timeout()),
            broker: Some(broker),
        })
    }

    /// The settings for a connection to any broker.
    pub fn connection(&self) -> &Connection {
        &self.any_broker
    }

    /// Sends a call. A cluster without a balancer gives the error [`NoBalancer`].
    pub async fn call(&mut self, request: &DescribeClusterRequest) -> Result<BalanceStatus> {
        self.ask(async |broker| {
            broker.version_of::<DescribeClusterRequest>().ok_or(NoBalancer)?;
            status_in(&broker.call(request).await?)
        })
        .await
    }

    /// Sends requests that can be repeated, and repeats them after passing errors until the command's timeout.
    pub async fn ask<T>(&mut self, requests: impl AsyncFn(&mut Cluster) -> Result<T>) -> Result<T> {
        let deadline = Instant::now() + self.any_broker.timeout();
        loop {
            match self.ask_once(&requests).await {
                Err(error) if is_passing(&error) && Instant::now() < deadline => sleep(BACKOFF).await,
                result => return result,
            }
        }
    }

    /// Sends requests once. After an error, the next ones go to the broker that answers first.
    pub async fn ask_once<T>(&mut self, requests: impl AsyncFn(&mut Cluster) -> Result<T>) -> Result<T> {
        let mut broker = match self.broker.take() {
            Some(broker) => broker,
            None => self.any_broker.connect().await?,
        };
        let answer = requests(&mut broker).await?;
        self.broker = Some(broker);
        Ok(answer)
    }
}

/// The request for the current status.
pub fn describe_request() -> DescribeClusterRequest {
    BalanceCall::default().request()
}

/// The status that a response carries. The error is [`NoBalancer`] or a [`Refusal`], unless the reply is malformed.
pub fn status_in(response: &DescribeClusterResponse) -> Result<BalanceStatus> {
    let reply = BalanceCall::reply_in(response).context("the broker's reply is malformed")?;
    let reply = reply.ok_or(NoBalancer)?;
    let code = i16::try_from(reply.error_code).unwrap_or(-1);
    accepted("the request", code, Some(&reply.error_message))?;
    Ok(reply.status.context("the broker's reply has no status")?.into())
}

/// Whether a request that failed with this error may succeed later. An error of the connection counts as such.
pub fn is_passing(error: &Error) -> bool {
    let passes = |refusal: &Refusal| {
        matches!(
            ErrorCode::from_code(refusal.code()),
            ErrorCode::NotController
                | ErrorCode::NotLeaderOrFollower
                | ErrorCode::RequestTimedOut
                | ErrorCode::NetworkException
        )
    };
    !error.is::<NoBalancer>() && !error.is::<types::Check>() && error.downcast_ref().is_none_or(passes)
}

#[cfg(test)]
mod tests {
    use metadata::proto::BalanceReply;

    use super::*;

    fn refused(code: ErrorCode) -> Error {
        let reply = BalanceReply {
            error_code: code.code().into(),
            ..BalanceReply::default()
        };
        status_in(&BalanceCall::response(&reply)).unwrap_err()
    }

    #[test]
    fn a_cluster_without_a_balancer_is_recognised() {
        let kafka = status_in(&DescribeClusterResponse::default()).unwrap_err();
        assert_eq!(kafka.downcast_ref(), Some(&NoBalancer));
        assert!(!is_passing(&kafka));
    }

    #[test]
    fn an_election_passes_and_a_missing_permission_does_not() {
        assert!(is_passing(&refused(ErrorCode::NotController)));
        assert!(!is_passing(&refused(ErrorCode::ClusterAuthorizationFailed)));
    }
}
