//! Fetches from one broker of the source, over one connection.
//!
//! Between two requests, the link looks only at the partitions of the last response. It looks at all of them a few times
//! a second. So idle partitions don't slow a busy one.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use client::{Client, EARLIEST, FetchSession, FetchTarget, checked, topic_name};
use coordinators::milliseconds;
use metadata::record::uuid_from;
use mirror::{Answer, Problem, SourceOffsets, Step};
use replicas::Prefetch;
use tokio::sync::watch;
use tokio::task::yield_now;
use tokio::time::{Instant, sleep, sleep_until, timeout};
use types::{Backoff, ErrorCode, LeaderEpoch, Offset, TimestampMs};
use wire::messages::FetchResponse;
use wire::messages::fetch_response::PartitionData;

use super::led::Led;
use crate::Mirrors;
use crate::refusal::Refusal;
use crate::running::Running;
use crate::source::{CALL_TIMEOUT, Source, THROTTLE_MAX, list_offsets_request, listed_offsets};

/// How long the source may wait for records. A partition with a new leader here joins the session after this time.
const IDLE_WAIT: Duration = Duration::from_millis(200);
/// The wait while a partition is held back for its followers. It is also the least time of a round without records.
const SHORT_WAIT: Duration = Duration::from_millis(5);
/// The limit for a whole response. After a miss, the link asks for a quarter of the bytes.
const FETCH_TIMEOUT: Duration = Duration::from_secs(15);
/// The bytes of a link's first request. Each full response doubles them, up to the assignment's.
const FIRST_BYTES: usize = 512 << 10;
/// The first and the longest pause after a failed connection.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(50), Duration::from_secs(1));
/// A session is replaced after this time. The source then reports every partition, so no wrong offset lasts.
const SESSION_AGE: Duration = Duration::from_secs(10);
/// A connection to a broker that lacks a partition is replaced at this age. The name may have led to another broker.
const DOUBTED_AGE: Duration = Duration::from_secs(5);

/// The partitions that one broker of the source leads.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Assignment {
    pub(super) members: Vec<Member>,
    pub(super) response_bytes: usize,
}

#[derive(Debug, Clone)]
pub(super) struct Member {
    pub(super) led: Arc<Led>,
    pub(super) source_epoch: LeaderEpoch,
}

impl PartialEq for Member {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.led, &other.led) && self.source_epoch == other.source_epoch
    }
}

pub(super) struct Link {
    mirrors: Arc<Mirrors>,
    mirror: Arc<Running>,
    source: Arc<Source>,
    address: String,
    assignments: watch::Receiver<Assignment>,
    assigned: Assignment,
    session: FetchSession,
    session_ends_at: Instant,
    /// The members to look at before the next request, by index.
    due: BTreeSet<usize>,
    all_due_at: Instant,
    max_bytes: usize,
    /// The last response says that the broker doesn't have a partition.
    is_doubted: bool,
}

impl Link {
    pub(super) fn new(
        mirrors: &Arc<Mirrors>,
        mirror: &Arc<Running>,
        source: &Arc<Source>,
        address: &str,
        assignments: watch::Receiver<Assignment>,
    ) -> Self {
        Self {
            mirrors: Arc::clone(mirrors),
            mirror: Arc::clone(mirror),
            source: Arc::clone(source),
            address: address.to_owned(),
            assignments,
            assigned: Assignment::default(),
            session: FetchSession::default(),
            session_ends_at: Instant::now(),
            due: BTreeSet::new(),
            all_due_at: Instant::now(),
            max_bytes: FIRST_BYTES,
            is_doubted: false,
        }
    }

    pub(super) async fn run(mut self) {
        let (mut client, mut backoff) = (None, BACKOFF);
        loop {
            let Err(refusal) = self.round(&mut client).await else {
                backoff.reset();
                continue;
            };
            (client, self.max_bytes) = (None, (self.max_bytes / 4).max(FIRST_BYTES));
            self.reassign();
            for Member { led, .. } in &self.assigned.members {
                led.on_problem(&self.mirror, Problem::Unreachable(refusal.message.clone()), self.now());
            }
            sleep(backoff.next_pause()).await;
        }
    }

