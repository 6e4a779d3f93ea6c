//! A connection to any one broker. It moves to another broker when its own dies, freezes or loses the controller.

use std::time::Duration;

use admin::connection::{Cluster, Connection};
use anyhow::{Error, Result, anyhow};
use client::{ClientError, ConnectError};
use futures::StreamExt as _;
use futures::future::BoxFuture;
use tokio::time::{Instant, timeout};

use super::topology::Broker;

/// The longest wait for a connection with its login.
pub(super) const CONNECT_WAIT: Duration = Duration::from_secs(4);
/// The longest wait for a response.
pub(super) const ANSWER_WAIT: Duration = Duration::from_secs(10);
/// How many known brokers are tried beside the bootstrap servers.
const FALLBACKS_MAX: usize = 5;
/// The pause after a search for a broker that has a controller. Each search logs in to all brokers.
const SEARCH_PAUSE: Duration = Duration::from_secs(5);

/// A connection that is opened when it is needed.
#[derive(Debug, Default)]
pub(super) struct Link {
    cluster: Option<Cluster>,
    searched: Option<Instant>,
}

impl Link {
    /// Runs `question`, and returns its answer and duration. If the open connection fails, or is silent for longer than
    /// `patience`, the question is repeated on a new one.
    pub(super) async fn ask<T>(
        &mut self,
        connection: &Connection,
        known: &[Broker],
        patience: Duration,
        question: impl for<'a> Fn(&'a mut Cluster) -> BoxFuture<'a, Result<T>>,
    ) -> Result<(T, Duration)> {
        if let Some(cluster) = &mut self.cluster
            && matches!(timeout(patience, cluster.greet_again()).await, Ok(Ok(())))
        {
            if cluster.is_cut_off() && self.searched.is_none_or(|at| at.elapsed() >= SEARCH_PAUSE) {
                cluster.leave_if_cut_off(&connection.router()).await;
                self.searched = Some(Instant::now());
            }
            let started = Instant::now();
            match timeout(patience, question(cluster)).await {
                Ok(Err(error)) if error.is::<ClientError>() => {}
                Ok(answer) => return Ok((answer?, started.elapsed())),
                Err(_) => {}
            }
        }
        self.cluster = None;
        let cluster = self.cluster.insert(connect(connection, known).await?);
        cluster.leave_if_cut_off(&connection.router()).await;
        let started = Instant::now();
        Ok((question(cluster).await?, started.elapsed()))
    }

    /// Asks further questions on this connection.
    pub(super) fn move_to(&mut self, cluster: Cluster) {
        self.cluster = Some(cluster);
    }
}

/// Whether a broker has refused the credentials.
pub(super) fn is_login_refused(error: &Error) -> bool {
    matches!(
        error.downcast_ref(),
        Some(ClientError::Security(ConnectError::Refused(_)))
    )
}

/// Connects to the server that answers first. If none does, the error is that of the first bootstrap server.
async fn connect(connection: &Connection, known: &[Broker]) -> Result<Cluster> {
    let fallbacks = Vec::from_iter(known.iter().take(FALLBACKS_MAX).map(Broker::address));
    let router = connection.router();
    let mut attempts = router.bootstrap(&fallbacks, connection.timeout().min(CONNECT_WAIT));
    let mut failure = anyhow!("no broker responds");
    while let Some(attempt) = attempts.next().await {
        match (attempt.rank, attempt.result) {
            (_, Ok(client)) => return Ok(Cluster::new(client, connection.timeout().min(ANSWER_WAIT))),
            (_, Err(error @ ClientError::Security(ConnectError::Refused(_)))) => return Err(error.into()),
            (0, Err(error)) => failure = error.into(),
            (_, Err(_)) => {}
        }
    }
    Err(failure)
}
