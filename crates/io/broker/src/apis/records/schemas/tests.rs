//! Produce on a topic that checks schemas (SCH-5). The tests supply the registry's answers.

use std::time::Duration;

use bytes::Bytes;
use futures::poll;
use metadata::proto::{Config, ConfigResourceType, MisfitsCall, Topic};
use records::{BatchBuilder, Compression, NewRecord, RecordHeader};
use schema::Format;
use schema::framing::{SchemaId, VALUE_HEADER, with_prefix};
use subjects::Found;
use tokio::time::{Instant, advance};
use types::{ErrorCode, ProducerEpoch, ProducerId, TimestampMs};
use wire::OwnCall as _;
use wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use wire::messages::produce_response::PartitionProduceResponse;
use wire::messages::{ProduceRequest, TopicName};

use crate::apis::fixture::{LoneBroker, answer};

const ORDER: &str = r#"{"type":"record","name":"shop.Order","fields":[{"name":"price","type":"int"}]}"#;
const VALUE: &str = "klamm.schema.value";
/// An answer from this far ahead is newer than each request of a test.
const AHEAD: Duration = Duration::from_secs(20);

struct Checking(LoneBroker);

impl Checking {
    /// The registry is silent. Id 1 is a version of `a-value`, id 2 one of `shop.Order`, and id 3 is unknown.
    async fn new(depth: &str) -> Self {
        let this = Self(LoneBroker::with_topics(&["a", "b"]).await);
        let (known, fresh) = (&this.0.context().apis.schemas, Instant::now() + AHEAD);
        known.places.forget_permits(usize::MAX);
        this.learn(SchemaId::Number(1), "a-value", fresh);
        this.learn(SchemaId::Number(2), "shop.Order", fresh);
        known.learn(SchemaId::Number(3), None, fresh);
        this.set(VALUE, depth).await;
        this
    }

    fn learn(&self, id: SchemaId, subject: &str, asked: Instant) {
        let found = Found {
            id: 0,
            format: Format::Avro,
            text: ORDER.to_owned(),
            imports: Vec::new(),
            subjects: vec![subject.to_owned()],
        };
        self.0.context().apis.schemas.learn(id, Some(found), asked);
    }

    async fn set(&self, key: &str, value: &str) {
        let config = Config {
            resource_type: ConfigResourceType::Topic.into(),
            resource_name: "a".to_owned(),
            key: key.to_owned(),
            value: Some(value.to_owned()),
        };
        self.0.replay(config.into()).await;
    }

    async fn produce(&self, batch: BatchBuilder) -> PartitionProduceResponse {
        let mut response = self.0.ask(9, &request("a", [batch])).await;
        response.responses.remove(0).partition_responses.remove(0)
    }

    async fn error(&self, ids: impl IntoIterator<Item = i32>) -> i16 {
        self.produce(orders(ids)).await.error_code
    }

    fn counts(&self) -> Vec<(&'static str, &'static str, u64)> {
        let counts = self
            .0
            .context()
            .apis
            .misfits
            .counts(&self.0.context().shared.image.load());
        counts
            .iter()
            .map(|count| (count.reason, count.action, count.records))
            .collect()
    }
}

fn record(value: impl Into<Bytes>) -> NewRecord {
    NewRecord::new(TimestampMs(5), "k", value)
}

fn orders(ids: impl IntoIterator<Item = i32>) -> BatchBuilder {
    ids.into_iter().fold(BatchBuilder::new(), |batch, id| {
        batch.with(record(with_prefix(id, &[14])))
    })
}

fn request(topic: &'static str, batches: impl IntoIterator<Item = BatchBuilder>) -> ProduceRequest {
    let parts = batches
        .into_iter()
        .map(|batch| PartitionProduceData::default().with_records(Some(batch.finish().unwrap())));
    let topic = TopicProduceData::default()
        .with_name(TopicName(topic.into()))
        .with_partition_data(parts.collect());
    ProduceRequest::default().with_acks(1).with_topic_data(vec![topic])
}

#[tokio::test(start_paused = true)]
async fn a_refusal_names_each_wrong_record_with_its_subject_and_field() {
    let topic = Checking::new("content").await;
    for codec in [Compression::None, Compression::Zstd] {
        let batch = orders([1, 2, 3])
            .with(record("plain"))
            .with(record(with_prefix(1, &[])));
        let refused = topic.produce(batch.compression(codec)).await;
        assert_eq!(refused.error_code, ErrorCode::InvalidRecord.code());
        assert_eq!(
            Vec::from_iter(refused.record_errors.iter().map(|error| error.batch_index)),
            [1, 2, 3, 4]
        );
        for (error, word) in refused
            .record_errors
            .iter()
            .zip(["schema 2", "unknown", "no schema id", "price"])
        {
            let text = error.batch_index_error_message.as_deref().unwrap();
            assert!(text.contains(word) && text.contains("a-value"), "{text}");
        }
    }
    assert_eq!(
        topic.counts(),
        ["no_id", "unknown_id", "wrong_subject", "content"].map(|reason| (reason, "refuse", 2))
    );
    assert_eq!(topic.produce(orders([1; 20])).await.base_offset, 0);
}

