//! Each API and each own call either changes nothing, or has its place in the audit trail.
//!
//! The manual lists the operations of changes. The cluster test `audit` makes those changes, and the tests of the
//! controller's decisions check the record of each of its requests.

use std::fs::read_to_string;
use std::time::Duration;

use auditing::Collector;
use login::NodeSecurity;
use metadata::proto::{AuditKind, AuditRecord};
use wire::messages::*;

use super::*;
use crate::SystemClock;
use crate::apis::exchange::text;
use crate::apis::fixture::LoneBroker;

/// They change nothing, or only what belongs to the client's connection.
const READING: &str = "ListOffsets OffsetFetch FindCoordinator DescribeGroups ListGroups SaslHandshake ApiVersions \
    OffsetForLeaderEpoch DescribeAcls DescribeConfigs DescribeLogDirs SaslAuthenticate DescribeDelegationToken \
    ListPartitionReassignments DescribeClientQuotas DescribeUserScramCredentials DescribeQuorum DescribeCluster \
    DescribeProducers DescribeTransactions ListTransactions ConsumerGroupDescribe GetTelemetrySubscriptions PushTelemetry \
    ListConfigResources DescribeTopicPartitions ShareGroupDescribe StreamsGroupDescribe DescribeShareGroupOffsets \
    ActivityCall SavedOffsetsCall SavedGroupsCall EventsCall AuditCall MisfitsCall UsageCall DryRunCall";
/// They are summed as reads, writes, or uses of a group or a transactional id.
const SUMMED: &str = "Produce Fetch JoinGroup Heartbeat LeaveGroup SyncGroup InitProducerId AddPartitionsToTxn \
    AddOffsetsToTxn EndTxn TxnOffsetCommit ConsumerGroupHeartbeat ShareGroupHeartbeat ShareFetch ShareAcknowledge \
    StreamsGroupHeartbeat StreamsGroupTopologyDescriptionUpdate";
/// The APIs and calls whose records name another operation.
const RECORDED_AS: &[(&str, &str)] = &[
    ("Metadata", "CreateTopics"),
    ("AlterUserScramCredentials", "AlterScramCredentials"),
    ("CreateDelegationToken", "CreateToken"),
    ("RenewDelegationToken", "RenewToken"),
    ("ExpireDelegationToken", "ExpireToken"),
    ("SkipDamageRequest", "AlterReplicaLogDirs"),
    ("SetAsideCall", "AlterReplicaLogDirs"),
    ("MakePointRequest", "AlterReplicaLogDirs"),
    ("MirrorCall", "ChangeMirror"),
    ("BalanceCall", "Balance"),
    ("KeptCall", "UndeleteTopic"),
    ("DisconnectCall", "DisconnectUser"),
    ("UserGroupsCall", "AlterUserGroups"),
    ("PolicyCall", "AlterPolicy"),
    ("EraseCall", "Erase"),
];

#[test]
fn each_api_and_own_call_reads_or_is_summed_or_is_a_listed_change() {
    let page = read_to_string("../../../docs/reference/audit.md").unwrap();
    let tags = read_to_string("../wire/src/own_tags.rs").unwrap();
    let rows = tags.lines().filter(|line| line.contains("_TAG in "));
    let calls = Vec::from_iter(rows.filter_map(|line| line.split_whitespace().nth(3)));
    assert!(calls.contains(&"AuditCall"));
    for name in TABLE.iter().map(|row| row.name).chain(calls) {
        let is_in = |list: &str| list.split(' ').any(|it| it == name);
        let operation = RECORDED_AS.iter().find(|(it, _)| *it == name).map_or(name, |it| it.1);
        let is_change = page.contains(&format!("`{operation}`"));
        assert!(
            is_in(READING) || is_in(SUMMED) || is_change,
            "{name} has no audit record"
        );
    }
    for row in TABLE.iter().filter(|row| SUMMED.split(' ').any(|it| it == row.name)) {
        let is_use = |rule: &Rule| matches!(rule.operation, Operation::Read | Operation::Write);
        assert!(rules(row.key as i16).iter().any(is_use), "{}", row.name);
    }
}

