//! A producer with acks=all. It sends bursts of batches without waiting in between. An idempotent producer repeats
//! failed batches in order, with the same sequences, until all are acknowledged. A producer without idempotence doesn't
//! retry failed batches.

use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use rand::RngExt;
use records::{BatchBuilder, Compression, NewRecord, RecordHeader};
use types::{ErrorCode, Offset, ProducerEpoch, ProducerId, TimestampMs};
use wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use wire::messages::{InitProducerIdRequest, ProduceRequest, ProduceResponse, TopicName};
use wire::protocol::StrBytes;

use super::client::{Client, Leader};
use super::connection::Gone;
use super::{COMMIT_MS, Clients, TOPIC};
use crate::fabric::NodeId;
use crate::history::{Fate, SequenceRefusal};

/// Timeout of a produce request.
const ANSWER: Duration = Duration::from_millis(COMMIT_MS.unsigned_abs() as u64 + 1_000);
/// Timeout of InitProducerId: the broker may have to ask the controller for a block of ids.
const ID_ANSWER: Duration = Duration::from_millis(6_000);
const INIT_VERSION: i16 = 4;
/// The versions of Produce that the clients use. The last version identifies topics by id.
const PRODUCE_VERSIONS: [i16; 4] = [7, 9, 12, 13];
/// The first version of Produce that identifies topics by id instead of by name.
const TOPIC_IDS_SINCE: i16 = 13;
/// The broker's error message when it has appended a batch and then lost its leadership. After this error the batch may
/// be in the log, which isn't so for the other errors that refuse a batch.
const LOST_LEADERSHIP: &str = "the leadership ended before the batch was committed";
/// First version whose responses have error messages.
const MESSAGES_SINCE: i16 = 8;
/// The maximum number of batches that a producer sends without waiting for a response. The broker remembers a
/// producer's last five batches, so it recognises every duplicate.
const BURST_MAX: usize = 5;
/// The number of keys with [`Clients::has_few_keys`].
const FEW_KEYS: usize = 20;

/// A producer's settings.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Writer {
    /// The producer's number in the history. Its record values begin with this number.
    pub(crate) id: i64,
    pub(crate) partition: i32,
    pub(crate) idempotent: bool,
    /// Longest pause between two bursts.
    pub(crate) pause_ms: u64,
    pub(crate) seed: u64,
}

/// A batch that isn't acknowledged yet.
#[derive(Debug, Clone)]
struct Sending {
    bytes: Bytes,
    values: Vec<String>,
    /// Whether the batch may be in the log already, because an earlier attempt failed with an unknown outcome.
    open: bool,
}

/// The result of one attempt to produce a batch.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Outcome {
    Acked(Offset),
    /// Nothing was appended.
    Refused,
    /// The broker expects a different sequence number.
    OutOfOrder(String),
    /// The outcome is unknown: the batch may or may not be in the log.
    Open,
}

impl Clients {
    /// Produces to one partition until the simulation stops the producers.
    pub(crate) async fn write(self, writer: Writer) {
        self.writing.fetch_add(1, Ordering::Relaxed);
        let client = Client::new(self.clone(), writer.seed);
        let mut producer = Producer {
            writer,
            client,
            version: PRODUCE_VERSIONS[usize::try_from(writer.seed % 4).unwrap_or(0)],
            identity: None,
            sequence: 0,
            serial: 0,
        };
        while !self.stopping() {
            if !self.is_quiet() {
                producer.burst().await;
            }
            producer.client.rest(1..writer.pause_ms).await;
        }
        self.writing.fetch_sub(1, Ordering::Relaxed);
    }
}

struct Producer {
    writer: Writer,
    client: Client,
    version: i16,
    identity: Option<ProducerId>,
    sequence: i32,
    serial: u64,
}

