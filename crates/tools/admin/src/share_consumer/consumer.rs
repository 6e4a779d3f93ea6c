//! The share consumer: starts the calls of its sessions, and gathers their answers.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::take;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Error, Result, anyhow};
use client::{Client, ClientError, Router};
use records::BatchError;
use tokio::sync::{Notify, oneshot, watch};
use tokio::task::{AbortHandle, JoinError, JoinSet};
use tokio::time::{Instant, sleep, sleep_until, timeout};
use types::{ErrorCode, TopicId};

use super::acks::{Ack, AckOutcome};
use super::acquired::ShareRecord;
use super::any_broker::{AnyBroker, is_final};
use super::backoff::Backoff;
use super::call::{Answer, Call, Member};
use super::membership::Membership;
use super::options::ShareOptions;
use super::routes::{Place, Routes, follow_leaders};
use super::session::Session;
use crate::connection::Connection;
use crate::error_advice::{Refusal, accepted};
use crate::message_fields::str_bytes;

/// The longest wait of a fetch while a partition may be about to move to its leader.
const SHORT_WAIT: Duration = Duration::from_millis(40);
/// A call that is this late makes the member look up the leaders, in case its leader is frozen or cut off.
const OVERDUE: Duration = Duration::from_millis(250);
/// How long closing waits for a leader. The end of the connection closes a session as well.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);

/// What a poll has brought.
#[derive(Debug, Default)]
pub struct Polled {
    /// The records that the member has acquired.
    pub records: Vec<ShareRecord>,
    /// The results of earlier acknowledgements.
    pub outcomes: Vec<AckOutcome>,
}

/// A member of a share group. Dropping it is like a crash: its connections end, and it doesn't leave the group.
#[derive(Debug)]
pub struct ShareConsumer {
    member: Arc<Member>,
    router: Arc<Router>,
    routes: watch::Receiver<Routes>,
    /// Makes `follow_leaders` look up the leaders.
    doubt: Arc<Notify>,
    leave: oneshot::Sender<()>,
    /// The heartbeats and the lookups of leaders. They only end with a final error, or after `leave`.
    background: JoinSet<Result<()>>,
    lookups: AbortHandle,
    leaders: BTreeMap<i32, Leader>,
    calls: JoinSet<Ended>,
    ready: Polled,
    /// The error for the next poll that has nothing else to return.
    failure: Option<Error>,
    /// Why a background task has ended. All later polls fail.
    ended: Option<String>,
    lock_timeout: Option<Duration>,
    record_limit: Option<i32>,
}

/// A broker that leads, or has led, some of the member's partitions.
#[derive(Debug, Default)]
struct Leader {
    wanted: BTreeSet<Place>,
    session: Session,
    /// `None` also while a call has the connection.
    client: Option<Client>,
    backoff: Backoff,
    /// Set if the last call had an error. The next fetch waits for this time.
    retry_at: Option<Instant>,
    /// The part of the record limit that the call in flight has, or that the next one gets.
    share: i32,
    /// When the last fetch was started.
    fetched_at: Option<Instant>,
}

impl Leader {
    fn may_fetch(&self, now: Instant) -> bool {
        !self.wanted.is_empty() && !self.session.is_busy() && self.retry_at.is_none_or(|at| at <= now)
    }

    fn next_acks(&mut self) -> Option<Call> {
        self.session.next_call(&BTreeSet::new(), Duration::ZERO)
    }
}

/// The leader's id, and how its call has ended.
type Ended = (i32, Result<(Client, Answer)>);

