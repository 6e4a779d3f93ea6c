//! The group `a:b` on partition 0 of the topic `jobs`, and its members.

use std::sync::Arc;
use std::time::Duration;

use coordinator::share_state::{NO_START_OFFSET, SharePartitionKey};
use metadata::proto::{self, BrokerIds, ConfigResourceType, PartitionChange};
use metadata::record::uuid_bytes;
use partition::Acks;
use records::{Batch, BatchBuilder, NewRecord, Tail};
use replicas::{Partition, SHARE_STATE_TOPIC};
use share::AckType;
use tokio::time::{Instant, timeout};
use types::{Clock, ErrorCode, PartitionIndex, TopicIdPartition};
use wire::messages::share_acknowledge_request::{AcknowledgePartition, AcknowledgeTopic};
use wire::messages::share_fetch_request::{FetchPartition, FetchTopic};
use wire::messages::{
    GroupId, ShareAcknowledgeRequest, ShareFetchRequest, ShareFetchResponse, share_acknowledge_request,
    share_fetch_request,
};

use crate::SystemClock;
use crate::apis::exchange::text;
use crate::apis::fixture::{LoneBroker, topic_id_of};

/// Group ids may contain the colon that separates the parts of a coordinator key.
pub(super) const GROUP: &str = "a:b";
pub(super) const TOPIC: &str = "jobs";
pub(super) const LETTERS: &str = "dlq.jobs";
pub(super) const LOCK: Duration = Duration::from_secs(30);
/// The wait of a fetch. It is shorter than a lock.
pub(super) const WAIT: Duration = Duration::from_secs(10);
pub(super) const VERSION: i16 = 2;

/// The first offset, the last offset and the delivery count of each acquired range.
pub(super) type Acquired = Vec<(i64, i64, i16)>;

pub(super) struct Queue {
    pub(super) lone: LoneBroker,
}

impl Queue {
    /// A queue that starts at the beginning of the log.
    pub(super) async fn new() -> Self {
        let queue = Self::at_latest().await;
        queue.set("share.auto.offset.reset", "earliest").await;
        queue
    }

    /// As [`Self::new`], with the order of keys.
    pub(super) async fn ordered() -> Self {
        let queue = Self::new().await;
        queue.set("klamm.share.order", "key").await;
        queue
    }

    /// A queue with the default settings.
    pub(super) async fn at_latest() -> Self {
        let lone = LoneBroker::with_topics(&[TOPIC, LETTERS]).await;
        let topic_id = uuid_bytes(topic_id_of(SHARE_STATE_TOPIC).0);
        let topic = proto::Topic {
            topic_id: topic_id.clone(),
            name: SHARE_STATE_TOPIC.to_owned(),
        };
        lone.replay(topic.into()).await;
        let partition = proto::Partition {
            topic_id,
            replicas: vec![1, 2],
            isr: vec![1],
            leader: 1,
            ..Default::default()
        };
        lone.replay(partition.into()).await;
        let state = &lone.context().share_state;
        state.create(&key(), 1, NO_START_OFFSET).await.unwrap();
        Self { lone }
    }

    pub(super) async fn set(&self, key: &str, value: &str) {
        self.configure(ConfigResourceType::Group, GROUP, key, value).await;
    }

    /// Gives the group a dead-letter topic.
    pub(super) async fn enable_letters(&self) {
        self.set("errors.deadletterqueue.topic.name", LETTERS).await;
        // Letters have no schema, and must be written all the same.
        self.configure(ConfigResourceType::Topic, LETTERS, "klamm.schema.value", "content")
            .await;
        let accepts = "errors.deadletterqueue.group.enable";
        self.configure(ConfigResourceType::Topic, LETTERS, accepts, "true")
            .await;
    }

    pub(super) async fn configure(&self, kind: ConfigResourceType, name: &str, key: &str, value: &str) {
        let config = proto::Config {
            resource_type: kind.into(),
            resource_name: name.to_owned(),
            key: key.to_owned(),
            value: Some(value.to_owned()),
        };
        self.lone.replay(config.into()).await;
    }

