//! Requests whose elements, responses or decompression need much memory.

use std::time::Duration;

use ::records::{BatchBuilder, Compression, NewRecord};
use allocation_counter::measure;
use replicas::{BlockingPool, MemoryPool, Reservation};
use storage::testing::MemoryFileSystem;
use tokio::time::timeout;
use types::ErrorCode;
use wire::messages::*;

use super::*;
use crate::apis::exchange::text;
use crate::apis::fixture::{LoneBroker, answer, exhaust};
use crate::apis::permission_tests::member;

/// A broker with 8 MiB for responses, and 4 MiB for decompression.
async fn small_broker() -> LoneBroker {
    let mut environment = LoneBroker::environment(&["/data"], Arc::new(MemoryFileSystem::new()), BlockingPool::Inline);
    Arc::get_mut(&mut environment.config).unwrap().memory.configured_bytes = Some(64 << 20);
    LoneBroker::in_environment(&["a"], environment).await
}

fn configs(count: usize) -> DescribeConfigsRequest {
    let topic = describe_configs_request::DescribeConfigsResource::default()
        .with_resource_type(2)
        .with_configuration_keys(None)
        .with_resource_name(text("a"));
    DescribeConfigsRequest::default().with_resources(vec![topic; count])
}

/// Reserves all of a pool with its lane.
fn fill(pool: &Arc<MemoryPool>) -> Vec<Reservation> {
    let mut all = vec![exhaust(pool)];
    loop {
        let mut room = pool.reservation();
        if !room.try_grow(MemoryPool::FREE_BYTES + 1) {
            return all;
        }
        all.push(room);
    }
}

#[test]
fn every_api_that_describes_or_lists_waits_for_the_memory_of_its_response() {
    // The first has a few entries for each node. The second also carries Klamm's own changes.
    let others = [ApiKey::DescribeQuorum, ApiKey::DescribeCluster];
    for row in TABLE.iter().filter(|row| !others.contains(&row.key)) {
        let reads = row.name.contains("Describe") || row.name.starts_with("List");
        assert!(!reads || reservation::LISTINGS.contains(&row.key), "{}", row.name);
    }
}

#[tokio::test(start_paused = true)]
async fn a_large_listing_waits_without_memory_and_a_small_one_passes() {
    let lone = small_broker().await;
    let pool = &lone.context().shared.budgets.responses;
    let expected = lone.send(4, &configs(300)).await.unwrap().unwrap();
    assert_eq!(pool.used_bytes(), expected.len());
    lone.client.response_room.lock().take();

    let all = exhaust(pool);
    let mut waiting = lone.send(4, &configs(300));
    assert!(timeout(Duration::from_secs(5), &mut waiting).await.is_err());
    assert_eq!(pool.used_bytes(), all.bytes());
    assert_eq!(lone.ask(4, &configs(10)).await.results.len(), 10);
    drop(all);
    assert_eq!(waiting.await.unwrap().unwrap().to_bytes(), expected.to_bytes());
}

#[tokio::test(start_paused = true)]
async fn what_can_never_fit_is_refused_at_once() {
    let lone = small_broker().await;
    let results = lone
        .ask(4, &configs(300).with_include_documentation(true))
        .await
        .results;
    assert!(results.iter().all(|result| result.error_code == 0));
    lone.client.response_room.lock().take();
    let results = lone
        .ask(4, &configs(2000).with_include_documentation(true))
        .await
        .results;
    assert_eq!((results.len(), results[0].error_code), (2000, 0));
    assert!(
        results[1999]
            .error_message
            .as_ref()
            .unwrap()
            .contains("klamm.memory.limit.bytes")
    );

    let topic = produce_request::TopicProduceData::default().with_partition_data(vec![Default::default(); 20_000]);
    let produce = ProduceRequest::default().with_topic_data(vec![topic]);
    for handled in [lone.send(4, &configs(20_000)).await, lone.send(9, &produce).await] {
        assert!(matches!(handled, Err(ApiFault::TooLarge { .. })));
    }
}

