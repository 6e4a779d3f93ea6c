//! Chooses the broker for requests that any broker can answer.
//!
//! A change goes to the one broker that [`Router::any_broker`] names. Only connection attempts compete there, because a
//! failed request may have taken effect. A question can go to several brokers, with [`Router::ask_any`].
//!
//! A broker that is cut off from the active controller has old metadata, and its changes time out. Klamm's brokers say
//! so when a client connects. Such a broker is chosen only if there is no other.

use std::collections::BTreeSet;
use std::time::Duration;

use futures::StreamExt as _;
use futures::future::BoxFuture;
use futures::stream::{BoxStream, FuturesUnordered};
use tokio::time::{Instant, sleep, timeout, timeout_at};
use wire::messages::{DescribeClusterRequest, DescribeClusterResponse};

use super::Router;
use crate::{Call, Client, ClientError, Reply, host_port};

/// The first broker has this time to answer before the others are tried. That usually saves them a login.
const HEAD_START: Duration = Duration::from_millis(250);
/// The head start of the bootstrap servers over their fallbacks.
const BOOTSTRAP_HEAD_START: Duration = Duration::from_millis(100);
/// The [`patience`] with the default timeout.
const PATIENCE_MIN: Duration = Duration::from_secs(3);
/// A question also goes to the next broker after this time without an answer.
pub(super) const ASK_NEXT_AFTER: Duration = Duration::from_millis(400);
/// A question is open with at most this many brokers at a time.
const ASKED_MAX: usize = 4;
/// The first version of DescribeCluster that can list fenced brokers.
const VERSION_WITH_FENCED: i16 = 2;

/// How long a client waits for a connection that it can do without. A longer timeout raises it.
pub fn patience(timeout: Duration) -> Duration {
    (timeout / 4).max(PATIENCE_MIN).min(timeout)
}

/// The outcome of connecting to one of several addresses.
#[derive(Debug)]
pub struct Attempt {
    /// The address's position in the list.
    pub rank: usize,
    /// The connection, or why there is none.
    pub result: Result<Client, ClientError>,
}

impl Router {
    /// Connects to all bootstrap servers at the same time, and a little later to the `fallbacks`. The fastest comes first.
    /// Drop the stream before the next login, because an unfinished attempt may hold the lock on the OAuth token.
    pub fn bootstrap<'a>(&'a self, fallbacks: &'a [String], wait: Duration) -> BoxStream<'a, Attempt> {
        let mut addresses = Vec::from_iter(&self.bootstrap);
        for address in fallbacks {
            if !addresses.contains(&address) {
                addresses.push(address);
            }
        }
        let attempts = FuturesUnordered::new();
        for (rank, address) in addresses.into_iter().enumerate() {
            let delay = (rank >= self.bootstrap.len()).then_some(BOOTSTRAP_HEAD_START);
            attempts.push(self.attempt(rank, address, delay, wait));
        }
        Box::pin(attempts)
    }

