//! A member of the share group. It is killed every few seconds while it holds records, and then starts again.

use std::collections::BTreeMap;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use admin::brokers::Brokers;
use admin::groups::{at_coordinator, ensure_coordinator_ready};
use admin::message_fields::{group_id, str_bytes};
use admin::share_consumer::{self, Ack, AckResult, AcquireMode, ShareConsumer, ShareOptions, ShareRecord};
use anyhow::{Error, Result};
use history::{AckOutcome, AckType, Delivery, Event, Property, QueueEvent, Receipt};
use rand::RngExt as _;
use rand::rngs::StdRng;
use records::BatchError;
use terminal::program::runtime;
use wire::messages::ShareGroupHeartbeatRequest;

use crate::plan::Plan;
use crate::read_runs::identify;
use crate::recorder::Recorder;

const POLL: Duration = Duration::from_millis(50);
/// How long a member lives, in milliseconds.
const LIFE_MS: std::ops::Range<u64> = 1_000..12_000;
/// Every member releases the records at multiples of this offset, so that they reach the delivery limit.
const POISON_EVERY: u64 = 499;
/// A member of an ordered queue keeps one of this many records until its lock ends, so that faults meet running locks.
const KEEP_ONE_IN: u32 = 300;
/// The member epoch with which a member leaves.
const LEAVING: i32 = -1;

/// An acknowledgement without an outcome.
#[derive(Debug, Clone, Copy)]
struct Pending {
    delivery: Delivery,
    ack_type: AckType,
    /// The outcomes that are due for this offset. With a second delivery they can't be told apart.
    due: u32,
    is_ambiguous: bool,
}

pub(super) struct Member {
    pub(super) number: u16,
    pub(super) plan: Plan,
    pub(super) group: String,
    pub(super) recorder: Recorder,
    pub(super) stop: Arc<AtomicBool>,
    /// Set when the producers have ended. The member then isn't killed, and keeps no record.
    pub(super) drain: Arc<AtomicBool>,
    pub(super) is_ordered: bool,
    pub(super) random: StdRng,
}

/// One life of a member.
struct Life {
    consumer: ShareConsumer,
    began_us: u64,
    /// When each leader's last records arrived. The next request to it is sent later.
    heard_us: BTreeMap<i32, u64>,
    pending: BTreeMap<(i32, i64), Pending>,
}

impl Member {
    pub(super) fn run(mut self) -> Result<()> {
        runtime()?.block_on(async {
            while !self.is_stopping() {
                if let Err(error) = self.live().await {
                    self.note(&error);
                    tokio::time::sleep(POLL).await;
                }
            }
        });
        Ok(())
    }

    async fn live(&mut self) -> Result<()> {
        let mut options = ShareOptions::new(&self.group, vec![self.plan.topic.clone()]);
        if self.random.random_bool(0.5) {
            options.mode = AcquireMode::RecordLimit;
        }
        options.max_records = self.random.random_range(50..500);
        let mut life = Life {
            began_us: self.recorder.us(),
            consumer: ShareConsumer::join(&self.plan.connection, options).await?,
            heard_us: BTreeMap::new(),
            pending: BTreeMap::new(),
        };
        let worked = self.work(&mut life).await;
        let Life {
            consumer, mut pending, ..
        } = life;
        let member_id = consumer.member_id().to_owned();
        let is_closed = self.is_stopping();
        if is_closed {
            self.on_outcomes(&mut pending, consumer.close().await);
        } else {
            drop(consumer);
            self.recorder
                .record(Event::Queue(QueueEvent::MemberKilled(self.number)));
        }
        let unknown = pending
            .values()
            .map(|it| QueueEvent::Acknowledged(it.delivery, it.ack_type, AckOutcome::Unknown));
        self.record(unknown.collect());
        if !is_closed && let Err(error) = self.remove(&member_id).await {
            self.note(&error);
        }
        worked
    }

