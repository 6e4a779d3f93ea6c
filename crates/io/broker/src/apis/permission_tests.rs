//! Clients with some permissions, and permissions that change.

use std::sync::Arc;
use std::time::Duration;

use access::Operation::{Create, Delete, Describe, IdempotentWrite, Read, Write};
use access::{Permission, Resource};
use metadata::proto;
use replicas::OFFSETS_TOPIC;
use wire::messages::*;

use super::exchange::text;
use super::fixture::{LoneBroker, topic_id_of};

fn topic(name: &str) -> TopicName {
    TopicName(text(name))
}

/// A Fetch request that opens a fetch session for partition 0 of `a`.
fn fetch() -> FetchRequest {
    let fetched = fetch_request::FetchTopic::default()
        .with_topic(topic("a"))
        .with_partitions(vec![Default::default()]);
    FetchRequest::default().with_session_epoch(0).with_topics(vec![fetched])
}

fn in_session(id: i32, epoch: i32) -> FetchRequest {
    FetchRequest::default().with_session_id(id).with_session_epoch(epoch)
}

/// A broker whose client may read topic `a`, but not `b`.
async fn reader() -> LoneBroker {
    let lone = LoneBroker::secured(&["a", "b"]).await;
    lone.allow(Read, Resource::topic("a")).await;
    lone
}

/// Like `reader`, but the client may also read every group. The test must pause tokio's clock.
pub(super) async fn member() -> LoneBroker {
    let lone = reader().await;
    lone.allow(Read, Resource::group("*")).await;
    let topic_id = metadata::record::uuid_bytes(topic_id_of(OFFSETS_TOPIC).0);
    lone.replay(
        proto::Topic {
            topic_id: topic_id.clone(),
            name: OFFSETS_TOPIC.to_owned(),
        }
        .into(),
    )
    .await;
    lone.replay(
        proto::Partition {
            topic_id,
            replicas: vec![1],
            isr: vec![1],
            leader: 1,
            ..Default::default()
        }
        .into(),
    )
    .await;
    while lone.ask(7, &OffsetFetchRequest::default()).await.error_code != 0 {
        tokio::time::advance(Duration::from_millis(1)).await;
    }
    lone
}

#[tokio::test]
async fn a_fetch_session_loses_a_partition_with_its_permission() {
    let lone = reader().await;
    let id = lone.ask(12, &fetch()).await.session_id;
    assert_eq!(lone.ask(12, &in_session(id, 1)).await.responses, []);
    lone.add_acl(Permission::Deny, Read, Resource::topic("a")).await;
    assert_eq!(
        lone.ask(12, &in_session(id, 2)).await.responses[0].partitions[0].error_code,
        29
    );
}

#[tokio::test]
async fn another_user_can_neither_use_nor_end_a_fetch_session() {
    let mut lone = reader().await;
    let id = lone.ask(12, &fetch()).await.session_id;
    lone.log_in("eve");
    assert_eq!(lone.ask(12, &in_session(id, 1)).await.error_code, 70);
    lone.ask(12, &in_session(id, -1)).await;
    lone.log_in("ann");
    assert_eq!(lone.ask(12, &in_session(id, 1)).await.session_id, id);
}

#[tokio::test]
async fn the_requests_of_brokers_are_refused_to_a_client() {
    let lone = reader().await;
    assert_eq!(
        lone.ask(12, &fetch().with_replica_id(2.into())).await.responses[0].partitions[0].error_code,
        29
    );
    let listed = list_offsets_request::ListOffsetsTopic::default()
        .with_name(topic("b"))
        .with_partitions(vec![Default::default()]);
    let request = ListOffsetsRequest::default()
        .with_replica_id(2.into())
        .with_topics(vec![listed]);
    assert_eq!(lone.ask(7, &request).await.topics[0].partitions[0].error_code, 29);
    let request = FindCoordinatorRequest::default()
        .with_key_type(2)
        .with_coordinator_keys(vec![text("k")]);
    assert_eq!(lone.ask(6, &request).await.coordinators[0].error_code, 31);
}

