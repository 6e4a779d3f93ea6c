//! The producers and consumers of these tests.

use std::time::Duration;

use cluster::wait_until;
use rdkafka::admin::{AdminClient, AdminOptions};
use rdkafka::client::DefaultClientContext;
use rdkafka::consumer::{BaseConsumer, CommitMode, Consumer as _};
use rdkafka::error::KafkaError;
use rdkafka::message::{Header, Headers as _, OwnedHeaders};
use rdkafka::producer::{DeliveryFuture, FutureProducer, FutureRecord, Producer as _};
use rdkafka::{Message as _, Offset, TopicPartitionList};

use super::sites::Site;

pub(crate) const PATIENCE: Duration = Duration::from_secs(60);
pub(crate) type Place = (&'static str, i32);
pub(crate) const ORDERS: Place = ("orders", 0);
/// The timestamps are from the year 2020, so a retention of 7 days deletes the records.
const LONG_AGO_MS: i64 = 1_600_000_000_000;

/// A record as a consumer gets it.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Seen {
    pub(super) offset: i64,
    pub(super) value: String,
    /// The key, the timestamp and the headers.
    pub(super) rest: String,
}

/// Sends a record. Its key is the value's first letter.
pub(crate) fn send(producer: &FutureProducer, (topic, partition): Place, value: &str) -> DeliveryFuture {
    let headers = OwnedHeaders::new().insert(Header {
        key: "initial",
        value: Some(&value[..1]),
    });
    let record = FutureRecord::to(topic)
        .partition(partition)
        .key(&value[..1])
        .payload(value)
        .headers(headers);
    producer
        .send_result(record.timestamp(LONG_AGO_MS + i64::from(value.as_bytes()[0])))
        .unwrap()
}

pub(crate) fn delivered(sent: DeliveryFuture) -> Result<(), KafkaError> {
    block_on(sent).unwrap().map(drop).map_err(|(error, _)| error)
}

fn send_all(producer: &FutureProducer, place: Place, words: &str) {
    let sent = Vec::from_iter(words.split_whitespace().map(|word| send(producer, place, word)));
    sent.into_iter().try_for_each(delivered).unwrap();
}

fn block_on<T>(future: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread()
        .build()
        .unwrap()
        .block_on(future)
}

fn at((topic, partition): Place, offset: Offset) -> TopicPartitionList {
    let mut list = TopicPartitionList::new();
    list.add_partition_offset(topic, partition, offset).unwrap();
    list
}

impl Site {
    pub(crate) fn producer(&self, settings: &[(&str, &str)]) -> FutureProducer {
        let mut config = self.0.client();
        config
            .set("message.timeout.ms", "60000")
            .set("retry.backoff.ms", "20")
            .set("retry.backoff.max.ms", "100");
        config.set("enable.sparse.connections", "false");
        for (key, value) in settings {
            config.set(*key, *value);
        }
        config.create().unwrap()
    }

    /// Writes a record for each word.
    pub(crate) fn write(&self, place: Place, words: &str) {
        send_all(&self.producer(&[]), place, words);
    }

    /// Deletes a key, and writes `tick` until compaction has removed the tombstone.
    pub(super) fn erase(&self, place: Place, key: &'static str) {
        let producer = self.producer(&[]);
        let record = || FutureRecord::<str, str>::to(place.0).partition(place.1);
        delivered(producer.send_result(record().key(key)).unwrap()).unwrap();
        wait_until("the tombstone's removal", 60, || {
            delivered(producer.send_result(record().key("t").payload("tick")).unwrap())?;
            Ok(self.read(place).iter().all(|seen| !seen.value.is_empty()).then_some(()))
        })
        .unwrap();
    }

    /// Opens a transaction with a record for each word. The words are also its transactional id.
    pub(crate) fn begin(&self, place: Place, words: &str) -> FutureProducer {
        let producer = self.producer(&[
            ("transactional.id", words),
            ("transaction.timeout.ms", "900000"),
            ("compression.type", "lz4"),
        ]);
        producer.init_transactions(PATIENCE).unwrap();
        producer.begin_transaction().unwrap();
        send_all(&producer, place, words);
        producer
    }

    pub(super) fn consumer(&self, group: &str) -> BaseConsumer {
        let mut config = self.0.client();
        config
            .set("group.id", group)
            .set("enable.auto.commit", "false")
            .set("enable.sparse.connections", "false");
        config
            .set("enable.partition.eof", "true")
            .set("fetch.wait.max.ms", "10")
            .create()
            .unwrap()
    }

    /// The committed records.
    pub(super) fn read(&self, place: Place) -> Vec<Seen> {
        let (consumer, mut all) = (self.consumer("reader"), Vec::new());
        consumer.assign(&at(place, Offset::Beginning)).unwrap();
        loop {
            let record = match consumer.poll(PATIENCE).unwrap() {
                Err(KafkaError::PartitionEOF(_)) => return all,
                record => record.unwrap(),
            };
            let headers = record.headers().map(|headers| Vec::from_iter(headers.iter()));
            all.push(Seen {
                offset: record.offset(),
                value: String::from_utf8_lossy(record.payload().unwrap_or_default()).into_owned(),
                rest: format!("{:?} {:?} {headers:?}", record.key(), record.timestamp()),
            });
        }
    }

    /// Waits until the committed records are these, written as in `0:a 1:b`.
    #[track_caller]
    pub(crate) fn comes_to_have(&self, place: Place, expected: &str) {
        wait_until(expected, 30, || {
            let found = Vec::from_iter(
                self.read(place)
                    .iter()
                    .map(|seen| format!("{}:{}", seen.offset, seen.value)),
            )
            .join(" ");
            anyhow::ensure!(found == expected, found);
            Ok(Some(()))
        })
        .unwrap();
    }

    /// Waits until the last stable offset has reached `offset`.
    #[track_caller]
    pub(crate) fn wait_for_offset(&self, (topic, partition): Place, offset: i64) {
        let consumer = self.consumer("reader");
        wait_until("the offset", 30, || {
            Ok((consumer.fetch_watermarks(topic, partition, PATIENCE)?.1 >= offset).then_some(()))
        })
        .unwrap();
    }

    /// Commits an offset, with the group's name as its metadata.
    pub(crate) fn commit(&self, group: &str, place: Place, offset: i64) {
        let (consumer, list) = (self.consumer(group), at(place, Offset::Offset(offset)));
        list.find_partition(place.0, place.1).unwrap().set_metadata(group);
        wait_until("the commit", 30, || Ok(Some(consumer.commit(&list, CommitMode::Sync)?))).unwrap();
    }

    /// The group's offset. It must have the metadata of [`Self::commit`].
    #[track_caller]
    pub(crate) fn committed(&self, group: &str, place: Place) -> i64 {
        let list = self
            .consumer(group)
            .committed_offsets(at(place, Offset::Invalid), PATIENCE)
            .unwrap();
        let found = list.find_partition(place.0, place.1).unwrap();
        assert_ne!(found.offset(), Offset::Invalid);
        assert_eq!(found.metadata(), group);
        found.offset().to_raw().unwrap()
    }

    pub(crate) fn delete_before(&self, place: Place, offset: i64) {
        let admin: AdminClient<DefaultClientContext> = self.0.client().create().unwrap();
        let deleted = block_on(admin.delete_records(&at(place, Offset::Offset(offset)), &AdminOptions::new())).unwrap();
        deleted.elements()[0].error().unwrap();
    }
}