    /// Acknowledges records until the member must stop, or its time is over and it holds records.
    async fn work(&mut self, life: &mut Life) -> Result<()> {
        let ends = Instant::now() + Duration::from_millis(self.random.random_range(LIFE_MS));
        while !self.is_stopping() {
            let polled = life.consumer.poll(POLL).await?;
            self.on_outcomes(&mut life.pending, polled.outcomes);
            let (now_us, is_draining) = (self.recorder.us(), self.drain.load(Ordering::Relaxed));
            let deliveries = polled.records.iter().map(|record| self.delivery(life, record, now_us));
            let deliveries: Vec<Delivery> = deliveries.collect::<Result<_>>()?;
            self.record(deliveries.iter().copied().map(QueueEvent::Acquired).collect());
            if !deliveries.is_empty() && Instant::now() > ends && !is_draining {
                break;
            }
            for (record, delivery) in polled.records.iter().zip(deliveries) {
                life.heard_us.insert(record.leader, now_us);
                if is_draining || !self.keeps(life, record) {
                    self.acknowledge(life, record, delivery);
                }
            }
        }
        Ok(())
    }

    /// Draws whether to leave a record unanswered. An answer to an earlier delivery could end the lock unnoticed.
    fn keeps(&mut self, life: &Life, record: &ShareRecord) -> bool {
        let is_new = record.delivery_count == 1 && !life.pending.contains_key(&(record.partition, record.offset()));
        self.is_ordered && is_new && self.random.random_ratio(1, KEEP_ONE_IN)
    }

    fn delivery(&self, life: &Life, record: &ShareRecord, got_us: u64) -> Result<Delivery> {
        let (partition, offset) = (u32::try_from(record.partition)?, u64::try_from(record.offset())?);
        let (key, value) = (record.record.key.as_deref(), record.record.value.as_deref());
        if let Err(why) = identify(key, value, self.plan.run, partition) {
            self.recorder.record(Event::Violated {
                property: Property::Ack4,
                what: format!(
                    "partition {partition}, offset {offset}, share member {}: {why}",
                    self.number
                ),
            });
        }
        Ok(Delivery {
            member: self.number,
            partition,
            offset,
            count: 1,
            delivery_count: u16::try_from(record.delivery_count).unwrap_or(0),
            asked_us: life.heard_us.get(&record.leader).copied().unwrap_or(life.began_us),
            // A member that stops closes its sessions, which ends its locks early.
            receipt: (self.is_ordered && !self.is_stopping()).then(|| Receipt {
                leader: record.leader,
                key: key.map(|key| BuildHasherDefault::<DefaultHasher>::default().hash_one(key)),
                got_us,
            }),
        })
    }

    fn acknowledge(&mut self, life: &mut Life, record: &ShareRecord, delivery: Delivery) {
        let (ack, ack_type) = match self.random.random_range(0..1_000) {
            _ if delivery.offset.is_multiple_of(POISON_EVERY) => (Ack::Release, AckType::Release),
            0..20 => (Ack::Release, AckType::Release),
            20..22 => (Ack::Reject, AckType::Reject),
            _ => (Ack::Accept, AckType::Accept),
        };
        life.consumer.acknowledge(record, ack);
        let position = (record.partition, record.offset());
        let earlier = life.pending.remove(&position);
        if let Some(it) = earlier {
            self.record(vec![QueueEvent::Acknowledged(
                it.delivery,
                it.ack_type,
                AckOutcome::Unknown,
            )]);
        }
        let pending = Pending {
            delivery,
            ack_type,
            due: earlier.map_or(1, |it| it.due + 1),
            is_ambiguous: earlier.is_some(),
        };
        life.pending.insert(position, pending);
    }