    /// Replaces a connection to a cut-off broker by one to another broker of its cluster, if one has a controller.
    /// The cut-off broker has the time `limit` to list the others.
    pub fn leave_if_cut_off<'a>(&'a self, client: &'a mut Client, limit: Duration) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            if !client.is_cut_off() {
                return;
            }
            let Some(listed) = describe(client, limit).await else {
                return;
            };
            let mut others = BTreeSet::from_iter(self.bootstrap.clone());
            others.extend(listed.brokers.iter().map(|it| host_port(&it.host, it.port)));
            let (id, wait) = (&listed.cluster_id, patience(self.timeout) / 2);
            let mut attempts = FuturesUnordered::new();
            for address in others {
                attempts.push(async move {
                    let mut other = self.open(&address, wait).await.ok().filter(|it| !it.is_cut_off())?;
                    // An advertised address can mean another host from here. A broker without any metadata has no id
                    // and lists no brokers, so the address is then one of the bootstrap servers.
                    let found = describe(&mut other, wait).await?;
                    (id.is_empty() || found.cluster_id == *id).then_some(other)
                });
            }
            while let Some(attempt) = attempts.next().await {
                if let Some(other) = attempt {
                    *client = other;
                    return;
                }
            }
        })
    }

    /// A broker that is connected already, or else accepts a connection. `None` if no broker is known.
    pub fn any_broker(&self) -> BoxFuture<'_, Result<Option<i32>, ClientError>> {
        Box::pin(async move {
            if let Some((id, client)) = self.take_connected() {
                self.give_back(client);
                return Ok(Some(id));
            }
            let (ids, addresses): (Vec<_>, Vec<_>) = self.state.lock().brokers.clone().into_iter().unzip();
            let Some(best) = self.open_best(&addresses, self.timeout).await else {
                return Ok(None);
            };
            let client = best.result?;
            self.close_idle(client.address());
            self.give_back(client);
            Ok(ids.get(best.rank).copied())
        })
    }

    /// Learns whether the choice of [`Self::any_broker`] has been cut off since it was connected. Only a timeout is an error.
    pub async fn greet_again(&self) -> Result<(), ClientError> {
        if let Some((_, mut client)) = self.take_connected() {
            match client.greet_again(self.timeout).await {
                Ok(()) => self.give_back(client),
                Err(error @ ClientError::Timeout { .. }) => return Err(error),
                Err(_) => {}
            }
        }
        Ok(())
    }

    /// Connects to a bootstrap server or a known broker. Each `turn` prefers the next of them. `None` if there is none.
    pub async fn open_any(&self, turn: usize, wait: Duration) -> Option<Result<Client, ClientError>> {
        let mut addresses = self.bootstrap.clone();
        add_missing(&mut addresses, &self.addresses());
        let first = turn.checked_rem(addresses.len())?;
        addresses.rotate_left(first);
        Some(self.open_best(&addresses, wait).await?.result)
    }

    /// Asks some known brokers, and then the bootstrap servers. Returns the first answer, or all failures. Several
    /// brokers may get the request, so it must change nothing.
    pub fn ask_any<'a>(&'a self, call: Call<'a>) -> BoxFuture<'a, Result<Reply, Vec<ClientError>>> {
        Box::pin(async move {
            let addresses = self.addresses_in_turn();
            let (mut left, mut calls, mut failures) = (addresses.iter(), FuturesUnordered::new(), Vec::new());
            loop {
                if calls.len() < ASKED_MAX
                    && let Some(address) = left.next()
                {
                    calls.push(self.send(address, call, self.timeout));
                }
                match timeout(ASK_NEXT_AFTER, calls.next()).await {
                    Ok(Some(Ok(reply))) => return Ok(reply),
                    Ok(Some(Err(failure))) => failures.push(failure),
                    Ok(None) => return Err(failures),
                    Err(_) => {}
                }
            }
        })
    }

    fn addresses(&self) -> Vec<String> {
        self.state.lock().brokers.values().cloned().collect()
    }

    fn addresses_in_turn(&self) -> Vec<String> {
        let mut addresses = self.addresses();
        let turn = &mut self.state.lock().turn;
        *turn = (*turn + 1) % addresses.len().max(1);
        addresses.rotate_left(*turn);
        addresses.truncate(ASKED_MAX - 1);
        add_missing(&mut addresses, &self.bootstrap);
        addresses
    }

    /// Takes out the idle connection to the first broker that isn't cut off.
    fn take_connected(&self) -> Option<(i32, Client)> {
        for id in self.ids() {
            match self.address(id).and_then(|address| self.take_idle(&address)) {
                Some(client) if client.is_cut_off() => self.give_back(client),
                Some(client) => return Some((id, client)),
                None => {}
            }
        }
        None
    }

    /// Connects to the first address. If that broker fails, is slow or is cut off, all the others are tried.
    fn open_best<'a>(&'a self, addresses: &'a [String], wait: Duration) -> BoxFuture<'a, Option<Attempt>> {
        Box::pin(async move {
            let (mut attempts, mut others) = (FuturesUnordered::new(), addresses.iter().enumerate().skip(1));
            attempts.push(self.attempt(0, addresses.first()?, None, wait));
            let (mut best, mut until) = (None::<Attempt>, Instant::now() + HEAD_START);
            loop {
                let is_connected = best.as_ref().is_some_and(|best| best.result.is_ok());
                match timeout_at(until, attempts.next()).await {
                    Ok(Some(next)) if next.result.as_ref().is_ok_and(|it| !it.is_cut_off()) => return Some(next),
                    Ok(Some(_)) if is_connected => {}
                    Ok(Some(next)) => (best, until) = (Some(next), Instant::now() + patience(wait) / 2),
                    Err(_) if !is_connected => until += wait.max(HEAD_START),
                    Ok(None) | Err(_) => return best,
                }
                for (rank, address) in &mut others {
                    attempts.push(self.attempt(rank, address, None, wait));
                }
            }
        })
    }

    async fn attempt(&self, rank: usize, address: &str, delay: Option<Duration>, wait: Duration) -> Attempt {
        if let Some(delay) = delay {
            sleep(delay).await;
        }
        let result = self.open(address, wait).await;
        Attempt { rank, result }
    }
}

fn add_missing(addresses: &mut Vec<String>, more: &[String]) {
    for address in more {
        if !addresses.contains(address) {
            addresses.push(address.clone());
        }
    }
}

async fn describe(client: &mut Client, limit: Duration) -> Option<DescribeClusterResponse> {
    let with_fenced = client.version_of::<DescribeClusterRequest>(i16::MAX) >= Some(VERSION_WITH_FENCED);
    let request = DescribeClusterRequest::default().with_include_fenced_brokers(with_fenced);
    client.call(&request, limit).await.ok().filter(|it| it.error_code == 0)
}
