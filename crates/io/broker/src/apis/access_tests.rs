//! Requests of clients with few permissions or none.

use std::collections::BTreeSet;

use types::ErrorCode;
use wire::messages::*;
use wire::protocol::{Decodable, Encodable, Message, Request, StrBytes};

use super::controller_tests::ask_controller;
use super::*;
use crate::apis::exchange::text;
use crate::apis::fixture::LoneBroker;

/// A broker whose client may do everything with one topic, and nothing else.
async fn restricted_to(topic: &'static str) -> LoneBroker {
    let lone = LoneBroker::secured(&["a", "b"]).await;
    lone.allow(Operation::All, Resource::topic(topic)).await;
    lone
}

fn topic(name: &str) -> TopicName {
    TopicName(text(name))
}

fn group() -> GroupId {
    GroupId(text("g"))
}

/// Sends requests, and notes which APIs refused one.
struct Refusals {
    lone: LoneBroker,
    keys: BTreeSet<i16>,
}

impl Refusals {
    async fn expect<T>(&mut self, error: ErrorCode, version: i16, request: T, code: impl Fn(&T::Response) -> i16)
    where
        T: Request + Encodable,
        T::Response: Decodable + Message,
    {
        let response = self.lone.ask(version, &request).await;
        assert_eq!(ErrorCode::from_code(code(&response)), error, "{}", api_name(T::KEY));
        self.keys.insert(T::KEY);
        if is_served_by_controllers(T::KEY) {
            let response = ask_controller(&self.lone, version, &request).await;
            assert_eq!(ErrorCode::from_code(code(&response)), error, "{}", api_name(T::KEY));
        }
        // Every version of the response must be able to encode the refusal. If encoding fails, the broker closes the
        // connection.
        let api = served_api(T::KEY).unwrap();
        for version in api.min..=api.max {
            if request.encode(&mut Vec::new(), version).is_ok() {
                let fault = self.lone.send(version, &request).await.err();
                assert!(!matches!(fault, Some(ApiFault::Encode(_))), "{fault:?}");
            }
        }
    }

    async fn on_cluster(&mut self) {
        let error = ErrorCode::ClusterAuthorizationFailed;
        macro_rules! expect {
            ($version:literal, $request:expr, $code:expr) => {
                self.expect(error, $version, $request, $code).await;
            };
        }
        expect!(3, DescribeAclsRequest::default(), |r| r.error_code);
        let creation = create_acls_request::AclCreation::default();
        expect!(3, CreateAclsRequest::default().with_creations(vec![creation]), |r| r
            .results[0]
            .error_code);
        let filter = delete_acls_request::DeleteAclsFilter::default();
        expect!(3, DeleteAclsRequest::default().with_filters(vec![filter]), |r| r
            .filter_results[0]
            .error_code);
        let moved = alter_replica_log_dirs_request::AlterReplicaLogDirTopic::default()
            .with_name(topic("a"))
            .with_partitions(vec![0]);
        let directory = alter_replica_log_dirs_request::AlterReplicaLogDir::default().with_topics(vec![moved]);
        let request = AlterReplicaLogDirsRequest::default().with_dirs(vec![directory]);
        expect!(2, request, |r| r.results[0].partitions[0].error_code);
        expect!(4, DescribeLogDirsRequest::default(), |r| r.error_code);
        expect!(2, ElectLeadersRequest::default(), |r| r.error_code);
        expect!(0, AlterPartitionReassignmentsRequest::default(), |r| r.error_code);
        expect!(0, ListPartitionReassignmentsRequest::default(), |r| r.error_code);
        expect!(1, DescribeClientQuotasRequest::default(), |r| r.error_code);
        let entry = alter_client_quotas_request::EntryData::default();
        expect!(1, AlterClientQuotasRequest::default().with_entries(vec![entry]), |r| r
            .entries[0]
            .error_code);
        expect!(0, DescribeUserScramCredentialsRequest::default(), |r| r.error_code);
        let request = AlterUserScramCredentialsRequest::default().with_deletions(vec![Default::default()]);
        expect!(0, request, |r| r.results[0].error_code);
        expect!(2, DescribeQuorumRequest::default(), |r| r.error_code);
        expect!(1, UpdateFeaturesRequest::default(), |r| r.error_code);
        expect!(0, UnregisterBrokerRequest::default(), |r| r.error_code);
        expect!(0, UnregisterControllerRequest::default(), |r| r.error_code);
        expect!(1, ListConfigResourcesRequest::default(), |r| r.error_code);
        expect!(0, AddRaftVoterRequest::default(), |r| r.error_code);
        expect!(0, RemoveRaftVoterRequest::default(), |r| r.error_code);
        expect!(4, InitProducerIdRequest::default().with_transactional_id(None), |r| r
            .error_code);
        let broker = describe_configs_request::DescribeConfigsResource::default()
            .with_resource_type(4)
            .with_resource_name(text("1"));
        expect!(4, DescribeConfigsRequest::default().with_resources(vec![broker]), |r| r
            .results[0]
            .error_code);
    }

