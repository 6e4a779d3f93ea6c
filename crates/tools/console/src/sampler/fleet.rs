//! A connection to each broker, for requests that go to all of them at once.
//!
//! SAMPLER-4: a dead or frozen broker delays one poll, by the patience. Later polls don't wait for it until it answers.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use admin::connection::Connection;
use client::{Client, ClientError};
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};
use wire::protocol::Request;

use super::link::{ANSWER_WAIT, CONNECT_WAIT};
use super::topology::Broker;

/// A poll waits at least this long for a broker.
const PATIENCE_MIN: Duration = Duration::from_secs(1);
/// A poll waits this many times as long as the slowest recent answer took.
const PATIENCE_FACTOR: u32 = 3;

/// The connections of one stage. `T` is the type of the responses.
pub(super) struct Fleet<T> {
    members: BTreeMap<i32, Member>,
    running: JoinSet<Outcome<T>>,
    slowest: Duration,
}

#[derive(Default)]
struct Member {
    address: String,
    client: Option<Client>,
    is_busy: bool,
    is_failing: bool,
}

struct Outcome<T> {
    broker: i32,
    result: Result<(Client, Vec<T>, Duration), ClientError>,
}

/// What the brokers have answered in one poll.
pub(super) struct Poll<T> {
    /// The responses of each broker in the order of its requests, or its failure. Slow brokers are missing.
    pub(super) answers: BTreeMap<i32, Result<Vec<T>, ClientError>>,
    /// How long the slowest of these responses took.
    pub(super) work: Duration,
}

impl<T: Send + 'static> Fleet<T> {
    /// Creates a fleet without connections.
    pub(super) fn new() -> Self {
        Self {
            members: BTreeMap::new(),
            running: JoinSet::new(),
            slowest: Duration::ZERO,
        }
    }

    /// Sends each of the `brokers` its requests.
    pub(super) async fn ask<R: Request<Response = T> + Send + Sync + 'static>(
        &mut self,
        connection: &Connection,
        brokers: &[Broker],
        mut requests: BTreeMap<i32, Vec<R>>,
    ) -> Poll<T> {
        let mut poll = Poll {
            answers: BTreeMap::new(),
            work: Duration::ZERO,
        };
        while let Some(Ok(outcome)) = self.running.try_join_next() {
            self.settle(outcome, &mut poll, false);
        }
        self.members
            .retain(|id, member| member.is_busy || brokers.iter().any(|broker| broker.id == *id));
        let (mut asked, mut awaited) = (BTreeSet::new(), BTreeSet::new());
        for broker in brokers {
            let member = self.members.entry(broker.id).or_default();
            let Some(requests) = requests.remove(&broker.id).filter(|_| !member.is_busy) else {
                continue;
            };
            let (id, address, connection) = (broker.id, broker.address(), connection.clone());
            let client = member.client.take().filter(|_| member.address == address);
            (member.address, member.is_busy) = (address.clone(), true);
            asked.insert(id);
            awaited.extend((!member.is_failing).then_some(id));
            self.running.spawn(async move {
                let result = exchange(&connection, &address, client, &requests).await;
                Outcome { broker: id, result }
            });
        }
        let patience = std::mem::take(&mut self.slowest).saturating_mul(PATIENCE_FACTOR);
        let deadline = Instant::now() + patience.max(PATIENCE_MIN);
        while !awaited.is_empty()
            && let Ok(Some(Ok(outcome))) = timeout_at(deadline, self.running.join_next()).await
        {
            awaited.remove(&outcome.broker);
            let is_current = asked.contains(&outcome.broker);
            self.settle(outcome, &mut poll, is_current);
        }
        poll
    }

    /// Takes a connection back. Responses to an earlier poll are dropped, because their time is unknown.
    fn settle(&mut self, outcome: Outcome<T>, poll: &mut Poll<T>, is_current: bool) {
        let member = self.members.entry(outcome.broker).or_default();
        (member.is_busy, member.is_failing) = (false, outcome.result.is_err());
        match outcome.result {
            Ok((client, responses, work)) => {
                member.client = Some(client);
                self.slowest = self.slowest.max(work);
                if is_current {
                    poll.work = poll.work.max(work);
                    poll.answers.insert(outcome.broker, Ok(responses));
                }
            }
            Err(error) => drop(poll.answers.insert(outcome.broker, Err(error))),
        }
    }
}

/// Sends the requests. A broker closes idle connections, so a failure of `open` is followed by a new connection.
async fn exchange<R: Request + Sync>(
    connection: &Connection,
    address: &str,
    open: Option<Client>,
    requests: &[R],
) -> Result<(Client, Vec<R::Response>, Duration), ClientError> {
    let wait = connection.timeout().min(ANSWER_WAIT);
    if let Some(client) = open
        && let done @ (Ok(_) | Err(ClientError::Timeout { .. })) = call_each(client, requests, wait).await
    {
        return done;
    }
    let client = connection.router().open(address, wait.min(CONNECT_WAIT)).await?;
    call_each(client, requests, wait).await
}

async fn call_each<R: Request + Sync>(
    mut client: Client,
    requests: &[R],
    wait: Duration,
) -> Result<(Client, Vec<R::Response>, Duration), ClientError> {
    let (started, mut responses) = (Instant::now(), Vec::new());
    for request in requests {
        responses.push(client.call(request, wait).await?);
    }
    Ok((client, responses, started.elapsed()))
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;
    use wire::messages::MetadataRequest;

    use super::*;

    #[tokio::test]
    async fn a_frozen_broker_is_waited_for_once_and_is_no_work() {
        let frozen = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let brokers = [Broker {
            id: 1,
            host: "127.0.0.1".to_owned(),
            port: frozen.local_addr().unwrap().port().into(),
            rack: None,
        }];
        let connection = Connection::to(brokers[0].address(), Duration::from_secs(60));
        let requests = || BTreeMap::from([(1, vec![MetadataRequest::default()])]);
        let mut fleet = Fleet::new();
        let first = fleet.ask(&connection, &brokers, requests()).await;
        assert!(first.answers.values().all(Result::is_err) && first.work.is_zero());
        assert!(fleet.ask(&connection, &brokers, requests()).now_or_never().is_some());
    }
}