impl Producer {
    async fn burst(&mut self) {
        if self.writer.idempotent && !self.identify().await {
            return;
        }
        let count = if self.client.dice.random_bool(0.6) {
            1
        } else {
            self.client.dice.random_range(2..=BURST_MAX)
        };
        let mut batches: Vec<Sending> = (0..count).filter_map(|_| self.build()).collect();
        while !batches.is_empty() {
            batches = self.send(batches).await;
            if !self.writer.idempotent {
                return;
            }
            if !batches.is_empty() {
                self.client.back_off().await;
                self.client.refresh().await;
            }
        }
        // Sometimes the producer asks for a new id, as after a restart.
        if self.client.dice.random_ratio(1, 40) {
            self.identity = None;
        }
    }

    /// Gets a producer id.
    async fn identify(&mut self) -> bool {
        while self.identity.is_none() {
            if self.client.clients.stopping() {
                return false;
            }
            let node = self.client.any_broker();
            let request = InitProducerIdRequest::default()
                .with_transactional_id(None)
                .with_transaction_timeout_ms(60_000);
            if let Ok(answer) = self.client.call(node, INIT_VERSION, &request, ID_ANSWER).await {
                match ErrorCode::from_code(answer.error_code) {
                    ErrorCode::None => {
                        self.identity = Some(ProducerId(answer.producer_id.0));
                        self.sequence = 0;
                        self.client.clients.history.identified(answer.producer_id.0);
                    }
                    ErrorCode::CoordinatorLoadInProgress | ErrorCode::CoordinatorNotAvailable => {}
                    other => self.odd(&format!("InitProducerId was answered with {other}")),
                }
            }
            if self.identity.is_none() {
                self.client.back_off().await;
            }
        }
        true
    }

    fn build(&mut self) -> Option<Sending> {
        let count = self.client.dice.random_range(1..4_usize);
        let values: Vec<String> = (0..count as u64)
            .map(|at| format!("{}:{}", self.writer.id, self.serial + at))
            .collect();
        self.serial += count as u64;
        let mut builder = BatchBuilder::new();
        if let Some(id) = self.identity.filter(|_| self.writer.idempotent) {
            builder = builder.producer(id, ProducerEpoch(0), self.sequence);
        }
        let now: TimestampMs = self.client.clients.network.now();
        let padding = self.client.dice.random_range(0..200);
        let (has_few_keys, dice) = (self.client.clients.has_few_keys, &mut self.client.dice);
        if has_few_keys && dice.random_ratio(1, 4) {
            builder = builder.compression(Compression::Snappy);
        }
        for value in &values {
            let mut record = NewRecord::new(now, vec![b'k'; padding], value.clone().into_bytes());
            if has_few_keys {
                // Short keys are the most frequent, and the shortest is empty.
                let length = dice.random_range(0..FEW_KEYS).min(dice.random_range(0..FEW_KEYS));
                record.key = dice.random_ratio(7, 8).then(|| vec![b'k'; length].into());
                record.timestamp = now.plus_ms(dice.random_range(-9..=0));
                record.headers.push(RecordHeader {
                    key: value.clone().into(),
                    value: record.key.clone(),
                });
            }
            builder.append(record);
        }
        self.sequence = self.sequence.wrapping_add(i32::try_from(count).unwrap_or(0));
        let Ok(bytes) = builder.finish() else {
            self.odd("a batch could not be built");
            return None;
        };
        Some(Sending {
            bytes,
            values,
            open: false,
        })
    }

    /// Sends all batches, then waits for their responses. Returns the batches that must be repeated.
    async fn send(&mut self, batches: Vec<Sending>) -> Vec<Sending> {
        let Some(leader) = self.client.find_leader(self.writer.partition).await else {
            return batches;
        };
        let Ok(connection) = self.client.connection(leader.node).await else {
            self.client.refresh().await;
            return batches;
        };
        let mut sent = Vec::new();
        for batch in batches {
            // If one batch can't be sent, the later ones can't be sent either. So the batches stay in order.
            let due = match self.request(&batch.bytes) {
                Some(request) => connection.send(self.version, &request).await,
                None => Err(Gone),
            };
            sent.push((batch, due));
        }
        let (mut again, mut failed) = (Vec::new(), false);
        for (mut batch, due) in sent {
            let outcome = match due {
                Err(Gone) => None,
                Ok(due) => Some(due.answer(ANSWER).await),
            };
            let outcome = match outcome {
                None => Outcome::Refused,
                Some(Err(Gone)) => {
                    self.client.drop_connection(leader.node);
                    Outcome::Open
                }
                Some(Ok(answer)) => self.judge(leader.node, &answer),
            };
            if let Outcome::OutOfOrder(why) = &outcome
                && !failed
            {
                // All earlier batches were acknowledged, so no broker may answer "out of order". Save the error for the
                // invariant checks.
                self.refused(leader, &batch, why);
            }
            failed |= !matches!(outcome, Outcome::Acked(_));
            batch.open |= outcome == Outcome::Open;
            self.note(&batch, &outcome);
            if !matches!(outcome, Outcome::Acked(_)) {
                again.push(batch);
            }
        }
        again
    }