#[tokio::test]
async fn a_broker_that_lags_does_not_delete_a_topic_by_an_id_that_it_cannot_check() {
    let (ahead, mut behind) = (LoneBroker::secured(&["a"]).await, LoneBroker::secured(&[]).await);
    behind.broker.context_mut().unwrap().controllers = Arc::clone(&ahead.context().controllers);
    let by_id = delete_topics_request::DeleteTopicState::default().with_topic_id(topic_id_of("a").0);
    let request = DeleteTopicsRequest::default().with_topics(vec![by_id]);
    assert_eq!(behind.ask(6, &request).await.responses[0].error_code, 100);
    let refused = ahead.ask(6, &request).await.responses.remove(0);
    assert_eq!((refused.error_code, refused.name), (29, None));
    ahead.allow(Delete, Resource::topic("a")).await;
    assert_eq!(ahead.ask(6, &request).await.responses[0].error_code, 0);
}

#[tokio::test]
async fn a_deletion_by_name_shows_as_much_as_the_client_may_describe() {
    let lone = reader().await;
    lone.allow(Describe, Resource::topic("c")).await;
    lone.allow(Delete, Resource::topic("b")).await;
    lone.add_acl(Permission::Deny, Describe, Resource::topic("b")).await;
    let request = DeleteTopicsRequest::default().with_topic_names(["a", "b", "c", "d"].map(topic).to_vec());
    let codes = async || {
        Vec::from_iter(
            lone.ask(5, &request)
                .await
                .responses
                .iter()
                .map(|result| result.error_code),
        )
    };
    assert_eq!(codes().await, [29, 29, 3, 29]);
    lone.allow(Delete, Resource::CLUSTER).await;
    assert_eq!(codes().await, [0, 0, 3, 3]);
}

#[tokio::test]
async fn auto_creation_needs_create_and_describe() {
    let lone = reader().await;
    let ask = async |name| {
        let asked = metadata_request::MetadataRequestTopic::default().with_name(Some(topic(name)));
        let request = MetadataRequest::default()
            .with_topics(Some(vec![asked]))
            .with_include_topic_authorized_operations(true);
        let shown = lone.ask(12, &request).await.topics.remove(0);
        assert_eq!(
            lone.context().shared.image.load().topic(name).is_some(),
            shown.error_code == 0
        );
        (shown.error_code, shown.topic_authorized_operations)
    };
    lone.allow(Write, Resource::topic("c")).await;
    assert_eq!(ask("c").await, (29, i32::MIN));
    lone.allow(Create, Resource::CLUSTER).await;
    assert_eq!(ask("d").await, (29, i32::MIN));
    assert_eq!(ask("c").await, (0, Write.bit() | Describe.bit()));
}

#[tokio::test]
async fn a_created_topic_hides_its_configuration_in_every_version() {
    let lone = reader().await;
    lone.allow(Create, Resource::topic("*")).await;
    for version in 2..=7 {
        let asked = create_topics_request::CreatableTopic::default()
            .with_name(topic(&format!("t{version}")))
            .with_num_partitions(1)
            .with_replication_factor(1);
        let created = lone
            .ask(version, &CreateTopicsRequest::default().with_topics(vec![asked]))
            .await
            .topics
            .remove(0);
        assert_eq!((created.error_code, created.configs), (0, Some(Vec::new())));
        assert_eq!(created.topic_config_error_code, if version >= 5 { 29 } else { 0 });
    }
}

#[tokio::test]
async fn a_producer_id_needs_one_writable_topic_or_idempotent_write() {
    for (operation, resource) in [(Write, Resource::topic("z")), (IdempotentWrite, Resource::CLUSTER)] {
        let (lone, request) = (
            reader().await,
            InitProducerIdRequest::default().with_transactional_id(None),
        );
        assert_eq!(lone.ask(4, &request).await.error_code, 31);
        lone.allow(operation, resource).await;
        assert_eq!(lone.ask(4, &request).await.error_code, 0);
    }
}

#[tokio::test]
async fn a_filtered_list_is_not_counted_as_a_refusal() {
    let lone = reader().await;
    lone.ask(12, &MetadataRequest::default().with_topics(None)).await;
    lone.ask(0, &DescribeTopicPartitionsRequest::default()).await;
    lone.ask(3, &DescribeAclsRequest::default()).await;
    assert_eq!(lone.context().metrics.authorization_refusals.get(), 1);
}