    pub(super) fn replica(&self) -> Arc<Partition> {
        self.lone.context().replicas.partition(key().partition).unwrap()
    }

    /// Appends one batch of this many records.
    pub(super) async fn produce(&self, records: usize) {
        let mut builder = BatchBuilder::new();
        for _ in 0..records {
            builder.append(NewRecord::new(SystemClock.now(), "key", "value"));
        }
        self.append(builder).await;
    }

    pub(super) async fn append(&self, builder: BatchBuilder) {
        let batch = Batch::parse(&builder.finish().unwrap()).unwrap();
        let appended = self.replica().append(batch, Acks::All, None).unwrap();
        appended.committed().await.unwrap();
    }

    /// Keeps writes of the state from being committed, or lets them pass. Broker 2 never replicates anything.
    pub(super) async fn hold_writes(&self, is_held: bool) {
        let isr = if is_held { vec![1, 2] } else { vec![1] };
        self.change(SHARE_STATE_TOPIC, None, isr).await;
    }

    /// Makes this broker the leader and the only replica of the queue's partition.
    pub(super) async fn move_leader(&self, leader: i32) {
        self.change(TOPIC, Some(leader), vec![leader]).await;
    }

    /// The leadership goes to another broker and comes back.
    pub(super) async fn interrupt_leadership(&self) {
        self.move_leader(2).await;
        self.move_leader(1).await;
    }

    pub(super) async fn change(&self, topic: &str, leader: Option<i32>, isr: Vec<i32>) {
        let image = self.lone.context().shared.image.load_full();
        let old = image.topic(topic).unwrap().partition(PartitionIndex(0)).unwrap();
        let change = PartitionChange {
            topic_id: uuid_bytes(topic_id_of(topic).0),
            replicas: Some(BrokerIds { ids: vec![1, 2] }),
            isr: Some(BrokerIds { ids: isr }),
            leader,
            leader_epoch: old.leader_epoch.0 + i32::from(leader.is_some()),
            partition_epoch: old.partition_epoch.0 + 1,
            ..Default::default()
        };
        self.lone.replay(change.into()).await;
    }

    pub(super) async fn stored_start(&self) -> i64 {
        let stored = self.lone.context().share_state.summary(&key()).await;
        stored.unwrap().unwrap().start_offset.0
    }

    pub(super) fn member(&self, id: &'static str) -> Member<'_> {
        Member {
            queue: self,
            id,
            epoch: 0,
        }
    }
}

/// A batch with one record for each letter, which is its key.
pub(super) fn keyed(keys: &str) -> BatchBuilder {
    let records = keys
        .bytes()
        .map(|key| NewRecord::new(SystemClock.now(), vec![key], "value"));
    records.fold(BatchBuilder::new(), BatchBuilder::with)
}

pub(super) fn key() -> SharePartitionKey {
    let partition = TopicIdPartition {
        topic_id: topic_id_of(TOPIC),
        partition: PartitionIndex(0),
    };
    SharePartitionKey::new(GROUP, partition)
}

/// A member with its session's next epoch.
pub(super) struct Member<'a> {
    queue: &'a Queue,
    id: &'static str,
    pub(super) epoch: i32,
}