    async fn on_groups(&mut self) {
        let error = ErrorCode::GroupAuthorizationFailed;
        macro_rules! expect {
            ($version:literal, $request:expr, $code:expr) => {
                self.expect(error, $version, $request, $code).await;
            };
        }
        let keys: Vec<StrBytes> = vec![text("g")];
        expect!(4, FindCoordinatorRequest::default().with_coordinator_keys(keys), |r| r
            .coordinators[0]
            .error_code);
        expect!(5, JoinGroupRequest::default().with_group_id(group()), |r| r.error_code);
        expect!(4, HeartbeatRequest::default().with_group_id(group()), |r| r.error_code);
        expect!(4, LeaveGroupRequest::default().with_group_id(group()), |r| r.error_code);
        expect!(4, SyncGroupRequest::default().with_group_id(group()), |r| r.error_code);
        expect!(5, DescribeGroupsRequest::default().with_groups(vec![group()]), |r| r
            .groups[0]
            .error_code);
        expect!(
            2,
            DeleteGroupsRequest::default().with_groups_names(vec![group()]),
            |r| r.results[0].error_code
        );
        expect!(0, OffsetDeleteRequest::default().with_group_id(group()), |r| r
            .error_code);
        expect!(
            0,
            ConsumerGroupHeartbeatRequest::default().with_group_id(group()),
            |r| r.error_code
        );
        expect!(
            0,
            ConsumerGroupDescribeRequest::default().with_group_ids(vec![group()]),
            |r| r.groups[0].error_code
        );
        let partition = offset_commit_request::OffsetCommitRequestPartition::default();
        let committed = offset_commit_request::OffsetCommitRequestTopic::default()
            .with_name(topic("a"))
            .with_partitions(vec![partition]);
        let request = OffsetCommitRequest::default()
            .with_group_id(group())
            .with_topics(vec![committed]);
        expect!(8, request, |r| r.topics[0].partitions[0].error_code);
        let asked = offset_fetch_request::OffsetFetchRequestGroup::default()
            .with_group_id(group())
            .with_topics(None);
        expect!(8, OffsetFetchRequest::default().with_groups(vec![asked]), |r| r.groups
            [0]
        .error_code);
    }

    /// Sends one request of each API of share groups and streams groups.
    async fn on_share_and_streams_groups(&mut self) {
        let error = ErrorCode::GroupAuthorizationFailed;
        macro_rules! expect {
            ($version:literal, $request:expr, $code:expr) => {
                self.expect(error, $version, $request, $code).await;
            };
        }
        let request = ShareGroupHeartbeatRequest::default().with_group_id(group());
        expect!(1, request, |r| r.error_code);
        let request = ShareGroupDescribeRequest::default().with_group_ids(vec![group()]);
        expect!(1, request, |r| r.groups[0].error_code);
        let request = ShareFetchRequest::default().with_group_id(Some(group()));
        expect!(2, request, |r| r.error_code);
        let request = ShareAcknowledgeRequest::default().with_group_id(Some(group()));
        expect!(2, request, |r| r.error_code);
        let asked = describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup::default();
        let request = DescribeShareGroupOffsetsRequest::default().with_groups(vec![asked.with_group_id(group())]);
        expect!(1, request, |r| r.groups[0].error_code);
        let request = AlterShareGroupOffsetsRequest::default().with_group_id(group());
        expect!(0, request, |r| r.error_code);
        let request = DeleteShareGroupOffsetsRequest::default().with_group_id(group());
        expect!(0, request, |r| r.error_code);
        let request = StreamsGroupHeartbeatRequest::default().with_group_id(group());
        expect!(1, request, |r| r.error_code);
        let request = StreamsGroupDescribeRequest::default().with_group_ids(vec![group()]);
        expect!(1, request, |r| r.groups[0].error_code);
        let request = StreamsGroupTopologyDescriptionUpdateRequest::default().with_group_id(group());
        expect!(0, request, |r| r.error_code);
    }

