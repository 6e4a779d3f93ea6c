//! Produce (0): appends one batch per partition, and responds when the producer's `acks` setting is satisfied.
//!
//! PRODUCE-1: appends keep the order of a connection's requests. Usually every append of a request happens before the
//! handler's first await. The exceptions are a batch that waits for the disk, a thread, the schema registry or the min ISR,
//! and a transaction's first batch, which waits for its coordinator. The connection reads no further request meanwhile (CONN-7).
//! PRODUCE-2: a request with acks=0 gets no response. If it fails, the connection is closed, as in Kafka.
//! PRODUCE-3: every record is checked before its batch is appended (VALID). Only short checks run on the async worker.
//! PRODUCE-4: a large batch that fills more than half of its request's frame is appended without a copy. It keeps the
//! frame in memory. Smaller batches are copied, so that the frame is freed before the request waits for replication.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use access::{Operation, Resource};
use bytes::Bytes;
use metadata::{MetadataImage, TopicImage};
use partition::{Acks, VerificationGuard};
use records::{Batch, BatchError, Compression};
use replicas::Partition;
use tokio::time::Instant;
use types::{ErrorCode, PartitionIndex, TopicIdPartition, TopicPartition};
use wire::messages::produce_request::TopicProduceData;
use wire::messages::produce_response::{NodeEndpoint, TopicProduceResponse};
use wire::messages::{ProduceRequest, ProduceResponse, TopicName};

use super::check_threads::{CheckQueue, making_way};
use super::current_leader::NamedLeaders;
use super::departure_notice;
use super::produce_checks::{BatchCheck, Budget, Checked, Progress, REQUEST_DECOMPRESSED_BYTES_MAX};
use super::produce_delay::{RequestLogs, wait_for_disks};
use super::produce_failure::{Failure, check_writable};
use super::produce_in_transaction::{FirstBatch, enlist, has_several_producers, producer_of, protocol_of};
use super::produce_outcome::{ProducedPartition, Taken, Target, counted};
use super::produce_policy;
use super::schemas::SchemaGate;
use crate::apis::access::RequestAccess;
use crate::apis::exchange::{ApiFault, Handled, decode, respond, text, timeout, topic_id};
use crate::clients::QuotaKind;
use crate::context::{ApiRequest, BrokerContext};

/// From this version on, requests identify topics by id (KIP-516).
const TOPIC_IDS_SINCE: i16 = 13;
/// From this version on, producers may use zstd (KIP-110).
const ZSTD_SINCE: i16 = 7;
/// From this version on, the response can include a partition's current leader (KIP-951).
const CURRENT_LEADER_SINCE: i16 = 10;
/// A batch below this size is always copied out of its request. Small requests share a read buffer of half this size,
/// and an uncopied batch would keep that whole buffer in memory.
const OWN_FRAME_MIN_BYTES: usize = 16 << 10;