fn fetch_of(partitions: usize, max_wait_ms: i32) -> FetchRequest {
    let partition = fetch_request::FetchPartition::default().with_partition_max_bytes(1000);
    let topic = fetch_request::FetchTopic::default()
        .with_topic(TopicName(text("a")))
        .with_partitions(vec![partition; partitions]);
    FetchRequest::default()
        .with_max_wait_ms(max_wait_ms)
        .with_min_bytes(1)
        .with_topics(vec![topic])
}

#[tokio::test(start_paused = true)]
async fn the_entries_of_requests_that_wait_for_others_are_reserved_first() {
    let lone = small_broker().await;
    let budgets = &lone.context().shared.budgets;
    let topic = produce_request::TopicProduceData::default().with_partition_data(vec![Default::default(); 1000]);
    let produce = ProduceRequest::default().with_acks(1).with_topic_data(vec![topic]);
    let sync = SyncGroupRequest::default().with_assignments(vec![Default::default(); 1000]);
    let subscribed = Some(vec![TopicName(text("a")); 1000]);
    let heartbeat = ConsumerGroupHeartbeatRequest::default().with_subscribed_topic_names(subscribed);
    let waits = async |pool, send: &dyn Fn() -> Handling| {
        let all = fill(pool);
        let mut waiting = send();
        assert!(timeout(Duration::from_secs(5), &mut waiting).await.is_err());
        assert_eq!(pool.waiting(), 1);
        drop(all);
        assert!(waiting.await.is_ok());
        lone.client.response_room.lock().take();
        assert_eq!(pool.used_bytes(), 0);
    };
    waits(&budgets.produce_entries, &|| lone.send(9, &produce)).await;
    waits(&budgets.fetch_entries, &|| lone.send(12, &fetch_of(1000, 0))).await;
    waits(&budgets.responses, &|| lone.send(4, &sync)).await;
    waits(&budgets.responses, &|| lone.send(0, &heartbeat)).await;
}

#[tokio::test(start_paused = true)]
async fn a_long_fetch_keeps_its_entries_only_while_nobody_needs_them() {
    let lone = small_broker().await;
    let pool = &lone.context().shared.budgets.fetch_entries;
    let mut parked = lone.send(12, &fetch_of(1000, 600_000));
    assert!(timeout(Duration::from_secs(100), &mut parked).await.is_err());
    assert!(pool.used_bytes() > 300_000);

    let mut other = pool.reservation();
    let both = async { tokio::join!(parked, other.grow(pool.size_bytes())) };
    let (handled, ()) = timeout(Duration::from_secs(1), both).await.unwrap();
    assert_eq!(answer::<FetchRequest>(12, handled).error_code, 0);
}

#[tokio::test(start_paused = true)]
async fn a_produce_with_many_entries_is_not_overtaken_when_its_task_must_yield() {
    let lone = small_broker().await;
    let produce = |entries| {
        let mut batch = BatchBuilder::new();
        batch.append(NewRecord::new(lone.context().shared.clock.now(), "k", "v"));
        let mut partitions = vec![produce_request::PartitionProduceData::default().with_index(7); entries];
        partitions[0] = produce_request::PartitionProduceData::default().with_records(Some(batch.finish().unwrap()));
        let topic = produce_request::TopicProduceData::default()
            .with_name(TopicName(text("a")))
            .with_partition_data(partitions);
        ProduceRequest::default().with_acks(1).with_topic_data(vec![topic])
    };
    let mut first = std::pin::pin!(futures::future::maybe_done(lone.send(9, &produce(100))));
    while tokio::task::coop::has_budget_remaining() {
        tokio::task::coop::consume_budget().await;
    }
    let _ = futures::poll!(&mut first);
    // The connection reads its next request as soon as this lock is free.
    while lone.client.pending_append.try_lock().is_err() {
        tokio::task::yield_now().await;
        let _ = futures::poll!(&mut first);
    }
    let second = lone.ask(9, &produce(1)).await;
    assert_eq!(second.responses[0].partition_responses[0].base_offset, 1);
}

