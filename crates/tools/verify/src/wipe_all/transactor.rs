//! A transactional producer (KIP-890). It sends its requests itself: librdkafka can hang if all brokers die while it
//! adds offsets to a transaction.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use admin::error_advice::accepted;
use admin::groups::{at_coordinator, at_transaction_coordinator};
use admin::message_fields::{group_id, produce_request, produced_in, str_bytes, topic_name};
use anyhow::{Context as _, Result};
use history::restore::{GroupOffsets, RestoreEvent};
use records::{BatchBuilder, NewRecord};
use types::{ErrorCode, ProducerIdAndEpoch, TimestampMs};
use wire::messages::txn_offset_commit_request::{TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic};
use wire::messages::{EndTxnRequest, InitProducerIdRequest, TransactionalId, TxnOffsetCommitRequest};
use wire::protocol::Request;

use super::notes::{Notes, now_ms};
use super::writer::{TRANSACTION_TIMEOUT_MS, new_record};
use crate::plan::Plan;
use crate::probe::{Probe, TopicState, VERSION_WITH_NAMES};

/// The version of InitProducerId, TxnOffsetCommit and EndTxn.
const VERSION: i16 = 5;
/// The pause while the coordinator completes the previous transaction.
const PAUSE: Duration = Duration::from_millis(10);

/// Its transactional id is the name of its group. After an error, a new one must take its place.
pub(super) struct Transactor<'a> {
    plan: &'a Plan,
    notes: &'a Notes,
    number: u16,
    probe: Probe,
    topic: TopicState,
    coordinator: i32,
    group_coordinator: i32,
    identity: ProducerIdAndEpoch,
}

impl<'a> Transactor<'a> {
    /// Fences the earlier producer with this number.
    pub(super) fn new(plan: &'a Plan, notes: &'a Notes, number: u16) -> Result<Self> {
        let (name, mut probe) = (plan.group(number), Probe::new(plan.connection.clone())?);
        let mut this = Self {
            plan,
            notes,
            number,
            topic: probe.topic(&plan.topic)?,
            coordinator: probe.ask(async |all| at_transaction_coordinator(all, &name, async |_, id| Ok(id)).await)?,
            group_coordinator: probe.ask(async |all| at_coordinator(all, &name, async |_, id| Ok(id)).await)?,
            probe,
            identity: ProducerIdAndEpoch::NONE,
        };
        let request = InitProducerIdRequest::default()
            .with_transactional_id(Some(this.id()))
            .with_transaction_timeout_ms(TRANSACTION_TIMEOUT_MS);
        let answer = this.call(this.coordinator, &request, VERSION, |it| Some((it.error_code, it)))?;
        this.identity = ProducerIdAndEpoch::new(answer.producer_id.0, answer.producer_epoch);
        Ok(this)
    }

    /// Writes a record to each of `partitions`, and sets the group's offsets behind these records. So the offsets show
    /// which transactions count.
    pub(super) fn run(&mut self, partitions: &[u32], commits: bool) -> Result<()> {
        let (transaction, mut offsets, mut sequences) = (self.notes.serial(), GroupOffsets::new(), BTreeMap::new());
        for &partition in partitions {
            let sequence = sequences.entry(partition).or_insert(0);
            offsets.insert(partition, self.produce(transaction, partition, *sequence)? + 1);
            *sequence += 1;
        }
        self.send_offsets(&offsets)?;
        if !commits {
            return self.end(false);
        }
        self.notes
            .record(RestoreEvent::Committing(transaction, self.number, offsets));
        self.end(true)?;
        self.notes.record(RestoreEvent::Committed(transaction));
        Ok(())
    }

    fn produce(&mut self, transaction: u64, partition: u32, sequence: i32) -> Result<i64> {
        let index = i32::try_from(partition)?;
        let leader = self
            .topic
            .partitions
            .get(&index)
            .context("the topic lacks a partition")?
            .leader;
        let (serial, key, value) = new_record(self.plan, self.notes, self.number, partition, Some(transaction));
        let batch = BatchBuilder::new()
            .producer(self.identity.id, self.identity.epoch, sequence)
            .transactional(true)
            .with(NewRecord::new(TimestampMs(now_ms()), key, value));
        let timeout_ms = self.plan.connection.timeout_ms();
        let request = produce_request(&self.plan.topic, index, batch.finish()?, timeout_ms)
            .with_transactional_id(Some(self.id()));
        let offset = self.call(leader, &request, VERSION_WITH_NAMES, |response| {
            produced_in(response).map(|result| (result.error_code, result.base_offset))
        })?;
        self.notes.record(RestoreEvent::Acked(serial, offset));
        Ok(offset)
    }

    fn send_offsets(&mut self, offsets: &GroupOffsets) -> Result<()> {
        let partitions = offsets.iter().map(|(partition, offset)| {
            TxnOffsetCommitRequestPartition::default()
                .with_partition_index(partition.cast_signed())
                .with_committed_offset(*offset)
        });
        let topic = TxnOffsetCommitRequestTopic::default()
            .with_name(topic_name(&self.plan.topic))
            .with_partitions(partitions.collect());
        let request = TxnOffsetCommitRequest::default()
            .with_transactional_id(self.id())
            .with_producer_id(self.identity.id.0.into())
            .with_producer_epoch(self.identity.epoch.0)
            .with_group_id(group_id(&self.plan.group(self.number)))
            .with_topics(vec![topic]);
        self.call(self.group_coordinator, &request, VERSION, |response| {
            let codes = response
                .topics
                .first()?
                .partitions
                .iter()
                .map(|result| result.error_code);
            Some((codes.max_by_key(|code| *code != 0)?, ()))
        })
    }

    fn end(&mut self, commits: bool) -> Result<()> {
        let request = EndTxnRequest::default()
            .with_transactional_id(self.id())
            .with_producer_id(self.identity.id.0.into())
            .with_producer_epoch(self.identity.epoch.0)
            .with_committed(commits);
        let answer = self.call(self.coordinator, &request, VERSION, |it| Some((it.error_code, it)))?;
        self.identity = ProducerIdAndEpoch::new(answer.producer_id.0, answer.producer_epoch);
        Ok(())
    }

    /// `read` takes the error code and the result from a response.
    fn call<R: Request + Sync, T>(
        &mut self,
        broker: i32,
        request: &R,
        version: i16,
        read: impl Fn(R::Response) -> Option<(i16, T)>,
    ) -> Result<T> {
        let began = Instant::now();
        loop {
            let response = self
                .probe
                .ask(async |brokers| brokers.call_up_to(broker, request, version).await)?;
            let (code, result) = read(response).context("a response has no partition")?;
            if code != ErrorCode::ConcurrentTransactions.code() || began.elapsed() > self.plan.connection.timeout() {
                return accepted("a request of the transaction", code, None).map(|()| result);
            }
            std::thread::park_timeout(PAUSE);
        }
    }

    fn id(&self) -> TransactionalId {
        TransactionalId(str_bytes(&self.plan.group(self.number)))
    }
}