    fn now(&self) -> TimestampMs {
        self.mirrors.now()
    }

    async fn round(&mut self, client: &mut Option<Client>) -> Result<(), Refusal> {
        if std::mem::take(&mut self.is_doubted) && client.take_if(|client| client.age() >= DOUBTED_AGE).is_some() {
            self.source.resolve_again(&self.address);
            self.session.start_over();
        }
        let client = match client {
            Some(client) => client,
            None => client.insert(self.source.connect(&self.address).await?),
        };
        if self.assignments.has_changed().unwrap_or(false) {
            self.reassign();
        }
        let (began, asked_at) = (Instant::now(), self.now());
        if began >= self.session_ends_at {
            self.session_ends_at = began + SESSION_AGE;
            self.session.start_over();
        }
        let is_sweep = began >= self.all_due_at;
        if is_sweep {
            (self.due, self.all_due_at) = ((0..self.assigned.members.len()).collect(), began + IDLE_WAIT);
        }
        let lookups = self.plan();
        if !lookups.is_empty() {
            self.find_log_starts(client, lookups).await?;
            self.plan();
        }
        let wait = if self.due.is_empty() { IDLE_WAIT } else { SHORT_WAIT };
        let Some(request) = self.session.request(self.max_bytes.try_into().unwrap_or(i32::MAX)) else {
            if timeout(wait, self.assignments.changed()).await.is_ok() {
                self.reassign();
            }
            sleep_until(began + SHORT_WAIT).await;
            return Ok(());
        };
        let request = request.with_max_wait_ms(milliseconds(wait));
        let response = client
            .call_up_to(&request, self.session.version_max(), FETCH_TIMEOUT)
            .await?;
        let throttle = Duration::from_millis(response.throttle_time_ms.try_into().unwrap_or(0)).min(THROTTLE_MAX);
        let mut appended = 0;
        match checked(response.error_code) {
            Err(ErrorCode::FetchSessionIdNotFound | ErrorCode::InvalidFetchSessionEpoch)
                if request.session_epoch > 0 =>
            {
                self.session.start_over()
            }
            Err(code) => {
                return Err(Refusal::new(
                    code,
                    format!("{} answers Fetch with {}", self.address, code.name()),
                ));
            }
            Ok(()) => {
                appended = self.take(response, asked_at).await;
                // A throttled response is empty, whatever the source has.
                if is_sweep && throttle.is_zero() {
                    self.note_heard(asked_at);
                }
            }
        }
        if !throttle.is_zero() || appended == 0 {
            sleep_until((began + SHORT_WAIT).max(Instant::now() + throttle)).await;
        }
        Ok(())
    }

    fn reassign(&mut self) {
        self.assigned = self.assignments.borrow_and_update().clone();
        let targets = self.assigned.members.iter().map(|Member { led, .. }| FetchTarget {
            topic: topic_name(led.name.topic.as_str()),
            topic_id: uuid_from(&led.topic.source_topic_id).unwrap_or_default(),
            partition: led.name.partition.0,
        });
        self.session.set_targets(targets.collect());
        self.all_due_at = Instant::now();
    }

    /// Passes the next steps of the due members to the session. Those that are held back stay due. Returns those that
    /// need the source's log start.
    fn plan(&mut self) -> Vec<usize> {
        let (now, mut lookups) = (self.now(), Vec::new());
        self.due.retain(|at| {
            let step = self
                .assigned
                .members
                .get(*at)
                .and_then(|member| member.led.next(member.source_epoch, now));
            match step {
                Some(Step::Fetch(position)) => self.session.want(*at, Some(position)),
                Some(Step::Wait) | None => self.session.want(*at, None),
                Some(Step::FindLogStart) => lookups.push(*at),
            }
            matches!(step, None | Some(Step::FindLogStart))
        });
        lookups
    }