impl ShareConsumer {
    /// Joins the group. The assignment may still be empty. Fails after the connection's timeout.
    pub async fn join(connection: &Connection, options: ShareOptions) -> Result<Self> {
        // A wrong address or password ends the command at once, with the advice that all commands give.
        drop(connection.connect().await?);
        let router = Arc::new(connection.router_as(&options.client_id));
        let id = str_bytes(&TopicId(connection.new_id()).to_string());
        let member = Arc::new(Member { id, options });
        let ((sender, routes), doubt) = (watch::channel(Routes::default()), Arc::new(Notify::new()));
        let mut background = JoinSet::new();
        let broker = AnyBroker::new(&router);
        let lookups = follow_leaders(broker, Arc::clone(&member), sender.clone(), Arc::clone(&doubt));
        let lookups = background.spawn(lookups);
        let mut membership = Membership::new(Arc::clone(&member), &router, sender, Arc::clone(&doubt));
        membership
            .heartbeat_until(Some(Instant::now() + router.timeout()))
            .await?;
        let (leave, left) = oneshot::channel();
        background.spawn(membership.run(left));
        Ok(Self {
            member,
            router,
            routes,
            doubt,
            leave,
            background,
            lookups,
            leaders: BTreeMap::new(),
            calls: JoinSet::new(),
            ready: Polled::default(),
            failure: None,
            ended: None,
            lock_timeout: None,
            record_limit: None,
        })
    }

    /// The id by which the coordinator and the leaders know the member.
    pub fn member_id(&self) -> &str {
        &self.member.id
    }

    /// How long the member may hold a record, according to the last answer of a leader.
    pub fn lock_timeout(&self) -> Option<Duration> {
        self.lock_timeout
    }

    /// From now on, all fetches under way acquire at most `most` records together. A caller that needs only a few
    /// records sets what it still needs before each poll. Each surplus record would lose one of its deliveries.
    pub fn limit_records(&mut self, most: i32) {
        self.record_limit = Some(most);
    }

    /// Fetches records, and sends the queued acknowledgements with the fetch. Returns as soon as there are records or
    /// outcomes, or with neither after `patience`. Lost leaders and coordinators are retried for ever. Cancel-safe.
    pub async fn poll(&mut self, patience: Duration) -> Result<Polled> {
        let mut deadline = std::pin::pin!(sleep(patience));
        while self.has_nothing() {
            if let Some(reason) = &self.ended {
                return Err(anyhow!("{reason}"));
            }
            let retry_at = self.start_fetches();
            tokio::select! {
                biased;
                Some(ended) = self.calls.join_next() => self.on_ended(ended),
                Some(ended) = self.background.join_next() => self.on_background_ended(ended),
                Ok(()) = self.routes.changed() => self.routes.mark_changed(),
                () = sleep_until(retry_at.unwrap_or_else(Instant::now)), if retry_at.is_some() => {}
                () = &mut deadline => break,
            }
            while let Some(ended) = self.calls.try_join_next() {
                self.on_ended(ended);
            }
        }
        let has_results = !(self.ready.records.is_empty() && self.ready.outcomes.is_empty());
        match self.failure.take_if(|_| !has_results) {
            Some(error) => Err(error),
            None => Ok(take(&mut self.ready)),
        }
    }

    /// Queues an acknowledgement for the next poll or commit. It replaces a queued one of the same record.
    pub fn acknowledge(&mut self, record: &ShareRecord, ack: Ack) {
        let leader = self.leaders.entry(record.leader).or_default();
        leader.session.acknowledge(record, ack, &mut self.ready);
    }

    /// Sends the queued acknowledgements, and waits for the outcomes of all that are under way. Cancel-safe.
    pub async fn commit(&mut self) -> Vec<AckOutcome> {
        while self.leaders.values().any(|leader| leader.session.has_acks()) {
            self.start_calls(Leader::next_acks);
            let Some(ended) = self.calls.join_next().await else {
                break;
            };
            self.on_ended(ended);
        }
        take(&mut self.ready.outcomes)
    }

    /// Commits, closes the sessions and leaves the group. The leaders release the records that the member still holds.
    pub async fn close(mut self) -> Vec<AckOutcome> {
        let outcomes = self.commit().await;
        // A fetch that still waits could acquire records after its session has ended. They would stay locked.
        self.finish_calls(self.member.options.max_wait + CLOSE_TIMEOUT).await;
        self.start_calls(|leader| leader.session.last_call());
        self.finish_calls(CLOSE_TIMEOUT).await;
        self.lookups.abort();
        if self.leave.send(()).is_ok() {
            while let Some(ended) = self.background.join_next().await {
                tracing::debug!(?ended, "a task of the share consumer has ended");
            }
        }
        outcomes
    }