async fn audited() -> LoneBroker {
    let mut lone = LoneBroker::secured(&["a"]).await;
    let mut security = NodeSecurity::default();
    security.audit = Arc::new(Collector::new(Arc::new(SystemClock), Duration::from_secs(3_600)));
    lone.broker.context_mut().unwrap().security = Arc::new(security);
    lone
}

fn removal() -> RemoveRaftVoterRequest {
    RemoveRaftVoterRequest::default().with_cluster_id(None).with_voter_id(7)
}

fn taken(lone: &LoneBroker) -> Vec<AuditRecord> {
    let report = lone.context().security.audit.take_report(true);
    report.map(|report| report.records).unwrap_or_default()
}

#[tokio::test(start_paused = true)]
async fn changes_that_need_other_nodes_or_disks_have_their_records() {
    let mut lone = audited().await;
    lone.ask(0, &removal()).await;
    let denial = taken(&lone).remove(0);
    assert_eq!((denial.kind(), &*denial.principal), (AuditKind::Denial, "User:ann"));

    lone.log_in("root");
    let expect = |text: &str| {
        let records = taken(&lone);
        let is_it = |it: &AuditRecord| it.text.starts_with(text) && it.principal == "User:root";
        assert!(records.iter().any(is_it), "{text}: {records:?}");
    };
    lone.ask(0, &removal()).await;
    expect("removed node 7 from the metadata quorum (outcome unknown)");
    lone.ask(
        0,
        &AddRaftVoterRequest::default().with_cluster_id(None).with_voter_id(7),
    )
    .await;
    expect("added node 7 to the metadata quorum (outcome unknown)");

    let topic = write_txn_markers_request::WritableTxnMarkerTopic::default()
        .with_name(TopicName(text("a")))
        .with_partition_indexes(vec![0]);
    let marker = write_txn_markers_request::WritableTxnMarker::default()
        .with_transaction_result(true)
        .with_topics(vec![topic]);
    lone.ask(1, &WriteTxnMarkersRequest::default().with_markers(vec![marker]))
        .await;
    expect("committed the transaction of producer 0 in a-0");
}

#[tokio::test(start_paused = true)]
async fn a_change_whose_client_leaves_before_the_answer_is_recorded() {
    let mut lone = audited().await;
    lone.log_in("root");
    assert!(lone.send(0, &removal()).now_or_never().is_none());
    assert!(taken(&lone)[0].is_uncertain);
}

#[tokio::test(start_paused = true)]
async fn what_a_connection_remembers_takes_at_most_half_of_its_estimated_memory() {
    for length in [1, 30, 249] {
        let (lone, acls) = (audited().await, access::Acls::default());
        let names = Vec::from_iter((0..1_000).map(|number| format!("{number:length$}")));
        let (audit, other) = (&lone.context().security.audit, auditing::ConnectionUses::default());
        // The sums themselves belong to the node.
        for name in &names {
            other.count(audit, auditing::Use::Group, name, 0, || lone.client.origin());
        }
        let used = allocation_counter::measure(|| {
            for name in &names {
                let (operation, resource) = (Operation::Read, Resource::group(name));
                lone.client.count_use(audit, auditing::Use::Group, name, 0);
                lone.client
                    .groups
                    .note_allowed(&acls, access::Action { operation, resource });
            }
        });
        assert!(used.bytes_current <= 16 << 10, "{length}: {used:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_tombstones_of_an_erasure_that_is_never_stored_are_recorded() {
    use metadata::proto::{ClusterLevel, EraseCall, erase_call};
    use wire::OwnCall as _;

    let mut lone = audited().await;
    lone.replay(ClusterLevel { level: 6 }.into()).await;
    lone.log_in("root");
    let call = EraseCall {
        topic: "a".to_owned(),
        topic_id: metadata::record::uuid_bytes(replicas::testing::topic_id_of("a").0),
        partition: 0,
        keys: vec!["ann".into()],
        call: Some(erase_call::Call::Seal(true)),
    };
    lone.ask(1, &call.request()).await;
    let record = taken(&lone).remove(0);
    assert_eq!(
        (&*record.principal, &*record.text),
        ("User:root", "asked for the tombstones of an erasure in topic a")
    );
}