    async fn on_transactions(&mut self) {
        let error = ErrorCode::TransactionalIdAuthorizationFailed;
        let id = || TransactionalId(text("x"));
        let request = InitProducerIdRequest::default().with_transactional_id(Some(id()));
        self.expect(error, 4, request, |r| r.error_code).await;
        let added = add_partitions_to_txn_request::AddPartitionsToTxnTopic::default()
            .with_name(topic("a"))
            .with_partitions(vec![0]);
        let request = AddPartitionsToTxnRequest::default()
            .with_v3_and_below_transactional_id(id())
            .with_v3_and_below_topics(vec![added]);
        self.expect(error, 3, request, |r| {
            r.results_by_topic_v3_and_below[0].results_by_partition[0].partition_error_code
        })
        .await;
        let request = AddOffsetsToTxnRequest::default().with_transactional_id(id());
        self.expect(error, 4, request, |r| r.error_code).await;
        let request = EndTxnRequest::default().with_transactional_id(id());
        self.expect(error, 5, request, |r| r.error_code).await;
        let partition = txn_offset_commit_request::TxnOffsetCommitRequestPartition::default();
        let committed = txn_offset_commit_request::TxnOffsetCommitRequestTopic::default()
            .with_name(topic("a"))
            .with_partitions(vec![partition]);
        let request = TxnOffsetCommitRequest::default()
            .with_transactional_id(id())
            .with_topics(vec![committed]);
        self.expect(error, 5, request, |r| r.topics[0].partitions[0].error_code)
            .await;
        let request = DescribeTransactionsRequest::default().with_transactional_ids(vec![id()]);
        self.expect(error, 0, request, |r| r.transaction_states[0].error_code)
            .await;

        let error = ErrorCode::ClusterAuthorizationFailed;
        self.expect(error, 4, AddPartitionsToTxnRequest::default(), |r| r.error_code)
            .await;
        let marked = write_txn_markers_request::WritableTxnMarkerTopic::default()
            .with_name(topic("a"))
            .with_partition_indexes(vec![0]);
        let marker = write_txn_markers_request::WritableTxnMarker::default().with_topics(vec![marked]);
        let request = WriteTxnMarkersRequest::default().with_markers(vec![marker]);
        self.expect(error, 1, request, |r| r.markers[0].topics[0].partitions[0].error_code)
            .await;
    }

    async fn on_topics(&mut self) {
        let error = ErrorCode::TopicAuthorizationFailed;
        macro_rules! expect {
            ($version:literal, $request:expr, $code:expr) => {
                self.expect(error, $version, $request, $code).await;
            };
        }
        let partition = produce_request::PartitionProduceData::default();
        let produced = produce_request::TopicProduceData::default()
            .with_name(topic("a"))
            .with_partition_data(vec![partition]);
        let request = ProduceRequest::default().with_acks(-1).with_topic_data(vec![produced]);
        expect!(12, request, |r| r.responses[0].partition_responses[0].error_code);
        let fetched = fetch_request::FetchTopic::default()
            .with_topic(topic("a"))
            .with_partitions(vec![fetch_request::FetchPartition::default()]);
        let request = FetchRequest::default()
            .with_replica_id((-1).into())
            .with_session_epoch(-1)
            .with_topics(vec![fetched]);
        expect!(12, request, |r| r.responses[0].partitions[0].error_code);
        let listed = list_offsets_request::ListOffsetsTopic::default()
            .with_name(topic("a"))
            .with_partitions(vec![list_offsets_request::ListOffsetsPartition::default()]);
        let request = ListOffsetsRequest::default().with_topics(vec![listed]);
        expect!(7, request, |r| r.topics[0].partitions[0].error_code);
        let asked = metadata_request::MetadataRequestTopic::default().with_name(Some(topic("a")));
        expect!(12, MetadataRequest::default().with_topics(Some(vec![asked])), |r| r
            .topics[0]
            .error_code);
        let created = create_topics_request::CreatableTopic::default().with_name(topic("c"));
        expect!(7, CreateTopicsRequest::default().with_topics(vec![created]), |r| r
            .topics[0]
            .error_code);
        let deleted = delete_topics_request::DeleteTopicState::default().with_name(Some(topic("a")));
        expect!(6, DeleteTopicsRequest::default().with_topics(vec![deleted]), |r| r
            .responses[0]
            .error_code);
        let grown = create_partitions_request::CreatePartitionsTopic::default()
            .with_name(topic("a"))
            .with_assignments(None);
        expect!(3, CreatePartitionsRequest::default().with_topics(vec![grown]), |r| r
            .results[0]
            .error_code);
        let emptied = delete_records_request::DeleteRecordsTopic::default()
            .with_name(topic("a"))
            .with_partitions(vec![delete_records_request::DeleteRecordsPartition::default()]);
        expect!(2, DeleteRecordsRequest::default().with_topics(vec![emptied]), |r| r
            .topics[0]
            .partitions[0]
            .error_code);
        let asked = offset_for_leader_epoch_request::OffsetForLeaderTopic::default()
            .with_topic(topic("a"))
            .with_partitions(vec![
                offset_for_leader_epoch_request::OffsetForLeaderPartition::default(),
            ]);
        expect!(
            4,
            OffsetForLeaderEpochRequest::default().with_topics(vec![asked]),
            |r| r.topics[0].partitions[0].error_code
        );
        let asked = describe_producers_request::TopicRequest::default()
            .with_name(topic("a"))
            .with_partition_indexes(vec![0]);
        expect!(0, DescribeProducersRequest::default().with_topics(vec![asked]), |r| r
            .topics[0]
            .partitions[0]
            .error_code);
        let asked = describe_topic_partitions_request::TopicRequest::default().with_name(topic("a"));
        expect!(
            0,
            DescribeTopicPartitionsRequest::default().with_topics(vec![asked]),
            |r| r.topics[0].error_code
        );
        let altered = alter_configs_request::AlterConfigsResource::default()
            .with_resource_type(2)
            .with_resource_name(text("a"));
        expect!(2, AlterConfigsRequest::default().with_resources(vec![altered]), |r| r
            .responses[0]
            .error_code);
        let altered = incremental_alter_configs_request::AlterConfigsResource::default()
            .with_resource_type(2)
            .with_resource_name(text("a"));
        expect!(
            1,
            IncrementalAlterConfigsRequest::default().with_resources(vec![altered]),
            |r| r.responses[0].error_code
        );
    }
}