pub(crate) async fn handle(broker: Arc<BrokerContext>, request: ApiRequest) -> Handled {
    let header = request.header;
    let access = RequestAccess::new(&broker, &request.client, header.api_key);
    let version = header.api_version;
    let bytes = request.body.len();
    let ProduceRequest {
        transactional_id,
        acks,
        timeout_ms,
        mut topic_data,
        ..
    } = decode(&header, request.body)?;
    let arrived = Instant::now();
    let deadline = arrived + timeout(timeout_ms).min(WAIT_MAX);
    let acks = Acks::from_wire(acks);
    if !broker.replicas.are_disks_ready() {
        // A producer with acks=0 has no timeout, and wouldn't repeat its batches.
        let patience = if acks == Some(Acks::None) {
            WAIT_MAX
        } else {
            deadline - arrived
        };
        Box::pin(wait_for_disks(&broker, &request.client, &topic_data, patience)).await?;
    }
    let transactional_id = transactional_id.map(|id| id.to_string());
    let mut appender = BatchAppender {
        has_several_producers: transactional_id.is_some() && has_several_producers(&topic_data),
        broker: &broker,
        version,
        acks,
        transactional: transactional_id
            .as_ref()
            .map(|id| access.check(Operation::Write, Resource::transactional_id(id))),
        access,
        frame_bytes: bytes,
        logs: RequestLogs::new(&broker, &topic_data),
        budget: Budget::new(REQUEST_DECOMPRESSED_BYTES_MAX),
        has_unchecked: false,
        hold_until: arrived + (deadline - arrived) / 2,
        gate: SchemaGate {
            broker: &broker,
            client: &request.client,
            client_id: header.client_id.as_deref().unwrap_or_default(),
            arrived,
            waited: Duration::ZERO,
        },
    };
    for topic in &mut topic_data {
        // Copies the topic's name. As a slice of the request's frame, it would keep the frame in memory (PRODUCE-4).
        topic.name = TopicName(text(&topic.name.0));
    }
    let mut topics: Vec<Topic> = topic_data.into_iter().map(|topic| appender.topic(topic)).collect();
    if appender.has_unchecked || transactional_id.is_some() {
        // Holding this lock stops the connection from reading further requests (CONN-7). So no other handler competes
        // for the lock, and `try_lock` always succeeds.
        let _pending = request.client.pending_append.try_lock();
        // Boxed, so that other requests keep a small future.
        if appender.has_unchecked {
            Box::pin(appender.append_unchecked(&mut topics)).await;
        }
        if let Some(id) = &transactional_id {
            Box::pin(appender.append_first_batches(id, &mut topics, deadline)).await;
        }
    }
    // The quota is charged just before responding, so that the throttle time starts with the response.
    let throttle = || {
        let client = request.client.quota_client(header.client_id.as_deref());
        let (image, now) = (broker.shared.image.load(), broker.shared.steady.now());
        let charge = broker.quotas.charge(&image, QuotaKind::Produce, client, bytes, now);
        charge.map_or(0, |charge| {
            request.client.mute(charge.wait());
            charge.throttle_time_ms()
        })
    };

    if acks == Some(Acks::None) {
        throttle();
        let mut parts = topics.iter().flat_map(|topic| &topic.partitions);
        return match parts.find_map(|part| part.outcome.as_ref().err()) {
            None => Ok(None),
            Some(failure) => Err(ApiFault::UnacknowledgedFailure(failure.message.clone())),
        };
    }
    for topic in &mut topics {
        for part in &mut topic.partitions {
            part.commit(&broker.replicas, &request.client.timer, arrived..deadline)
                .await;
        }
    }
    let departed = if version >= CURRENT_LEADER_SINCE {
        departure_notice::in_produce(
            &broker,
            &request.client,
            topics.iter().flat_map(|topic| &topic.partitions),
        )
    } else {
        Vec::new()
    };
    let mut leaders = NamedLeaders::default();
    let image = broker.shared.image.load();
    let mut name_leader = |part: &ProducedPartition| {
        let wrong = matches!(&part.outcome, Err(failure) if failure.error == ErrorCode::NotLeaderOrFollower);
        if wrong && part.is_stranded(&broker.replicas) {
            request.client.is_sent_away.store(true, Ordering::Relaxed);
            return None;
        }
        if wrong && let Some(id) = part.id {
            replicas::misdirected::note_if_led_elsewhere(&broker.shared, id);
        }
        // librdkafka reads the addresses only if the response also names a leader.
        part.id
            .filter(|_| (wrong && version >= CURRENT_LEADER_SINCE) || !departed.is_empty())
            .and_then(|id| leaders.name(&image, id, &request.client.listener))
    };
    let responses = topics.into_iter().map(|topic| {
        let partitions = topic.partitions.into_iter().map(|part| {
            let leader = name_leader(&part);
            part.answer(version, leader)
        });
        let partitions = partitions.collect();
        let answer = TopicProduceResponse::default().with_partition_responses(partitions);
        if version >= TOPIC_IDS_SINCE {
            answer.with_topic_id(topic.id)
        } else {
            answer.with_name(topic.name)
        }
    });
    let response = ProduceResponse::default()
        .with_throttle_time_ms(throttle())
        .with_responses(responses.collect());
    leaders.redirect(&departed, broker.shared.local);
    let endpoints = leaders.endpoints().map(|endpoint| {
        NodeEndpoint::default()
            .with_node_id(endpoint.node_id.0.into())
            .with_host(text(&endpoint.host))
            .with_port(endpoint.port)
            .with_rack(endpoint.rack.as_deref().map(text))
    });
    respond(&header, &response.with_node_endpoints(endpoints.collect()))
}