    fn has_nothing(&self) -> bool {
        self.ready.records.is_empty() && self.ready.outcomes.is_empty() && self.failure.is_none()
    }

    /// Starts a call on each idle leader. Returns when the first of those that are backing off may be called.
    fn start_fetches(&mut self) -> Option<Instant> {
        let is_complete = {
            let routes = self.routes.borrow_and_update();
            if routes.has_changed() {
                self.leaders.values_mut().for_each(|leader| leader.wanted.clear());
                for (id, wanted) in routes.by_leader() {
                    self.leaders.entry(id).or_default().wanted = wanted;
                }
            }
            routes.is_complete()
        };
        let is_failing = |leader: &Leader| leader.retry_at.is_some() && !leader.wanted.is_empty();
        let (now, options, limit) = (Instant::now(), &self.member.options, self.record_limit);
        let is_scarce = limit.is_some_and(|limit| share_out(&mut self.leaders, limit, options.max_records, now));
        let mut wait = options.max_wait;
        if is_scarce || !is_complete || self.leaders.values().any(is_failing) {
            wait = wait.min(SHORT_WAIT);
        }
        self.start_calls(|leader| {
            if !leader.may_fetch(now) || (limit.is_some() && leader.share == 0) {
                return leader.next_acks();
            }
            leader.fetched_at = Some(now);
            let call = leader.session.next_call(&leader.wanted, wait)?;
            let record_limit = limit.map(|_| leader.share);
            Some(Call { record_limit, ..call })
        });
        let retries = self.leaders.values().filter_map(|leader| leader.retry_at);
        retries.filter(|at| *at > now).min()
    }

    fn start_calls(&mut self, mut next: impl FnMut(&mut Leader) -> Option<Call>) {
        for (&id, leader) in &mut self.leaders {
            let Some(call) = next(leader) else { continue };
            let client = leader.client.take();
            let (member, router) = (Arc::clone(&self.member), Arc::clone(&self.router));
            let doubt = Arc::clone(&self.doubt);
            let due = call.wait.unwrap_or_default();
            let exchange = async move {
                let mut client = match client {
                    Some(client) => client,
                    None => {
                        let address = router.address(id);
                        let address = address.ok_or_else(|| anyhow!("broker {id} is not in the cluster"))?;
                        router.open(&address, router.timeout()).await?
                    }
                };
                let answer = call.send(&mut client, &member, router.timeout()).await?;
                accepted(
                    "reading from the share group",
                    answer.error_code,
                    answer.error_message.as_deref(),
                )?;
                Ok((client, answer))
            };
            self.calls
                .spawn(async move { (id, watched(exchange, due, &doubt).await) });
        }
    }

    async fn finish_calls(&mut self, patience: Duration) {
        let all = async {
            while let Some(ended) = self.calls.join_next().await {
                self.on_ended(ended);
            }
        };
        drop(timeout(patience, all).await);
    }

    fn on_ended(&mut self, ended: Result<Ended, JoinError>) {
        let (id, result) = match ended {
            Ok(ended) => ended,
            Err(error) => return self.on_background_ended(Err(error)),
        };
        let leader = self.leaders.entry(id).or_default();
        leader.share = 0;
        let held = self.ready.records.len();
        let errors = match result {
            Ok((client, answer)) => {
                leader.client = Some(client);
                let lock_ms = u64::try_from(answer.lock_timeout_ms).ok().filter(|millis| *millis > 0);
                self.lock_timeout = lock_ms.map(Duration::from_millis).or(self.lock_timeout);
                let routes = self.routes.borrow();
                leader.session.on_answer(id, answer, &routes.names, &mut self.ready)
            }
            Err(error) => {
                leader.session.on_failure(code_of(&error), &mut self.ready);
                vec![error]
            }
        };
        if errors.is_empty() {
            (leader.retry_at, leader.backoff) = (None, Backoff::default());
            return;
        }
        // A failing partition doesn't slow down the others on its leader.
        let pause = leader.backoff.on_failure();
        let has_records = self.ready.records.len() > held;
        leader.retry_at = Some(Instant::now() + if has_records { Duration::ZERO } else { pause });
        self.doubt.notify_one();
        for error in errors {
            if is_final(&error) || error.is::<BatchError>() {
                self.failure = Some(error);
            } else {
                tracing::debug!(%error, leader = id, "repeating the fetch");
            }
        }
    }