#[tokio::test]
async fn a_quota_applies_to_the_user_of_the_connection() {
    let mut lone = reader().await;
    let entity = vec![proto::QuotaEntityPart {
        kind: "user".to_owned(),
        name: Some("ann".to_owned()),
    }];
    lone.replay(
        proto::ClientQuota {
            entity,
            key: "producer_byte_rate".to_owned(),
            value: Some(1.0),
        }
        .into(),
    )
    .await;
    let request = ProduceRequest::default()
        .with_acks(1)
        .with_topic_data(vec![Default::default(); 100]);
    for user in ["ann", "bob"] {
        lone.log_in(user);
        assert_eq!(lone.ask(12, &request).await.throttle_time_ms > 0, user == "ann");
        assert_eq!(super::controller_call::account_of(&lone.client, None, true).user, user);
    }
}

#[tokio::test(start_paused = true)]
async fn an_id_in_place_of_a_name_does_not_reveal_the_topic() {
    let (lone, name) = (member().await, topic(&topic_id_of("b").to_string()));
    let asked = offset_commit_request::OffsetCommitRequestTopic::default()
        .with_name(name.clone())
        .with_partitions(vec![Default::default()]);
    let committed = lone
        .ask(9, &OffsetCommitRequest::default().with_topics(vec![asked]))
        .await;
    let asked = offset_fetch_request::OffsetFetchRequestTopics::default()
        .with_name(name.clone())
        .with_partition_indexes(vec![0]);
    let group = offset_fetch_request::OffsetFetchRequestGroup::default().with_topics(Some(vec![asked]));
    let fetched = lone
        .ask(9, &OffsetFetchRequest::default().with_groups(vec![group]))
        .await;
    assert_eq!(
        [&committed.topics[0].name, &fetched.groups[0].topics[0].name],
        [&name; 2]
    );
}

#[tokio::test(start_paused = true)]
async fn a_regular_expression_follows_the_topics_that_the_member_may_describe() {
    let lone = member().await;
    let at_once = proto::Config {
        resource_type: 32,
        resource_name: "g".to_owned(),
        key: "consumer.assignment.interval.ms".to_owned(),
        value: Some("0".to_owned()),
    };
    lone.replay(at_once.into()).await;
    let mut request = ConsumerGroupHeartbeatRequest::default()
        .with_group_id(GroupId(text("g")))
        .with_member_id(text("m"))
        .with_rebalance_timeout_ms(60_000)
        .with_subscribed_topic_regex(Some(text(".*")))
        .with_topic_partitions(Some(Vec::new()));
    let mut expect = async |names: &[&str]| {
        let response = lone.ask(1, &request).await;
        request.member_epoch = response.member_epoch;
        let assigned = response.assignment.unwrap().topic_partitions;
        assert!(
            assigned
                .iter()
                .map(|topic| topic.topic_id)
                .eq(names.iter().map(|name| topic_id_of(name).0)),
            "{assigned:?}"
        );
    };
    expect(&["a"]).await;
    lone.allow(Describe, Resource::topic("b")).await;
    expect(&["a", "b"]).await;
    lone.add_acl(Permission::Deny, Describe, Resource::topic("a")).await;
    expect(&["b"]).await;
}

#[tokio::test(start_paused = true)]
async fn a_share_consumer_needs_read_on_each_topic_to_fetch_and_to_acknowledge() {
    let lone = member().await;
    lone.allow(Describe, Resource::topic("b")).await;
    // Partition 7 doesn't exist, which only a client that may read the topic learns.
    for (name, expected) in [("a", 3), ("b", 29)] {
        let (group, member) = (Some(GroupId(text("g"))), Some(text(name)));
        let fetched = share_fetch_request::FetchTopic::default()
            .with_topic_id(topic_id_of(name).0)
            .with_partitions(vec![
                share_fetch_request::FetchPartition::default().with_partition_index(7),
            ]);
        let request = ShareFetchRequest::default()
            .with_group_id(group.clone())
            .with_member_id(member.clone())
            .with_max_records(1)
            .with_topics(vec![fetched]);
        let response = lone.ask(2, &request).await;
        assert_eq!(response.responses[0].partitions[0].error_code, expected);
        let batch = share_acknowledge_request::AcknowledgementBatch::default().with_acknowledge_types(vec![1]);
        let partition = share_acknowledge_request::AcknowledgePartition::default()
            .with_partition_index(7)
            .with_acknowledgement_batches(vec![batch]);
        let acknowledged = share_acknowledge_request::AcknowledgeTopic::default()
            .with_topic_id(topic_id_of(name).0)
            .with_partitions(vec![partition]);
        let request = ShareAcknowledgeRequest::default()
            .with_group_id(group)
            .with_member_id(member)
            .with_share_session_epoch(1)
            .with_topics(vec![acknowledged]);
        let response = lone.ask(2, &request).await;
        assert_eq!(response.responses[0].partitions[0].error_code, expected);
    }
}