#[tokio::test(start_paused = true)]
async fn a_null_and_a_guid_in_the_last_header_pass_and_keys_have_their_own_check() {
    let topic = Checking::new("content").await;
    topic.learn(SchemaId::Guid([1; 16]), "a-value", Instant::now());
    let (mut null, mut with_header) = (record(""), record(vec![14_u8]));
    null.value = None;
    for value in [with_prefix(3, &[]), vec![1; 17]] {
        with_header.headers.push(RecordHeader {
            key: VALUE_HEADER.into(),
            value: Some(value.into()),
        });
    }
    assert_eq!(
        topic
            .produce(orders([1]).with(null).with(with_header))
            .await
            .base_offset,
        0
    );
    topic.set("confluent.key.schema.validation", "true").await;
    assert!(
        topic
            .produce(orders([1]))
            .await
            .error_message
            .unwrap()
            .contains("a-key")
    );
}

#[tokio::test(start_paused = true)]
async fn a_strategy_names_the_subject_after_the_record() {
    let topic = Checking::new("id").await;
    topic.learn(SchemaId::Number(4), "a-shop.Order", Instant::now() + AHEAD);
    for (strategy, good) in [("Topic", 1), ("Record", 2), ("TopicRecord", 4)] {
        let class = format!("io.confluent.kafka.serializers.subject.{strategy}NameStrategy");
        topic.set("confluent.value.subject.name.strategy", &class).await;
        for id in [1, 2, 4] {
            let expected = if id == good {
                ErrorCode::None
            } else {
                ErrorCode::InvalidRecord
            };
            assert_eq!(topic.error([id]).await, expected.code(), "{strategy} {id}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_retry_gets_its_first_answer_although_the_check_would_refuse_it_now() {
    let topic = Checking::new("off").await;
    let batch = |sequence| orders([3]).producer(ProducerId(7), ProducerEpoch(0), sequence);
    assert_eq!(topic.produce(batch(0)).await.base_offset, 0);
    topic.set(VALUE, "id").await;
    assert_eq!(topic.produce(batch(0)).await.base_offset, 0);
    assert_eq!(
        topic.produce(batch(1)).await.error_code,
        ErrorCode::InvalidRecord.code()
    );
    assert_eq!(topic.counts(), [("unknown_id", "refuse", 1)]);
}

#[tokio::test(start_paused = true)]
async fn without_the_registry_an_old_answer_lets_records_pass_but_refuses_none_for_good() {
    let topic = Checking::new("id").await;
    advance(AHEAD + Duration::from_secs(60)).await;
    assert_eq!(topic.error([1]).await, 0);
    for id in [2, 3, 4] {
        assert_eq!(topic.error([1, id]).await, ErrorCode::NotEnoughReplicas.code());
    }
}

#[tokio::test(start_paused = true)]
async fn a_question_holds_back_the_later_batches_of_its_connection_and_no_other() {
    let mut topic = Checking::new("id").await;
    let mut waiting = topic.0.send(9, &request("a", [orders([1]), orders([4]), orders([1])]));
    assert!(poll!(&mut waiting).is_pending());
    assert!(topic.0.client.pending_append.try_lock().is_err(), "CONN-7");
    topic.0.through("PLAINTEXT");
    assert!(poll!(topic.0.send(9, &request("a", [orders([1])]))).is_ready());
    assert!(poll!(topic.0.send(9, &request("b", [orders([4])]))).is_ready());

    topic.learn(SchemaId::Number(4), "a-value", Instant::now() + AHEAD);
    topic.0.context().apis.schemas.places.add_permits(1);
    let response = answer::<ProduceRequest>(9, waiting.await);
    let parts = response.responses[0].partition_responses.iter();
    assert_eq!(Vec::from_iter(parts.map(|part| part.base_offset)), [0, 2, 3]);
}

#[tokio::test(start_paused = true)]
async fn random_ids_cost_one_question_and_a_warning_waits_for_no_busy_registry() {
    let topic = Checking::new("id").await;
    let began = Instant::now();
    assert_eq!(topic.error(3..1004).await, ErrorCode::InvalidRecord.code());
    assert_eq!(
        topic.counts(),
        [
            ("unknown_id", "refuse", 1),
            ("too_many_ids", "refuse", 1),
            ("unchecked", "refuse", 999)
        ]
    );
    topic.set("klamm.schema.action", "warn").await;
    for id in [4, 2, 2] {
        assert_eq!(topic.error([id]).await, 0);
    }
    assert_eq!(Instant::now(), began);

    let call = MisfitsCall { topic: "a".to_owned() };
    let reply = MisfitsCall::reply_in(&topic.0.ask(1, &call.request()).await)
        .unwrap()
        .unwrap();
    let seen = reply.misfits.iter().map(|misfit| (misfit.records, misfit.is_refused));
    assert_eq!(Vec::from_iter(seen), [(2, false), (1, false), (1, true)]);
    assert_eq!(reply.misfits[0].principal, "User:ANONYMOUS");
}

#[tokio::test(start_paused = true)]
async fn no_record_is_refused_by_a_schema_of_an_earlier_registry() {
    let topic = Checking::new("content").await;
    let anew = Topic {
        topic_id: vec![77_u8; 16].into(),
        name: "_schemas".to_owned(),
    };
    topic.0.replay(anew.into()).await;
    let batch = BatchBuilder::new().with(record(with_prefix(1, &[])));
    assert_eq!(
        topic.produce(batch).await.error_code,
        ErrorCode::NotEnoughReplicas.code()
    );
}
