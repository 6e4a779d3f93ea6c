use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use metadata::proto::{BrokerChange, MetadataRecord, PartitionChange};
use records::{BatchBuilder, NewRecord};
use replicas::BlockingPool;
use replicas::misdirected::{is_stuck, watch};
use storage::testing::MemoryFileSystem;
use tokio::time::{Instant, sleep};
use types::{ProducerEpoch, ProducerId, TimestampMs};
use wire::messages::fetch_request::{FetchPartition as AskedPartition, FetchTopic};
use wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use wire::messages::{FetchRequest, FetchResponse, MetadataRequest, ProduceRequest, ProduceResponse, TopicName};

use super::*;
use crate::apis::exchange::text;
use crate::apis::fixture::{LoneBroker, topic_id_of};

const TOPICS: [&str; 2] = ["a", "b"];
const SECOND: Duration = Duration::from_secs(1);
const NOT_LEADER: i16 = 6;

/// Broker 1. It has no stream from broker 2, whose port is silent.
async fn survivor(redirects: bool) -> LoneBroker {
    let mut environment = LoneBroker::environment(&["/data"], Arc::new(MemoryFileSystem::new()), BlockingPool::Inline);
    Arc::get_mut(&mut environment.config)
        .unwrap()
        .network
        .redirects_dead_brokers |= redirects;
    LoneBroker::in_environment(&TOPICS, environment).await
}

async fn commit(lone: &LoneBroker, record: impl Into<MetadataRecord>) {
    let publisher = &lone.context().publisher;
    publisher.publish(publisher.applied(), &[record.into()]).await.unwrap();
    sleep(Duration::from_millis(1)).await;
}

async fn change(lone: &LoneBroker, broker_id: i32, set: impl FnOnce(&mut BrokerChange)) {
    let mut change = BrokerChange {
        broker_id,
        broker_epoch: broker_id.into(),
        ..BrokerChange::default()
    };
    set(&mut change);
    commit(lone, change).await;
}

async fn fence(lone: &LoneBroker, fenced: bool) {
    change(lone, 2, |it| it.fenced = Some(fenced)).await;
}

async fn elect(lone: &LoneBroker, topic: &str, leader: i32) {
    let image = lone.context().shared.image.load_full();
    let before = image.topic(topic).unwrap().partition(types::PartitionIndex(1)).unwrap();
    let change = PartitionChange {
        partition_epoch: before.partition_epoch.next().0,
        leader_epoch: before.leader_epoch.next().0,
        topic_id: Bytes::copy_from_slice(topic_id_of(topic).0.as_bytes()),
        index: 1,
        leader: Some(leader),
        ..PartitionChange::default()
    };
    commit(lone, change).await;
}

fn fetch() -> FetchRequest {
    let topics = TOPICS.map(|name| {
        FetchTopic::default()
            .with_topic_id(topic_id_of(name).0)
            .with_partitions(vec![AskedPartition::default().with_partition_max_bytes(1 << 20)])
    });
    FetchRequest::default().with_topics(topics.into())
}

fn codes(response: &FetchResponse) -> Vec<i16> {
    let partitions = response.responses.iter().flat_map(|topic| &topic.partitions);
    partitions.map(|partition| partition.error_code).collect()
}

async fn is_notified(lone: &LoneBroker) -> bool {
    codes(&lone.ask(17, &fetch()).await).contains(&NOT_LEADER)
}

async fn listed(lone: &LoneBroker) -> usize {
    let request = MetadataRequest::default().with_topics(Some(Vec::new()));
    lone.ask(12, &request).await.brokers.len()
}

async fn produce(lone: &LoneBroker, version: i16, partitions: &[i32]) -> ProduceResponse {
    produce_with(lone, version, partitions, BatchBuilder::new).await
}

async fn produce_with(
    lone: &LoneBroker,
    version: i16,
    partitions: &[i32],
    builder: fn() -> BatchBuilder,
) -> ProduceResponse {
    let data = partitions.iter().map(|index| {
        let batch = builder().with(NewRecord::new(TimestampMs(1), "k", "v"));
        PartitionProduceData::default()
            .with_index(*index)
            .with_records(Some(batch.finish().unwrap()))
    });
    let topic = TopicProduceData::default()
        .with_name(TopicName(text("a")))
        .with_partition_data(data.collect());
    lone.ask(
        version,
        &ProduceRequest::default().with_acks(1).with_topic_data(vec![topic]),
    )
    .await
}

#[tokio::test(start_paused = true)]
async fn one_partition_without_records_gets_one_error_without_a_hint_for_each_departure() {
    let lone = survivor(false).await;
    produce(&lone, 12, &[0]).await;
    for _ in 0..2 {
        assert!(!is_notified(&lone).await);
        fence(&lone, true).await;
        assert_eq!(listed(&lone).await, 1);
        assert!(produce(&lone, 12, &[0]).await.node_endpoints.is_empty());
        let response = lone.ask(17, &fetch()).await;
        assert_eq!(codes(&response), [0, NOT_LEADER]);
        assert_eq!(response.responses[1].partitions[0].current_leader.leader_id.0, -1);
        assert!(response.node_endpoints.is_empty());
        elect(&lone, "a", -1).await;
        assert!(!is_notified(&lone).await);
        fence(&lone, false).await;
        assert_eq!(listed(&lone).await, 2);
    }
}