    fn on_outcomes(&self, pending: &mut BTreeMap<(i32, i64), Pending>, outcomes: Vec<share_consumer::AckOutcome>) {
        let mut events = Vec::new();
        for outcome in outcomes {
            for (offset, _) in outcome.acks {
                let position = (outcome.partition, offset);
                let Some(it) = pending.remove(&position) else { continue };
                if it.due > 1 {
                    pending.insert(position, Pending { due: it.due - 1, ..it });
                    continue;
                }
                let result = match outcome.result {
                    AckResult::Acknowledged if !it.is_ambiguous => AckOutcome::Confirmed,
                    AckResult::Refused(_) if !it.is_ambiguous => AckOutcome::Refused,
                    _ => AckOutcome::Unknown,
                };
                events.push(QueueEvent::Acknowledged(it.delivery, it.ack_type, result));
            }
        }
        self.record(events);
    }

    /// Removes a killed member from the group. Its partitions would otherwise lie idle for a session timeout.
    async fn remove(&self, member_id: &str) -> Result<()> {
        let request = ShareGroupHeartbeatRequest::default()
            .with_group_id(group_id(&self.group))
            .with_member_id(str_bytes(member_id))
            .with_member_epoch(LEAVING);
        let mut brokers = Brokers::reach(&self.plan.connection).await?;
        at_coordinator(&mut brokers, &self.group, async |brokers, coordinator| {
            let response = brokers.call(coordinator, &request).await?;
            ensure_coordinator_ready("removing a killed member", response.error_code)
        })
        .await
    }

    fn record(&self, events: Vec<QueueEvent>) {
        for event in merged(events) {
            self.recorder.record(Event::Queue(event));
        }
    }

    fn note(&self, error: &Error) {
        let what = format!("share member {}: {error:#}", self.number);
        self.recorder.record(if error.is::<BatchError>() {
            let property = Property::Ack4;
            Event::Violated { property, what }
        } else {
            Event::Note { text: what }
        });
    }

    fn is_stopping(&self) -> bool {
        self.stop.load(Ordering::Relaxed)
    }
}

/// Merges the events of single records that differ only in their consecutive offsets, and name no key.
fn merged(events: Vec<QueueEvent>) -> Vec<QueueEvent> {
    let mut runs: Vec<QueueEvent> = Vec::new();
    for event in events {
        let pair = match (runs.last_mut(), event) {
            (Some(QueueEvent::Acquired(run)), QueueEvent::Acquired(next)) => Some((run, next)),
            (
                Some(QueueEvent::Acknowledged(run, ack_type, outcome)),
                QueueEvent::Acknowledged(next, its_type, its_outcome),
            ) if (*ack_type, *outcome) == (its_type, its_outcome) => Some((run, next)),
            _ => None,
        };
        let follows = |run: &Delivery, next: &Delivery| {
            let offset = run.offset + u64::from(run.count);
            next.receipt.is_none_or(|it| it.key.is_none())
                && *next
                    == Delivery {
                        offset,
                        count: 1,
                        ..*run
                    }
        };
        match pair.filter(|(run, next)| follows(run, next)) {
            Some((run, _)) => run.count += 1,
            None => runs.push(event),
        }
    }
    runs
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_neighbours_with_one_count_and_one_outcome_are_merged() {
        let event = |(offset, count, delivery_count, outcome)| {
            let delivery = Delivery {
                member: 0,
                partition: 0,
                offset,
                count,
                delivery_count,
                asked_us: 0,
                receipt: None,
            };
            QueueEvent::Acknowledged(delivery, AckType::Accept, outcome)
        };
        let (yes, no) = (AckOutcome::Confirmed, AckOutcome::Refused);
        let rest = [(4, 1, 1, yes), (5, 1, 2, yes), (6, 1, 2, no)].map(event);
        let single = [(0, 1, 1, yes), (1, 1, 1, yes), (2, 1, 1, yes)].map(event);
        assert_eq!(
            merged([single, rest].concat()),
            [&[event((0, 3, 1, yes))], &rest[..]].concat()
        );
    }
}