#[tokio::test(start_paused = true)]
async fn a_coordinators_answer_without_room_is_asked_for_again() {
    let (lone, group) = (member().await, GroupId(text("g")));
    let partition = offset_commit_request::OffsetCommitRequestPartition::default()
        .with_committed_metadata(Some(text(&"m".repeat(4000))));
    let topic = offset_commit_request::OffsetCommitRequestTopic::default()
        .with_name(TopicName(text("a")))
        .with_partitions(vec![partition]);
    let commit = OffsetCommitRequest::default()
        .with_group_id(group.clone())
        .with_topics(vec![topic]);
    assert_eq!(lone.ask(7, &commit).await.topics[0].partitions[0].error_code, 0);

    let all = fill(&lone.context().shared.budgets.responses);
    let mut waiting = lone.send(7, &OffsetFetchRequest::default().with_group_id(group).with_topics(None));
    assert!(timeout(Duration::from_secs(5), &mut waiting).await.is_err());
    drop(all);
    let response = answer::<OffsetFetchRequest>(7, waiting.await);
    assert_eq!(response.topics[0].partitions[0].metadata.as_ref().unwrap().len(), 4000);
}

#[test]
fn a_batch_is_accepted_and_searched_without_being_whole_in_memory() {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .unwrap();
    let lone = runtime.block_on(small_broker());
    let now = lone.context().shared.clock.now();
    let produce = |count, value_bytes| {
        let mut batch = BatchBuilder::new().compression(Compression::Zstd);
        (0..count).for_each(|at| batch.append(NewRecord::new(now.plus_ms(at), "k", vec![0; value_bytes])));
        let partition = produce_request::PartitionProduceData::default().with_records(Some(batch.finish().unwrap()));
        let topic = produce_request::TopicProduceData::default()
            .with_name(TopicName(text("a")))
            .with_partition_data(vec![partition]);
        let request = ProduceRequest::default()
            .with_acks(-1)
            .with_timeout_ms(60_000)
            .with_topic_data(vec![topic]);
        ErrorCode::from_code(runtime.block_on(lone.ask(9, &request)).responses[0].partition_responses[0].error_code)
    };
    assert_eq!(produce(1, 2 << 20), ErrorCode::MessageTooLarge);
    assert_eq!(produce(200, 100_000), ErrorCode::None);
    let partition = list_offsets_request::ListOffsetsPartition::default().with_timestamp(now.plus_ms(199).0);
    let topic = list_offsets_request::ListOffsetsTopic::default()
        .with_name(TopicName(text("a")))
        .with_partitions(vec![partition]);
    let request = ListOffsetsRequest::default().with_topics(vec![topic]);
    let counted = measure(|| {
        assert_eq!(
            runtime.block_on(lone.ask(7, &request)).topics[0].partitions[0].offset,
            199
        )
    });
    assert!(counted.bytes_max < 2 << 20, "{}", counted.bytes_max);
}

#[tokio::test(start_paused = true)]
async fn the_lists_in_an_own_call_count_like_the_elements_of_a_request() {
    use metadata::proto::{EraseCall, KeptCall, PreviewDeletionRequest, kept_call};
    use wire::OwnCall as _;

    let lone = small_broker().await;
    let erase = |count| EraseCall {
        keys: vec!["ann".into(); count],
        ..EraseCall::default()
    };
    let preview = KeptCall {
        call: Some(kept_call::Call::Preview(PreviewDeletionRequest {
            names: vec![String::new(); 100_000],
        })),
        ..KeptCall::default()
    };
    for request in [erase(100_000).request(), preview.request()] {
        let refused = lone.send(1, &request).await;
        assert!(matches!(refused, Err(ApiFault::TooLarge { .. })), "{refused:?}");
    }

    let all = exhaust(&lone.context().shared.budgets.responses);
    lone.ask(1, &erase(10).request()).await;
    let mut waiting = lone.send(1, &erase(10_000).request());
    assert!(timeout(Duration::from_secs(5), &mut waiting).await.is_err());
    drop(all);
    assert!(waiting.await.is_ok());
}