impl Member<'_> {
    /// The session's next fetch, for at most `max_records`.
    pub(super) fn request(&mut self, max_records: i32) -> ShareFetchRequest {
        self.epoch += 1;
        ShareFetchRequest::default()
            .with_group_id(Some(GroupId(text(GROUP))))
            .with_member_id(Some(text(self.id)))
            .with_share_session_epoch(self.epoch - 1)
            .with_max_wait_ms(WAIT.as_millis().try_into().unwrap())
            .with_min_bytes(1)
            .with_max_records(max_records)
            .with_batch_size(max_records)
            .with_share_acquire_mode(1)
            .with_topics(vec![named(0, None)])
    }

    pub(super) async fn fetch(&mut self, max_records: i32) -> Acquired {
        let request = self.request(max_records);
        acquired(&self.queue.lone.ask(VERSION, &request).await)
    }

    pub(super) async fn acknowledge(&mut self, first: i64, last: i64, kind: AckType) -> ErrorCode {
        let batch = share_acknowledge_request::AcknowledgementBatch::default()
            .with_first_offset(first)
            .with_last_offset(last)
            .with_acknowledge_types(vec![kind as i8]);
        let topic = AcknowledgeTopic::default()
            .with_topic_id(topic_id_of(TOPIC).0)
            .with_partitions(vec![
                AcknowledgePartition::default().with_acknowledgement_batches(vec![batch]),
            ]);
        let request = ShareAcknowledgeRequest::default()
            .with_group_id(Some(GroupId(text(GROUP))))
            .with_member_id(Some(text(self.id)))
            .with_share_session_epoch(self.epoch)
            .with_is_renew_ack(kind == AckType::Renew)
            .with_topics(vec![topic]);
        self.epoch += 1;
        let response = self.queue.lone.ask(VERSION, &request).await;
        assert_eq!(response.error_code, 0);
        ErrorCode::from_code(response.responses[0].partitions[0].error_code)
    }

    /// Acknowledges records, which must succeed.
    pub(super) async fn must(&mut self, kind: AckType, first: i64, last: i64) {
        assert_eq!(self.acknowledge(first, last, kind).await, ErrorCode::None);
    }
}

/// A partition of `jobs` in a fetch, with the first and last offset that it accepts.
pub(super) fn named(index: i32, accepted: Option<(i64, i64)>) -> FetchTopic {
    let batches = accepted.into_iter().map(|(first, last)| {
        share_fetch_request::AcknowledgementBatch::default()
            .with_first_offset(first)
            .with_last_offset(last)
            .with_acknowledge_types(vec![AckType::Accept as i8])
    });
    let partition = FetchPartition::default()
        .with_partition_index(index)
        .with_acknowledgement_batches(batches.collect());
    FetchTopic::default()
        .with_topic_id(topic_id_of(TOPIC).0)
        .with_partitions(vec![partition])
}

/// The acquired ranges of a response without errors. Checks that the response has their batches, and no other batch.
pub(super) fn acquired(response: &ShareFetchResponse) -> Acquired {
    assert_eq!(response.error_code, 0);
    let mut all = Vec::new();
    for partition in response.responses.iter().flat_map(|topic| &topic.partitions) {
        assert_eq!((partition.error_code, partition.acknowledge_error_code), (0, 0));
        let ranges = partition.acquired_records.iter();
        let offsets: Vec<i64> = ranges.clone().flat_map(|it| it.first_offset..=it.last_offset).collect();
        let mut sent = Vec::new();
        for batch in records::batches(partition.records.as_ref().unwrap(), Tail::Whole) {
            let header = batch.unwrap().header;
            let before = sent.len();
            sent.extend((header.base_offset.0..header.next_offset().0).filter(|offset| offsets.contains(offset)));
            assert!(sent.len() > before, "a batch has no acquired record");
        }
        assert_eq!(sent, offsets);
        all.extend(ranges.map(|range| (range.first_offset, range.last_offset, range.delivery_count)));
    }
    all
}

/// Lets a request run until it waits for something else than the broker's own tasks.
pub(super) async fn assert_waits<T>(request: impl Future<Output = T>) {
    assert!(timeout(Duration::from_secs(1), request).await.is_err());
}

/// The outcome of a request that must not wait for a timer.
pub(super) async fn at_once<T>(request: impl Future<Output = T>) -> T {
    let began = Instant::now();
    let outcome = request.await;
    assert_eq!(began.elapsed(), Duration::ZERO);
    outcome
}