    fn on_background_ended(&mut self, ended: Result<Result<()>, JoinError>) {
        if let Err(error) = ended.unwrap_or_else(|error| Err(error.into())) {
            self.ended = Some(format!("{error:#}"));
            self.failure = Some(error);
        }
    }
}

/// Divides what the calls in flight leave of `limit` among the idle leaders, first those that have waited longest.
/// Returns whether the leaders get less than `each` records, so that they must take turns quickly.
fn share_out(leaders: &mut BTreeMap<i32, Leader>, limit: i32, each: i32, now: Instant) -> bool {
    let mut left = leaders
        .values()
        .fold(limit, |left, leader| left.saturating_sub(leader.share));
    let active = leaders.values().filter(|leader| !leader.wanted.is_empty()).count();
    let mut idle: Vec<&mut Leader> = leaders.values_mut().filter(|leader| leader.may_fetch(now)).collect();
    idle.sort_by_key(|leader| leader.fetched_at);
    for (waiting, leader) in (1..=idle.len() as i32).rev().zip(idle) {
        leader.share = if left > 0 {
            each.min((left - 1) / waiting + 1)
        } else {
            0
        };
        left -= leader.share;
    }
    active > 1 && limit / (active as i32) < each
}

/// Awaits a call. While it is overdue, the leaders are looked up again and again.
async fn watched<T>(call: impl Future<Output = T>, due: Duration, doubt: &Notify) -> T {
    let (mut call, mut patience) = (std::pin::pin!(call), due + OVERDUE);
    loop {
        if let Ok(ended) = timeout(patience, &mut call).await {
            return ended;
        }
        doubt.notify_one();
        patience = OVERDUE;
    }
}

/// The error code that the acknowledgements of a failed call get.
fn code_of(error: &Error) -> ErrorCode {
    match (error.downcast_ref::<Refusal>(), error.downcast_ref()) {
        (Some(refusal), _) => ErrorCode::from_code(refusal.code()),
        (_, Some(ClientError::Unsupported { .. } | ClientError::Encode { .. })) => ErrorCode::UnsupportedVersion,
        (_, Some(ClientError::Timeout { .. })) => ErrorCode::RequestTimedOut,
        _ => ErrorCode::NetworkException,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_leaders_share_a_record_limit_and_take_turns_for_a_small_one() {
        let now = Instant::now();
        let shares = |limit: i32, in_flight: i32| {
            let mut leaders: BTreeMap<i32, Leader> = (1..=3).map(|id| (id, Leader::default())).collect();
            for (id, leader) in &mut leaders {
                leader.wanted.insert((types::Uuid::nil(), *id));
                leader.fetched_at = (*id == 1).then_some(now);
                if *id == 3 && in_flight > 0 {
                    leader.session.next_call(&leader.wanted, SHORT_WAIT).unwrap();
                    leader.share = in_flight;
                }
            }
            let is_scarce = share_out(&mut leaders, limit, 100, now);
            (
                leaders.values().map(|leader| leader.share).collect::<Vec<_>>(),
                is_scarce,
            )
        };
        assert_eq!(shares(1, 0), (vec![0, 1, 0], true));
        assert_eq!(shares(10, 0), (vec![3, 4, 3], true));
        assert_eq!(shares(10, 7), (vec![1, 2, 7], true));
        assert_eq!(shares(2, 7), (vec![0, 0, 7], true));
        assert_eq!(shares(i32::MAX, 0), (vec![100; 3], false));
    }
}