#[tokio::test(start_paused = true)]
async fn the_waiting_fetch_of_an_idle_session_is_notified_at_once() {
    let lone = survivor(false).await;
    let session = lone.ask(17, &fetch().with_session_epoch(0)).await.session_id;
    let idle = FetchRequest::default()
        .with_session_id(session)
        .with_min_bytes(1)
        .with_max_wait_ms(30_000);
    let (first, began) = (idle.clone().with_session_epoch(1), Instant::now());
    let (response, ()) = tokio::join!(lone.ask(17, &first), async {
        sleep(SECOND).await;
        fence(&lone, true).await;
    });
    assert_eq!((codes(&response), began.elapsed().as_secs()), (vec![NOT_LEADER], 1));
    let response = lone.ask(17, &idle.with_session_epoch(2)).await;
    assert_eq!((codes(&response), began.elapsed().as_secs()), (vec![0], 31));
}

#[tokio::test(start_paused = true)]
async fn no_notice_goes_to_a_client_that_needs_none() {
    for case in ["shutdown", "new connection", "metadata", "unfenced", "late"] {
        let mut lone = survivor(true).await;
        change(&lone, 2, |it| it.in_controlled_shutdown = Some(case == "shutdown")).await;
        fence(&lone, true).await;
        match case {
            "new connection" => lone.through("PLAINTEXT"),
            "metadata" => drop(lone.ask(12, &MetadataRequest::default().with_topics(None)).await),
            "unfenced" => fence(&lone, false).await,
            "late" => sleep(60 * SECOND).await,
            _ => {}
        }
        assert!(!is_notified(&lone).await, "{case}");
        assert!(produce(&lone, 12, &[0]).await.node_endpoints.is_empty(), "{case}");
    }
}

#[tokio::test(start_paused = true)]
async fn one_successful_produce_response_gives_the_own_address_for_the_departed_broker() {
    let lone = survivor(true).await;
    fence(&lone, true).await;
    assert!(produce(&lone, 9, &[0]).await.node_endpoints.is_empty());
    assert!(produce(&lone, 12, &[0, 7]).await.node_endpoints.is_empty());
    let response = produce(&lone, 10, &[0]).await;
    let result = &response.responses[0].partition_responses[0];
    assert_eq!(
        (result.error_code, result.base_offset, result.current_leader.leader_id.0),
        (0, 2, 1)
    );
    let endpoints = response.node_endpoints.iter().map(|it| (it.node_id.0, it.port));
    assert_eq!(Vec::from_iter(endpoints), [(1, 9092), (2, 9092)]);
    assert!(produce(&lone, 10, &[0]).await.node_endpoints.is_empty());
    assert!(is_notified(&lone).await);
}

#[tokio::test(start_paused = true)]
async fn an_unreachable_broker_has_departed_while_it_leads_nothing_and_another_is_reachable() {
    let lone = survivor(false).await;
    change(&lone, 2, |it| it.unreachable = Some(true)).await;
    elect(&lone, "a", -1).await;
    assert_eq!((listed(&lone).await, is_notified(&lone).await), (2, false));
    elect(&lone, "b", -1).await;
    assert_eq!((listed(&lone).await, is_notified(&lone).await), (1, true));
    for (unreachable, count) in [(true, 2), (false, 1)] {
        change(&lone, 1, |it| it.unreachable = Some(unreachable)).await;
        assert_eq!(listed(&lone).await, count);
    }
    elect(&lone, "b", 2).await;
    assert_eq!(listed(&lone).await, 2);
}

#[tokio::test(start_paused = true)]
async fn the_notices_of_many_connections_are_spread_over_time() {
    let lone = survivor(false).await;
    let connection = |id| ClientConnection::new("PLAINTEXT", ([127, 0, 0, 1], 1).into(), id);
    let clients: Vec<_> = (0..15_000).map(connection).collect();
    lone.context().metrics.connections.set(15_000);
    fence(&lone, true).await;
    let is_due = |client: &&ClientConnection| !lone.context().departures.take_due(client, Notice::Fetch).is_empty();
    let first = clients.iter().filter(is_due).count();
    assert!((1..100).contains(&first), "{first}");
    sleep(2 * SECOND).await;
    assert_eq!(first + clients.iter().filter(is_due).count(), clients.len());
}

#[tokio::test(start_paused = true)]
async fn notices_do_not_count_as_misdirected_requests() {
    let lone = survivor(false).await;
    Box::pin(watch(async {
        for _ in 0..5 {
            fence(&lone, true).await;
            assert!(is_notified(&lone).await);
            fence(&lone, false).await;
            sleep(SECOND).await;
        }
        assert!(!is_stuck("Fetch"));
    }))
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_refused_batch_is_misdirected_only_if_another_broker_leads() {
    let overtaking = || BatchBuilder::new().producer(ProducerId(7), ProducerEpoch(0), 3);
    for partition in [0, 1] {
        let lone = survivor(false).await;
        Box::pin(watch(async {
            for _ in 0..4 {
                let response = produce_with(&lone, 12, &[partition], overtaking).await;
                assert_eq!(response.responses[0].partition_responses[0].error_code, NOT_LEADER);
                sleep(SECOND).await;
            }
            assert_eq!(is_stuck("Produce"), partition == 1);
        }))
        .await;
    }
}

#[tokio::test(start_paused = true)]
async fn metadata_version_0_names_only_listed_brokers_as_replicas() {
    let lone = survivor(false).await;
    change(&lone, 2, |it| it.unreachable = Some(true)).await;
    // The first response puts topic "a" into the cache.
    for (topic, is_listed) in [("a", true), ("b", false)] {
        elect(&lone, topic, -1).await;
        let response = lone
            .ask(0, &MetadataRequest::default().with_topics(Some(Vec::new())))
            .await;
        let partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
        let mut named = partitions.flat_map(|it| it.replica_nodes.iter().chain(&it.isr_nodes));
        assert_eq!(
            (response.brokers.len() == 2, named.any(|id| id.0 == 2)),
            (is_listed, is_listed)
        );
    }
}