    async fn find_log_starts(&mut self, client: &mut Client, lookups: Vec<usize>) -> Result<(), Refusal> {
        let members: BTreeMap<_, _> = lookups
            .iter()
            .filter_map(|at| self.assigned.members.get(*at))
            .map(|member| (&member.led.name, member))
            .collect();
        let asked: Vec<_> = members
            .values()
            .map(|member| (member.led.name.clone(), member.source_epoch))
            .collect();
        let response = client
            .call(&list_offsets_request(&asked, EARLIEST), CALL_TIMEOUT)
            .await?;
        for (Member { led, .. }, start) in members
            .into_values()
            .zip(listed_offsets(&asked, &response).into_values())
        {
            match start {
                Ok(start) => led.on_log_start(&self.mirror, start, self.now()),
                Err(problem) => {
                    self.is_doubted |= matches!(problem, Problem::Refused(code) if is_elsewhere(code));
                    led.on_problem(&self.mirror, problem, self.now());
                }
            }
        }
        Ok(())
    }

    /// Appends the response's records, and returns their bytes.
    async fn take(&mut self, response: FetchResponse, asked_at: TimestampMs) -> usize {
        let (mut fetched, mut appended) = (0, 0);
        let answers = self.session.on_response(response);
        let has_records = |data: &PartitionData| data.records.as_ref().is_some_and(|it| !it.is_empty());
        let with_records = answers.iter().filter(|(_, (_, data))| has_records(data));
        let members = with_records.filter_map(|(at, _)| self.assigned.members.get(*at));
        let (written, mut prefetch) = (
            Vec::from_iter(members.map(|it| Arc::clone(&it.led.partition))),
            Prefetch::default(),
        );
        for (at, (asked, data)) in answers {
            let Some(Member { led, .. }) = self.assigned.members.get(at) else {
                continue;
            };
            let answer = answer_in(data);
            if let Answer::Records(_, records) = &answer {
                fetched += records.len();
                prefetch.before_append(&led.partition, written.iter().cloned());
            }
            self.is_doubted |= matches!(answer, Answer::Error(code) if is_elsewhere(code));
            let bytes = led.take(&self.mirrors, &self.mirror, (asked, asked_at), answer).await;
            self.due.insert(at);
            appended += bytes;
            if bytes > 0 {
                yield_now().await;
            }
        }
        self.mirror.fetching.count(appended, self.now());
        let throttled_from = Instant::now();
        self.mirrors.replicas.throttle_mirror(fetched).await;
        // Under a throttle, small responses keep the rate even.
        let max_bytes = if throttled_from.elapsed() > IDLE_WAIT {
            self.max_bytes / 2
        } else {
            self.max_bytes.max(fetched * 2)
        };
        self.max_bytes = max_bytes.min(self.assigned.response_bytes).max(FIRST_BYTES);
        appended
    }

    /// A partition that a session's response leaves out hasn't changed.
    fn note_heard(&self, asked_at: TimestampMs) {
        for Member { led, .. } in self.session.covered().filter_map(|at| self.assigned.members.get(at)) {
            let log_end = led.partition.gauges().log_end_offset;
            led.state.lock().following.on_heard(log_end, asked_at);
        }
    }
}

fn is_elsewhere(code: ErrorCode) -> bool {
    matches!(
        code,
        ErrorCode::NotLeaderOrFollower | ErrorCode::UnknownTopicOrPartition | ErrorCode::UnknownTopicId
    )
}

fn answer_in(data: PartitionData) -> Answer {
    let (start, end) = (Offset(data.log_start_offset), Offset(data.high_watermark));
    match checked(data.error_code) {
        Err(code) => Answer::Error(code),
        Ok(()) if data.diverging_epoch.end_offset >= 0 => Answer::Diverging,
        Ok(()) => Answer::Records(SourceOffsets { start, end }, data.records.unwrap_or_default()),
    }
}