/// Upper limit for a Produce request's timeout, so that a waiting request can't hold its memory for longer.
const WAIT_MAX: Duration = Duration::from_secs(15 * 60);

/// One topic of the request, with the results so far.
struct Topic {
    name: TopicName,
    id: types::Uuid,
    partitions: Vec<ProducedPartition>,
}

/// Checks and appends the batches of a request.
struct BatchAppender<'a> {
    broker: &'a BrokerContext,
    version: i16,
    acks: Option<Acks>,
    access: RequestAccess<'a>,
    /// Whether the client may use the request's transactional id. `None` if the request has no such id.
    transactional: Option<Result<(), ErrorCode>>,
    has_several_producers: bool,
    frame_bytes: usize,
    logs: RequestLogs,
    budget: Budget,
    /// Whether a batch waits for its check. All later ones wait, too, because a request may repeat a partition.
    has_unchecked: bool,
    /// A batch waits no longer for the min ISR, so that the rest of the timeout is left for its replication.
    hold_until: Instant,
    gate: SchemaGate<'a>,
}

impl BatchAppender<'_> {
    fn topic(&mut self, data: TopicProduceData) -> Topic {
        let image = self.broker.shared.image.load();
        let found = self.find(&image, &data);
        let batches = data.partition_data.iter().filter_map(|part| part.records.as_ref());
        let (topic, bytes) = (found.as_ref().ok().copied(), batches.map(Bytes::len).sum());
        self.broker.count_produced(self.gate.client, topic, bytes);
        let partitions = data.partition_data.into_iter().map(|part| {
            let index = PartitionIndex(part.index);
            let id = found.as_ref().ok().map(|topic| TopicIdPartition {
                topic_id: topic.id,
                partition: index,
            });
            let appended = match &found {
                Ok(topic) => self.append(topic, index, part.records),
                Err(failure) => Err(failure.clone()),
            };
            ProducedPartition::new(index, id, appended)
        });
        let partitions = partitions.collect();
        Topic {
            name: data.name,
            id: data.topic_id,
            partitions,
        }
    }

    fn find<'i>(&self, image: &'i MetadataImage, data: &TopicProduceData) -> Result<&'i Arc<TopicImage>, Failure> {
        if let Some(Err(code)) = self.transactional {
            return Err(Failure::new(code, "the client may not use this transactional id"));
        }
        let by_id = self.version >= TOPIC_IDS_SINCE;
        let topic = if by_id {
            topic_id(data.topic_id).and_then(|id| image.topic_by_id(id))
        } else {
            image.topic(data.name.0.as_str())
        };
        // The permission is checked first, so that an error doesn't reveal whether a topic name exists. The existence
        // of a topic id needn't be hidden.
        let name = topic.map(|topic| topic.name.as_str());
        if let Some(name) = name.or((!by_id).then_some(data.name.0.as_str())) {
            self.access
                .check(Operation::Write, Resource::topic(name))
                .map_err(|code| Failure::new(code, "the client may not write to this topic"))?;
        }
        if self.acks.is_none() {
            return Err(Failure::new(ErrorCode::InvalidRequiredAcks, "acks must be -1, 0 or 1"));
        }
        if self.has_several_producers {
            return Err(Failure::new(
                ErrorCode::InvalidProducerIdMapping,
                "the transactional batches have different producer ids or epochs",
            ));
        }
        let topic = topic.ok_or_else(|| {
            if by_id {
                Failure::new(ErrorCode::UnknownTopicId, "this server does not host this topic ID")
            } else {
                Failure::new(ErrorCode::UnknownTopicOrPartition, "no such topic")
            }
        })?;
        check_writable(topic)?;
        Ok(topic)
    }

    fn append(&mut self, topic: &TopicImage, index: PartitionIndex, records: Option<Bytes>) -> Result<Taken, Failure> {
        if topic.partition(index).is_none() {
            return Err(Failure::new(ErrorCode::UnknownTopicOrPartition, "no such partition"));
        }
        let id = TopicIdPartition {
            topic_id: topic.id,
            partition: index,
        };
        let Some(partition) = self.broker.replicas.partition(id) else {
            return Err(match self.broker.replicas.refusal(id) {
                ErrorCode::KafkaStorageError => {
                    Failure::new(ErrorCode::KafkaStorageError, "the replica's log directory is offline")
                }
                refusal => Failure::new(refusal, "this broker does not lead the partition"),
            });
        };
        let name = TopicPartition {
            topic: topic.name.clone(),
            partition: index,
        };
        let sent_bytes = records.as_ref().map_or(0, Bytes::len);
        let check = match self.parse(records) {
            Ok(batch) => BatchCheck::new(batch, &partition.settings(), self.broker.shared.clock.now()),
            Err(error) => return counted(&partition, Err(Failure::of_batch(error, &partition))),
        };
        let target = Target {
            name,
            partition,
            sent_bytes,
        };
        let unfinished = if self.has_unchecked {
            check
        } else {
            match check.advance(&mut self.budget, &self.broker.shared.budgets.decoders) {
                Progress::Done(Ok(checked)) if !self.gate.is_open(&target, &checked) || self.awaits_isr(&target) => {
                    self.has_unchecked = true;
                    return Ok(Taken::Held(Box::new((target, checked))));
                }
                Progress::Done(checked) => return self.append_checked(target, checked),
                Progress::Unfinished(check) => *check,
            }
        };
        self.has_unchecked = true;
        Ok(Taken::Unchecked(Box::new((target, unfinished))))
    }

    /// Checks the batches that wait, and appends each as soon as it is checked. Only the first of them can be held.
    async fn append_unchecked(&mut self, topics: &mut [Topic]) {
        let (mut waiting, mut parts, mut held) = (VecDeque::new(), VecDeque::new(), None);
        for part in topics.iter_mut().flat_map(|topic| &mut topic.partitions) {
            match part.taken.take() {
                Some(Taken::Held(batch)) => held = Some((part, *batch)),
                Some(Taken::Unchecked(unchecked)) => {
                    let (target, check) = *unchecked;
                    waiting.push_back(check);
                    parts.push_back((part, target));
                }
                other => part.taken = other,
            }
        }
        if let Some((part, (target, checked))) = held {
            *part = ProducedPartition::new(part.index, part.id, self.append_gated(target, Ok(checked)).await);
        }
        let mut queue = CheckQueue {
            waiting,
            done: Vec::new(),
            budget: self.budget,
            decoders: self.broker.shared.budgets.decoders.clone(),
        };
        let (threads, pool) = (&self.broker.apis.check_threads, self.broker.replicas.pool());
        while !queue.waiting.is_empty() {
            let Some(advanced) = threads.advance(pool, queue).await else {
                return;
            };
            queue = advanced;
            let finished = parts.drain(..queue.done.len());
            for (checked, (part, target)) in queue.done.drain(..).zip(finished) {
                *part = ProducedPartition::new(part.index, part.id, self.append_gated(target, checked).await);
            }
        }
    }

    async fn append_gated(&mut self, target: Target, checked: Result<Checked, BatchError>) -> Result<Taken, Failure> {
        if let Ok(checked) = &checked
            && !self.gate.is_open(&target, checked)
            && let Some(outcome) = self.gate.hold(&target, checked, self.acks.unwrap_or(Acks::All)).await
        {
            return counted(&target.partition, outcome);
        }
        if self.awaits_isr(&target) {
            target.partition.await_min_isr(self.hold_until).await;
        }
        target.partition.leader_disk_ready(0).await;
        self.append_checked(target, checked)
    }

    /// Whether the batch would be refused now, and probably accepted in moments.
    fn awaits_isr(&self, target: &Target) -> bool {
        self.acks == Some(Acks::All) && target.partition.expects_min_isr()
    }

    fn append_checked(&mut self, target: Target, checked: Result<Checked, BatchError>) -> Result<Taken, Failure> {
        let checked = match checked {
            Ok(checked) => checked,
            Err(error) => return counted(&target.partition, Err(Failure::of_batch(error, &target.partition))),
        };
        let refusal = produce_policy::refusal(&self.broker.shared.image.load(), target.name.topic.as_str(), &checked);
        if let Some(refusal) = refusal {
            let answer = produce_policy::refuse(&target, checked, self.acks.unwrap_or(Acks::All), refusal);
            return counted(&target.partition, answer);
        }
        let batch = self.without_its_frame(checked.batch);
        let taken = match self.guard(&target.partition, &batch) {
            Ok(Some(guard)) => return Ok(Taken::Waiting(Box::new(FirstBatch { target, batch, guard }))),
            Ok(None) => self.write(&target, batch, None),
            Err(failure) => Err(failure),
        };
        counted(&target.partition, taken)
    }

    /// If the batch begins a transaction in this partition, creates a verification guard (KIP-890). The guard lets the
    /// append detect that the transaction ended while the coordinator was verifying it.
    fn guard(&self, partition: &Partition, batch: &Batch) -> Result<Option<VerificationGuard>, Failure> {
        if !batch.header.is_transactional() {
            return Ok(None);
        }
        if self.transactional.is_none() {
            return Err(Failure::new(
                ErrorCode::TransactionalIdAuthorizationFailed,
                "a transactional batch needs a transactional id",
            ));
        }
        if !batch.header.has_producer_id() {
            // Without a producer id, no marker could abort these records. The transaction coordinator's verification
            // may be switched off, so the id is checked here.
            return Err(Failure::new(
                ErrorCode::InvalidProducerIdMapping,
                "a transactional batch needs a producer id",
            ));
        }
        Ok(partition.begin_verification(
            producer_of(batch),
            batch.header.base_sequence,
            protocol_of(self.version),
        )?)
    }

    /// Appends each batch that begins a transaction in its partition, after the transaction coordinator has confirmed
    /// it.
    async fn append_first_batches(&mut self, transactional_id: &str, topics: &mut [Topic], deadline: Instant) {
        let (mut batches, mut parts) = (Vec::new(), Vec::new());
        for part in topics.iter_mut().flat_map(|topic| &mut topic.partitions) {
            if let Some(Taken::Waiting(first)) = part.taken.take_if(|taken| matches!(taken, Taken::Waiting(_))) {
                batches.push(*first);
                parts.push(part);
            }
        }
        let results = enlist(self.broker, transactional_id, self.version, &batches, deadline).await;
        for ((first, part), enlisted) in batches.into_iter().zip(parts).zip(results) {
            let taken = enlisted.and_then(|()| self.write(&first.target, first.batch, Some(first.guard)));
            *part = ProducedPartition::new(part.index, part.id, counted(&first.target.partition, taken));
        }
    }

    fn parse(&self, records: Option<Bytes>) -> Result<Batch, BatchError> {
        let batch = Batch::from_produce(&records.ok_or(BatchError::NoBatch)?)?;
        if self.version < ZSTD_SINCE && batch.header.compression() == Ok(Compression::Zstd) {
            return Err(BatchError::ZstdInOldRequest);
        }
        Ok(batch)
    }

    fn write(&mut self, target: &Target, batch: Batch, guard: Option<VerificationGuard>) -> Result<Taken, Failure> {
        let partition = &target.partition;
        let (size_bytes, record_count) = (batch.bytes.len(), batch.header.record_count.unsigned_abs());
        let acks = self.acks.unwrap_or(Acks::All);
        *self.gate.client.appending.lock() = Some(partition.id());
        self.logs.before_append(self.broker, partition);
        let appended = making_way(size_bytes, || {
            if batch.header.is_transactional() {
                partition.append_in_transaction(batch, acks, None, guard)
            } else {
                partition.append(batch, acks, None)
            }
        });
        *self.gate.client.appending.lock() = None;
        let appended = appended?;
        let metrics = &self.broker.metrics;
        metrics.produced_bytes.inc_by(target.sent_bytes as u64);
        metrics.produced_records.inc_by(u64::from(record_count));
        partition.traffic().on_append(target.sent_bytes, record_count);
        Ok(Taken::Appended(appended))
    }

    /// Copies a batch that is small compared to its request's frame. As a slice of the frame, the batch would keep the
    /// whole frame in memory (PRODUCE-4).
    fn without_its_frame(&self, batch: Batch) -> Batch {
        let size_bytes = batch.bytes.len();
        if size_bytes >= OWN_FRAME_MIN_BYTES && size_bytes > self.frame_bytes / 2 {
            return batch;
        }
        Batch {
            bytes: Bytes::copy_from_slice(&batch.bytes),
            ..batch
        }
    }
}

#[cfg(test)]
#[path = "produce_tests.rs"]
mod tests;
