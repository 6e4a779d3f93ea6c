//! Writes records and the progress in the dead-letter topic in one transaction.

use std::time::Duration;

use admin::connection::{CLIENT_ID, Connection};
use admin::groups::TopicPartition;
use anyhow::{Context as _, Result};
use rdkafka::config::ClientConfig;
use rdkafka::consumer::ConsumerGroupMetadata;
use rdkafka::error::RDKafkaErrorCode;
use rdkafka::message::{Header, OwnedHeaders};
use rdkafka::producer::{BaseRecord, Producer as _, ThreadedProducer};
use rdkafka::topic_partition_list::Offset;
use terminal::clients::{Deliveries, enqueue, flush};
use terminal::relay::CreateClient as _;

use super::letter::Content;
use crate::consume::list_of;

/// The open transaction of a killed run holds `read_committed` consumers back for this time, or until the next run.
const TRANSACTION_TIMEOUT: Duration = Duration::from_secs(30);

/// A record on its way back.
pub(super) struct Outgoing {
    pub(super) letter_offset: i64,
    pub(super) source: TopicPartition,
    pub(super) content: Content,
}

pub(super) struct Sender {
    producer: ThreadedProducer<Deliveries>,
    group: ConsumerGroupMetadata,
}

impl Sender {
    /// Fences an earlier run with this transactional id. Its last transaction has ended when this returns.
    pub(super) fn new(connection: &Connection, id: &str, group: ConsumerGroupMetadata, codec: &str) -> Result<Self> {
        let mut config = ClientConfig::new();
        config
            .set("bootstrap.servers", connection.bootstrap())
            .set("client.id", CLIENT_ID)
            .set("transactional.id", id)
            .set("transaction.timeout.ms", TRANSACTION_TIMEOUT.as_millis().to_string())
            .set("compression.codec", codec)
            // Only the topic limits a record's size. Small batches also fit a topic with a low limit.
            .set("message.max.bytes", "1000000000")
            .set("batch.size", "16384");
        let producer: ThreadedProducer<Deliveries> = connection.create(&config, Deliveries::default())?;
        producer
            .init_transactions(connection.timeout())
            .with_context(|| format!("starting the producer with the transactional id {id} failed"))?;
        Ok(Self { producer, group })
    }

    /// Writes the records, and commits `next` as the group's offset in the partition `letters`.
    pub(super) fn send(&self, records: &[Outgoing], letters: &TopicPartition, next: i64) -> Result<()> {
        self.producer.begin_transaction()?;
        let committed = self.fill_and_commit(records, letters, next);
        if committed.is_err() {
            // If the abort fails too, the next run or the transaction's timeout ends the transaction.
            let _ = self.producer.abort_transaction(TRANSACTION_TIMEOUT);
        }
        committed
    }

    /// The error with which a topic has refused a record of the failed transaction, if that was the cause.
    pub(super) fn take_refusal(&self) -> Option<RDKafkaErrorCode> {
        self.producer.context().take_refusal()
    }

    fn fill_and_commit(&self, records: &[Outgoing], letters: &TopicPartition, next: i64) -> Result<()> {
        for Outgoing {
            source: (topic, partition),
            content,
            ..
        } in records
        {
            let headers = content
                .headers
                .iter()
                .fold(OwnedHeaders::new(), |headers, (key, value)| {
                    let (key, value) = (&*String::from_utf8_lossy(key), value.as_deref());
                    headers.insert(Header { key, value })
                });
            let mut record = BaseRecord::to(topic).partition(*partition).headers(headers);
            (record.key, record.payload) = (content.key.as_deref(), content.value.as_deref());
            enqueue(&self.producer, record)?;
        }
        let offsets = list_of([(letters.clone(), Offset::Offset(next))])?;
        self.producer
            .send_offsets_to_transaction(&offsets, &self.group, TRANSACTION_TIMEOUT)?;
        // The commit would flush too, but in steps of 100 ms.
        flush(&self.producer, TRANSACTION_TIMEOUT)?;
        Ok(self.producer.commit_transaction(TRANSACTION_TIMEOUT)?)
    }
}
