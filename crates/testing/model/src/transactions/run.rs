//! Runs the transaction model with one seed, and checks the result.

use std::collections::BTreeMap;

use coordinator::CoordinatorShard;
use rand::RngExt;
use types::{MarkerAttempt, TimestampMs, TopicPartition, TransactionMarker, TransactionVersion};

use super::checks::{History, Stage};
use super::coordinator_log::CoordinatorLog;
use super::events::{Event, Events, SentMarker};
use super::instance::Instance;
use super::partition_log::PartitionLog;
use crate::Violation;

/// At this time all producer instances die, so they handle no later response.
const LAST_RESPONSE: TimestampMs = TimestampMs(4_000);
/// The time until which timers fire: long after the last transaction timeout, and before the transactional id expires.
const LAST_TIMER: TimestampMs = TimestampMs(60_000);

/// The settings of a run.
#[derive(Debug, Clone, Copy)]
pub struct Plan {
    /// The transaction protocol of all instances. With `None`, each instance picks one at random.
    pub version: Option<TransactionVersion>,
}

/// Statistics of a run without violations.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Totals {
    /// The number of confirmed commits.
    pub commits: usize,
    /// The number of commits that were requested by fenced producer instances.
    pub fenced_commits: usize,
    /// Whether the producer epochs ran out, so that the coordinator assigned a new producer id.
    pub has_new_producer_id: bool,
}

#[derive(Debug)]
pub(super) struct Run {
    plan: Plan,
    events: Events,
    pub(super) coordinator: CoordinatorLog,
    pub(super) partitions: BTreeMap<TopicPartition, PartitionLog>,
    pub(super) instances: Vec<Instance>,
    pub(super) history: History,
}

/// Runs the model once. The seed determines the order of events.
///
/// # Errors
/// The first violated guarantee, with the events that led to it.
pub fn run(plan: Plan, seed: u64) -> Result<Totals, Violation> {
    let mut events = Events::new(seed);
    events.within(1, Event::Start);
    for (fault, most) in [(Event::Start, 4), (Event::Failover, 6), (Event::Election, 4)] {
        for _ in 0..events.dice.random_range(0..=most) {
            events.within(LAST_RESPONSE.0, fault.clone());
        }
    }
    let level = match plan.version {
        Some(TransactionVersion::V2) => 2,
        Some(TransactionVersion::V1) | None => events.dice.random_range(0..=2),
    };
    let coordinator = CoordinatorLog::new(level, events.dice.random_range(32_760..32_766))?;
    let mut run = Run {
        plan,
        events,
        coordinator,
        partitions: BTreeMap::new(),
        instances: Vec::new(),
        history: History::default(),
    };
    let mut trace = Vec::new();
    run.take_all(&mut trace).map_err(|mut violation| {
        violation
            .why
            .extend(trace.iter().map(|(at, event)| format!("\n{:>6} {event:?}", at.0)));
        violation
    })?;
    let count = |stage| {
        run.history
            .transactions
            .iter()
            .filter(|transaction| transaction.stage == stage)
            .count()
    };
    Ok(Totals {
        commits: count(Stage::Committed),
        fenced_commits: count(Stage::Fenced),
        has_new_producer_id: run.coordinator.live()?.previous_producer_id.is_some(),
    })
}

impl Run {
    fn take_all(&mut self, trace: &mut Vec<(TimestampMs, Event)>) -> Result<(), Violation> {
        loop {
            let deadline = self.coordinator.shard.next_deadline().filter(|at| *at < LAST_TIMER);
            let Some(event) = self.events.advance(deadline) else {
                return self.check_end();
            };
            trace.push((self.events.now, event.clone()));
            self.take(event)?;
            self.check()?;
        }
    }

    fn take(&mut self, event: Event) -> Result<(), Violation> {
        let Self {
            events,
            coordinator,
            partitions,
            instances,
            ..
        } = self;
        match event {
            Event::Request(caller, operation) => coordinator.on_request(caller, operation, events)?,
            Event::MarkerWritten(job, name) => coordinator.on_marker_written(job, name, events)?,
            Event::Replicated => coordinator.on_replicated(events)?,
            Event::Timer => coordinator.on_timer(events)?,
            Event::Failover => coordinator.fail_over(events)?,
            Event::Produce(batch) => events.send(partitions.entry(batch.to.clone()).or_default().on_produce(batch)),
            Event::Verified(batch, guard) => events.send(
                partitions
                    .entry(batch.to.clone())
                    .or_default()
                    .on_verified(&batch, Some(guard)),
            ),
            Event::Marker(sent) if sent.leader_epoch != events.leader_epoch => {
                if !sent.is_abandoned {
                    let (retries, leader_epoch) = (sent.retries + 1, events.leader_epoch);
                    events.send(Event::Marker(SentMarker {
                        retries,
                        leader_epoch,
                        ..sent
                    }));
                }
            }
            Event::Marker(SentMarker {
                job,
                to,
                retries,
                is_abandoned,
                ..
            }) => {
                let prepared_at = job.prepared_at;
                let attempt = Some(MarkerAttempt { prepared_at, retries });
                let marker = TransactionMarker { attempt, ..job.marker };
                if partitions.entry(to.clone()).or_default().on_marker(&marker) && !is_abandoned {
                    events.send(Event::MarkerWritten(job, to));
                }
            }
            Event::Election => {
                events.leader_epoch += 1;
                partitions.values_mut().for_each(|partition| partition.guards.clear());
            }
            Event::Start => {
                let version = self
                    .plan
                    .version
                    .unwrap_or_else(|| TransactionVersion::v2_if(events.dice.random()));
                instances.push(Instance::start(instances.len(), version, events));
            }
            Event::Response(call, result) => {
                let is_last = call.instance + 1 == instances.len();
                let instance = &mut instances[call.instance];
                let is_due = instance.call == call && events.now < LAST_RESPONSE;
                if is_due && !instance.on_response(result, &mut self.history, events) && is_last {
                    events.within(10, Event::Start);
                }
            }
        }
        Ok(())
    }
}