    fn request(&self, bytes: &Bytes) -> Option<ProduceRequest> {
        let partition = PartitionProduceData::default()
            .with_index(self.writer.partition)
            .with_records(Some(bytes.clone()));
        let mut topic = TopicProduceData::default().with_partition_data(vec![partition]);
        if self.version >= TOPIC_IDS_SINCE {
            topic.topic_id = self.client.topic_id()?;
        } else {
            topic.name = TopicName(StrBytes::from_static_str(TOPIC));
        }
        Some(
            ProduceRequest::default()
                .with_acks(-1)
                .with_timeout_ms(COMMIT_MS)
                .with_topic_data(vec![topic]),
        )
    }

    fn judge(&self, node: NodeId, answer: &ProduceResponse) -> Outcome {
        let Some(part) = answer
            .responses
            .first()
            .and_then(|topic| topic.partition_responses.first())
        else {
            self.odd(&format!("node {node} answered Produce without the partition"));
            return Outcome::Open;
        };
        let message = part.error_message.as_ref().map_or("", |message| message.as_str());
        match ErrorCode::from_code(part.error_code) {
            ErrorCode::None => Outcome::Acked(Offset(part.base_offset)),
            ErrorCode::NotLeaderOrFollower if self.version < MESSAGES_SINCE || message == LOST_LEADERSHIP => {
                Outcome::Open
            }
            ErrorCode::NotLeaderOrFollower
            | ErrorCode::LeaderNotAvailable
            | ErrorCode::NotEnoughReplicas
            | ErrorCode::UnknownTopicOrPartition
            | ErrorCode::UnknownTopicId => Outcome::Refused,
            ErrorCode::PolicyViolation if self.client.clients.accepts_policy_refusal() => Outcome::Refused,
            // A write that failed midway may have left the batch in the log.
            ErrorCode::RequestTimedOut | ErrorCode::NotEnoughReplicasAfterAppend | ErrorCode::KafkaStorageError => {
                Outcome::Open
            }
            code @ (ErrorCode::OutOfOrderSequenceNumber | ErrorCode::UnknownProducerId) if self.writer.idempotent => {
                Outcome::OutOfOrder(format!("{code}: {message}"))
            }
            other => {
                self.odd(&format!("node {node} answered Produce with {other}: {message}"));
                Outcome::Open
            }
        }
    }

    fn note(&self, batch: &Sending, outcome: &Outcome) {
        let history = &self.client.clients.history;
        for (at, value) in batch.values.iter().enumerate() {
            let fate = match outcome {
                Outcome::Acked(base) => Fate::Acked(Offset(base.0 + i64::try_from(at).unwrap_or(0))),
                Outcome::Refused | Outcome::OutOfOrder(_) if !batch.open => Fate::Failed,
                Outcome::Refused | Outcome::OutOfOrder(_) | Outcome::Open => Fate::Unknown,
            };
            history.wrote(self.writer.partition, value, fate);
        }
    }

    fn refused(&self, leader: Leader, batch: &Sending, why: &str) {
        let first = batch.values.first().map_or("", String::as_str);
        self.client.clients.history.refused(SequenceRefusal {
            node: leader.node,
            partition: self.writer.partition,
            why: format!("{first} refused: {why}"),
        });
    }

    fn odd(&self, what: &str) {
        let Writer { id, partition, .. } = self.writer;
        self.client
            .clients
            .history
            .odd("IDEM", format!("producer {id} of partition {partition}: {what}"));
    }
}
