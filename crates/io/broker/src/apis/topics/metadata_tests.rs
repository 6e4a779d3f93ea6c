use ::metadata::proto::{BrokerChange, Listener, MetadataRecord, Partition, RegisterBroker, RemoveTopic, Topic};
use ::metadata::record::uuid_bytes;

use super::*;
use crate::apis::fixture::{LoneBroker, image, topic_id_of};

fn named(name: &str) -> MetadataRequestTopic {
    MetadataRequestTopic::default().with_name(Some(wire::messages::TopicName(text(name))))
}

fn by_id(name: &str) -> MetadataRequestTopic {
    MetadataRequestTopic::default()
        .with_name(None)
        .with_topic_id(topic_id_of(name).0)
}

fn request(topics: Option<Vec<MetadataRequestTopic>>) -> MetadataRequest {
    MetadataRequest::default()
        .with_topics(topics)
        .with_allow_auto_topic_creation(false)
}

fn codes(topic: &MetadataResponseTopic) -> Vec<i16> {
    topic.partitions.iter().map(|partition| partition.error_code).collect()
}

const CREATION_IS_ASKED_SINCE: i16 = 4;

#[tokio::test]
async fn every_version_answers_brokers_and_topics() {
    let lone = LoneBroker::with_topics(&["a", "b"]).await;
    for version in 0..=13 {
        let allow = version < CREATION_IS_ASKED_SINCE;
        let all = request((version == 0).then(Vec::new)).with_allow_auto_topic_creation(allow);
        let response = lone.ask(version, &all).await;
        assert_eq!(response.brokers.len(), 2, "v{version}");
        assert_eq!(response.topics.len(), 2, "v{version}");
        let topic = &response.topics[0];
        assert_eq!(topic.partitions[0].leader_id.0, 1);
        // The third partition has no leader.
        assert_eq!(codes(topic), [0, 0, ErrorCode::LeaderNotAvailable.code()]);
        if version >= 1 {
            assert_eq!(response.controller_id.0, 1);
        }
        if version >= 2 {
            assert_eq!(response.cluster_id.as_ref().unwrap().as_str(), "cluster");
        }
        if version >= 10 {
            assert_eq!(topic.topic_id, topic_id_of("a").0);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn while_all_brokers_are_fenced_clients_still_hear_of_them() {
    let lone = LoneBroker::with_topics(&["a"]).await;
    let fenced = |broker_id: i32, fenced| -> MetadataRecord {
        BrokerChange {
            broker_id,
            broker_epoch: i64::from(broker_id),
            fenced: Some(fenced),
            ..BrokerChange::default()
        }
        .into()
    };
    let mut image = image(&["a"]);
    image.replay_all(&[fenced(2, true)]).unwrap();
    lone.context().publisher.publish_snapshot(image.clone()).await;
    assert_eq!(lone.ask(9, &request(None)).await.brokers.len(), 2, "fenced just now");
    tokio::time::advance(Duration::from_secs(6)).await;
    assert_eq!(lone.ask(9, &request(None)).await.brokers.len(), 1);
    image.replay_all(&[fenced(1, true)]).unwrap();
    lone.context().publisher.publish_snapshot(image).await;
    assert_eq!(lone.ask(9, &request(None)).await.brokers.len(), 2);
}

#[tokio::test]
async fn no_topics_is_not_all_topics() {
    let lone = LoneBroker::with_topics(&["a"]).await;
    assert!(lone.ask(9, &request(Some(Vec::new()))).await.topics.is_empty());
}

#[tokio::test]
async fn a_leader_without_the_clients_listener_is_said_so() {
    let mut lone = LoneBroker::with_topics(&["a"]).await;
    lone.through("OTHER");
    let response = lone.ask(9, &request(None)).await;
    assert_eq!(response.brokers.len(), 1);
    assert_eq!(response.brokers[0].port, 9192);
    let listener = ErrorCode::ListenerNotFound.code();
    assert_eq!(codes(&response.topics[0])[1], listener);
    assert_eq!(
        response.topics[0].partitions[1].offline_replicas,
        [wire::messages::BrokerId(2)]
    );
    assert_eq!(
        codes(&lone.ask(5, &request(None)).await.topics[0])[1],
        ErrorCode::LeaderNotAvailable.code()
    );
}

#[tokio::test]
async fn unknown_and_invalid_topics_are_told_apart() {
    let lone = LoneBroker::with_topics(&["a"]).await;
    let response = lone
        .ask(
            12,
            &request(Some(vec![named("z"), named("no good"), by_id("a"), by_id("z")])),
        )
        .await;
    let codes: Vec<i16> = response.topics.iter().map(|topic| topic.error_code).collect();
    let expected = [
        ErrorCode::UnknownTopicOrPartition,
        ErrorCode::InvalidTopicException,
        ErrorCode::None,
        ErrorCode::UnknownTopicId,
    ];
    assert_eq!(codes, expected.map(ErrorCode::code));
    assert_eq!(response.topics[2].name.as_ref().unwrap().0.as_str(), "a");
    assert_eq!(response.topics[3].name, None);
}

#[tokio::test(start_paused = true)]
async fn a_leader_that_is_lost_is_not_named_until_it_is_reached() {
    let lone = LoneBroker::with_topics(&["a"]).await;
    let peers = &lone.context().shared.peers;
    peers.on_lost(BrokerId(2));
    let response = lone.ask(12, &request(None)).await;
    assert_eq!(codes(&response.topics[0])[1], ErrorCode::LeaderNotAvailable.code());
    assert_eq!(response.topics[0].partitions[1].leader_id.0, -1);
    assert_eq!(response.brokers.len(), 2);
    peers.on_reached(BrokerId(2));
    assert_eq!(codes(&lone.ask(12, &request(None)).await.topics[0])[1], 0);
}

fn partition(topic_id: Bytes, index: i32, replicas: Vec<i32>) -> MetadataRecord {
    let partition = Partition {
        topic_id,
        index,
        leader: replicas[0],
        isr: replicas.clone(),
        replicas,
        ..Partition::default()
    };
    partition.into()
}

/// A request for topics by name uses no cache.
async fn assert_all_topics_are(lone: &LoneBroker, names: &[&str]) {
    let by_name = request(Some(names.iter().map(|name| named(name)).collect()));
    let expected = lone
        .ask(12, &by_name.with_include_topic_authorized_operations(true))
        .await;
    let all = request(None).with_include_topic_authorized_operations(true);
    assert_eq!(lone.ask(12, &all).await, expected);
}

#[tokio::test(start_paused = true)]
async fn all_topics_follow_each_change_of_a_topic_a_broker_or_the_listener() {
    let mut lone = LoneBroker::with_topics(&["a", "b"]).await;
    let topic_id = uuid_bytes(topic_id_of("a").0);
    let fenced = BrokerChange {
        broker_id: 2,
        broker_epoch: 2,
        fenced: Some(true),
        ..BrokerChange::default()
    };
    for change in [
        partition(topic_id.clone(), 3, vec![2]),
        fenced.into(),
        RemoveTopic { topic_id }.into(),
    ] {
        for listener in ["PLAINTEXT", "OTHER"] {
            lone.through(listener);
            assert_all_topics_are(&lone, &["a", "b"]).await;
        }
        lone.replay(change).await;
    }
    assert_all_topics_are(&lone, &["b"]).await;
}

#[tokio::test(start_paused = true)]
async fn all_topics_are_those_of_this_client_whoever_asked_before() {
    let mut lone = LoneBroker::secured(&["a", "b"]).await;
    lone.log_in("root");
    assert_all_topics_are(&lone, &["a", "b"]).await;
    lone.log_in("ann");
    assert_all_topics_are(&lone, &[]).await;
    for operation in [Operation::Describe, Operation::Write] {
        lone.allow(operation, Resource::topic("b")).await;
        assert_all_topics_are(&lone, &["b"]).await;
    }
}

/// Topics of 1,000 partitions with three replicas, on 30 other brokers.
async fn with_large_topics(topics: u128) -> LoneBroker {
    let (lone, mut image) = (LoneBroker::with_topics(&[]).await, image(&[]));
    for broker_id in 10..40 {
        let broker = RegisterBroker {
            broker_id,
            incarnation_id: vec![1; 16].into(),
            listeners: vec![Listener {
                name: "PLAINTEXT".to_owned(),
                port: 9092,
                ..Listener::default()
            }],
            ..RegisterBroker::default()
        };
        image.replay(&broker.into()).unwrap();
    }
    for number in 1..=topics {
        let (topic_id, name) = (large_topic_id(number), format!("topic-{number}"));
        image.replay(&Topic { topic_id, name }.into()).unwrap();
        for index in 0..1_000 {
            let replicas = (0..3).map(|at| 10 + (index + at) % 30).collect();
            image
                .replay(&partition(large_topic_id(number), index, replicas))
                .unwrap();
        }
    }
    lone.context().publisher.publish_snapshot(image).await;
    lone
}

fn large_topic_id(number: u128) -> Bytes {
    Bytes::copy_from_slice(&number.to_be_bytes())
}

async fn frame_of_all(lone: &LoneBroker) -> wire::ResponseFrame {
    lone.send(12, &request(None)).await.unwrap().unwrap()
}

#[tokio::test]
async fn responses_share_the_bytes_of_unchanged_topics() {
    let lone = with_large_topics(7).await;
    let before = frame_of_all(&lone).await;
    lone.replay(partition(large_topic_id(1), 1_000, vec![10])).await;
    let after = frame_of_all(&lone).await;
    let pairs = before.chunks.iter().zip(&after.chunks);
    assert_eq!(pairs.filter(|(one, other)| one.as_ptr() == other.as_ptr()).count(), 6);
}

#[tokio::test]
#[ignore = "a benchmark"]
async fn a_million_partitions() {
    let lone = with_large_topics(1_000).await;
    let measure = async |what: &str| {
        let began = Instant::now();
        let bytes = frame_of_all(&lone).await.len();
        println!(
            "Metadata for all topics, {what}: {bytes} bytes in {:.1?}",
            began.elapsed()
        );
        assert!(bytes > 40_000_000);
    };
    measure("first").await;
    measure("repeated").await;
    lone.replay(partition(large_topic_id(1), 1_000, vec![10])).await;
    measure("after a change of one topic").await;
}