#[tokio::test]
async fn every_request_with_a_rule_is_refused_to_a_client_without_permissions() {
    let mut refusals = Refusals {
        lone: LoneBroker::secured(&["a", "b"]).await,
        keys: BTreeSet::new(),
    };
    refusals.on_cluster().await;
    refusals.on_groups().await;
    refusals.on_topics().await;
    refusals.on_transactions().await;
    refusals.on_share_and_streams_groups().await;
    let request = CreateDelegationTokenRequest::default()
        .with_owner_principal_type(Some(text("User")))
        .with_owner_principal_name(Some(text("bob")));
    refusals
        .expect(ErrorCode::DelegationTokenAuthorizationFailed, 3, request, |r| {
            r.error_code
        })
        .await;
    // These three APIs return no authorization error. They omit the resources that the client may not describe.
    refusals.keys.insert(ApiKey::ListGroups as i16);
    refusals.keys.insert(ApiKey::DescribeDelegationToken as i16);
    refusals.keys.insert(ApiKey::ListTransactions as i16);
    let open = TABLE.iter().filter(|row| !refusals.keys.contains(&(row.key as i16)));
    let open: Vec<&str> = open.map(|row| row.name).collect();
    let everyones = [
        "SaslHandshake",
        "ApiVersions",
        "SaslAuthenticate",
        "RenewDelegationToken",
        "ExpireDelegationToken",
        "DescribeCluster",
        "GetTelemetrySubscriptions",
        "PushTelemetry",
    ];
    assert_eq!(open, everyones);
    for row in TABLE {
        // The rules of DescribeCluster are for the calls about mirrors in its tagged field.
        let is_open = matches!(row.access, Access::Everyone) || row.name == "DescribeCluster";
        assert_eq!(is_open, everyones.contains(&row.name), "{}", row.name);
        assert!(!matches!(row.access, Access::Named([])), "{}", row.name);
    }
}

#[tokio::test]
async fn a_list_of_all_topics_has_only_those_that_the_client_may_describe() {
    let lone = restricted_to("b").await;
    let response = lone.ask(12, &MetadataRequest::default().with_topics(None)).await;
    let names: Vec<_> = response.topics.iter().map(|topic| topic.name.clone()).collect();
    assert_eq!(names, [Some(topic("b"))]);
    let request = DescribeTopicPartitionsRequest::default().with_response_partition_limit(10);
    let response = lone.ask(0, &request).await;
    let names: Vec<_> = response.topics.iter().map(|topic| topic.name.clone()).collect();
    assert_eq!(names, [Some(topic("b"))]);
}

#[tokio::test]
async fn a_refusal_does_not_tell_whether_a_topic_exists() {
    let lone = restricted_to("b").await;
    let asked =
        ["a", "absent"].map(|name| metadata_request::MetadataRequestTopic::default().with_name(Some(topic(name))));
    let response = lone
        .ask(12, &MetadataRequest::default().with_topics(Some(asked.to_vec())))
        .await;
    for topic in response.topics {
        assert_eq!(topic.error_code, ErrorCode::TopicAuthorizationFailed.code());
        assert!(topic.topic_id.is_nil() && topic.partitions.is_empty());
    }
}