#[tokio::test(start_paused = true)]
async fn a_share_group_does_not_tell_whether_a_forbidden_topic_exists() {
    let lone = member().await;
    let group = || GroupId(text("g"));
    for name in ["b", "absent"] {
        let request = ShareGroupHeartbeatRequest::default()
            .with_group_id(group())
            .with_member_id(text("m"))
            .with_subscribed_topic_names(Some(vec![topic(name)]));
        assert_eq!(lone.ask(1, &request).await.error_code, 29);

        let asked = describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestTopic::default()
            .with_topic_name(topic(name))
            .with_partitions(vec![0]);
        let asked = describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup::default()
            .with_group_id(group())
            .with_topics(Some(vec![asked]));
        let request = DescribeShareGroupOffsetsRequest::default().with_groups(vec![asked]);
        let shown = lone.ask(1, &request).await.groups.remove(0).topics.remove(0);
        assert_eq!((shown.topic_id.is_nil(), shown.partitions[0].error_code), (true, 29));

        let asked = alter_share_group_offsets_request::AlterShareGroupOffsetsRequestTopic::default()
            .with_topic_name(topic(name))
            .with_partitions(vec![Default::default()]);
        let request = AlterShareGroupOffsetsRequest::default()
            .with_group_id(group())
            .with_topics(vec![asked]);
        let shown = lone.ask(0, &request).await.responses.remove(0);
        assert_eq!((shown.topic_id.is_nil(), shown.partitions[0].error_code), (true, 29));
    }
}

#[tokio::test(start_paused = true)]
async fn a_share_group_gets_no_offset_that_is_meant_for_another_topic_id() {
    let lone = member().await;
    let other = metadata::record::uuid_bytes(topic_id_of("other").0);
    for (name, error) in [("a", 3), ("b", 29)] {
        let asked = alter_share_group_offsets_request::AlterShareGroupOffsetsRequestTopic::default()
            .with_topic_name(topic(name))
            .with_unknown_tagged_field(wire::EXPECTED_TOPIC_TAG, other.clone())
            .with_partitions(vec![Default::default()]);
        let request = AlterShareGroupOffsetsRequest::default()
            .with_group_id(GroupId(text("g")))
            .with_topics(vec![asked]);
        assert_eq!(lone.ask(0, &request).await.responses[0].partitions[0].error_code, error);
    }
}

#[tokio::test(start_paused = true)]
async fn a_streams_member_needs_describe_on_its_topics_and_create_for_the_missing_ones() {
    use streams_group_heartbeat_request::{Subtopology, TopicInfo, Topology};
    let mut lone = member().await;
    let subtopology = Subtopology::default()
        .with_subtopology_id(text("s"))
        .with_source_topics(vec![topic("a")])
        .with_state_changelog_topics(vec![TopicInfo::default().with_name(topic("log"))]);
    let request = StreamsGroupHeartbeatRequest::default()
        .with_group_id(GroupId(text("g")))
        .with_member_id(text("m"))
        .with_process_id(Some(text("p")))
        .with_rebalance_timeout_ms(60_000)
        .with_active_tasks(Some(Vec::new()))
        .with_standby_tasks(Some(Vec::new()))
        .with_warmup_tasks(Some(Vec::new()))
        .with_topology(Some(Topology::default().with_subtopologies(vec![subtopology])));
    let join = async || {
        let error_code = lone.ask(1, &request).await.error_code;
        (error_code, lone.context().shared.image.load().topic("log").is_some())
    };
    assert_eq!(join().await, (29, false));
    lone.allow(Describe, Resource::topic("log")).await;
    assert_eq!(join().await, (0, false));
    lone.allow(Create, Resource::CLUSTER).await;
    assert_eq!(join().await, (0, true));

    let request = StreamsGroupDescribeRequest::default().with_group_ids(vec![GroupId(text("g"))]);
    assert_eq!(lone.ask(1, &request).await.groups[0].members.len(), 1);
    lone.log_in("eve");
    lone.allow(Describe, Resource::group("g")).await;
    lone.allow(Describe, Resource::topic("a")).await;
    let hidden = lone.ask(1, &request).await.groups.remove(0);
    assert_eq!(
        (hidden.error_code, hidden.topology, hidden.members.len()),
        (29, None, 0)
    );
}
