use std::sync::Arc;
use std::time::Duration;

use coordinator::{
    CommittedTopic, GroupConfig, GroupRequest, GroupResponse, HeartbeatRequest, OffsetCommitRequest,
    OffsetFetchRequest, OffsetToCommit, Stability, TopicPartitions,
};
use tokio::sync::oneshot;
use types::{
    ErrorCode, LeaderEpoch, Offset, PartitionIndex, ProducerIdAndEpoch, TopicName, TransactionMarker,
    TransactionVersion,
};

use super::group_coordinator::GroupKind;
use crate::shards::shard_handle::{Phase, Write};
use crate::shards::shard_log::InTransaction;
use crate::shards::shard_metrics::LoadMetrics;
use crate::shards::tests::{FakeLog, LedShard};

/// The shard of the group `g`.
type Shard = LedShard<GroupKind>;

impl Shard {
    fn start(log: &Arc<FakeLog>) -> Self {
        Self::start_with(log, &["t"])
    }

    fn start_with(log: &Arc<FakeLog>, topics: &'static [&'static str]) -> Self {
        Self::start_counted(log, topics, &LoadMetrics::default())
    }

    fn start_counted(log: &Arc<FakeLog>, topics: &'static [&'static str], metrics: &LoadMetrics) -> Self {
        let kind = GroupKind {
            config: GroupConfig::default(),
            commit_timeout: Duration::from_secs(5),
            file_undo_keep_ms: Some(0),
            metrics: metrics.clone(),
            share_deletions: tokio::sync::watch::Sender::default(),
        };
        Self::begin(kind, log, 0, topics)
    }

    async fn commit(&self, offset: i64) -> oneshot::Receiver<GroupResponse> {
        self.write(commit(offset)).await
    }

    async fn committed_offset(&self) -> Offset {
        match self.send(fetch(Stability::NotRequired)).await.await.unwrap() {
            GroupResponse::OffsetFetch(answer) => answer.offsets[0].offset,
            other => panic!("{other:?}"),
        }
    }
}

fn commit(offset: i64) -> GroupRequest {
    GroupRequest::OffsetCommit(OffsetCommitRequest {
        api_version: 9,
        group_id: "g".to_owned(),
        generation_id: -1,
        member_id: String::new(),
        group_instance_id: None,
        retention_time_ms: -1,
        is_from_tool: false,
        connection: 0,
        origin: coordinator::CommitOrigin::default(),
        offsets: vec![OffsetToCommit {
            topic: TopicName::new("t"),
            topic_id: None,
            partition: PartitionIndex(0),
            offset: Offset(offset),
            leader_epoch: LeaderEpoch::NONE,
            metadata: None,
        }],
    })
}

fn fetch(stability: Stability) -> GroupRequest {
    GroupRequest::OffsetFetch(OffsetFetchRequest {
        group_id: "g".to_owned(),
        topics: Some(vec![TopicPartitions {
            topic: TopicName::new("t"),
            partitions: vec![PartitionIndex(0)],
        }]),
        member: None,
        stability,
    })
}

fn error_of(answer: GroupResponse) -> ErrorCode {
    match answer {
        GroupResponse::OffsetCommit(answer) => answer.partitions[0].error,
        GroupResponse::Heartbeat(answer) => answer.error,
        GroupResponse::OffsetFetch(answer) => answer.offsets.first().map_or(answer.error, |offset| offset.error),
        GroupResponse::CompleteTransaction(answer) => answer.0.err().unwrap_or(ErrorCode::None),
        other => panic!("{other:?}"),
    }
}

#[tokio::test(start_paused = true)]
async fn metrics_tell_of_groups_and_of_how_they_were_loaded() {
    let log: Arc<FakeLog> = Arc::default();
    let metrics = LoadMetrics::default();
    let seen = || {
        (
            metrics.loading.get(),
            metrics.entries.get(),
            metrics.loaded_records.get(),
        )
    };
    let first = Shard::start_counted(&log, &["t"], &metrics);
    assert_eq!(seen(), (1, 0, 0));
    first.active().await;
    assert_eq!(seen(), (0, 0, 0));
    let answered = first.commit(7).await;
    log.commit_all();
    answered.await.unwrap();
    // The shard's task handles events one at a time. So once this request is answered, the task has also updated the
    // metrics for the commit.
    assert_eq!(first.committed_offset().await, Offset(7));
    assert_eq!(seen(), (0, 1, 0));
    log.depose();
    first.task.await.unwrap();
    assert_eq!(seen(), (0, 0, 0));
    log.elect();
    let second = Shard::start_counted(&log, &["t"], &metrics);
    second.active().await;
    assert_eq!(second.committed_offset().await, Offset(7));
    assert_eq!(seen(), (0, 1, 1));
}

#[tokio::test(start_paused = true)]
async fn a_commit_is_answered_when_it_is_committed_and_holds_nothing_up() {
    let shard = Shard::start(&Arc::default());
    shard.active().await;
    let mut answered = shard.commit(7).await;
    let heartbeat = HeartbeatRequest {
        group_id: "g".to_owned(),
        generation_id: 1,
        member_id: "nobody".to_owned(),
        group_instance_id: None,
    };
    let heartbeat = shard.send(GroupRequest::Heartbeat(heartbeat)).await.await.unwrap();
    assert_eq!(error_of(heartbeat), ErrorCode::UnknownMemberId);
    assert!(answered.try_recv().is_err(), "it is not committed yet");
    shard.log.commit_all();
    assert_eq!(error_of(answered.await.unwrap()), ErrorCode::None);
    assert_eq!(shard.committed_offset().await, Offset(7));
}

#[tokio::test(start_paused = true)]
async fn a_read_waits_for_what_it_saw() {
    let shard = Shard::start(&Arc::default());
    shard.active().await;
    let _first = shard.commit(7).await;
    let read = shard.committed_offset();
    tokio::pin!(read);
    assert!(futures::poll!(&mut read).is_pending());
    shard.log.commit_all();
    assert_eq!(read.await, Offset(7));
}

#[tokio::test(start_paused = true)]
async fn an_answer_that_the_replicas_do_not_cover_in_time_is_retriable() {
    let shard = Shard::start(&Arc::default());
    shard.active().await;
    let answered = shard.commit(7).await;
    assert_eq!(error_of(answered.await.unwrap()), ErrorCode::CoordinatorNotAvailable);
}

#[tokio::test(start_paused = true)]
async fn a_lost_leadership_answers_everyone_and_ends_the_task() {
    let shard = Shard::start(&Arc::default());
    shard.active().await;
    let answered = shard.commit(7).await;
    shard.log.depose();
    assert_eq!(error_of(answered.await.unwrap()), ErrorCode::NotCoordinator);
    shard.task.await.unwrap();
    assert_eq!(shard.handle.state.phase(), Phase::Over);
}

#[tokio::test(start_paused = true)]
async fn a_refused_append_is_the_clients_to_try_again() {
    let shard = Shard::start(&Arc::default());
    shard.active().await;
    shard.log.refuse(ErrorCode::NotEnoughReplicas);
    let answer = shard.send(commit(7)).await.await.unwrap();
    assert_eq!(error_of(answer), ErrorCode::CoordinatorNotAvailable);
    shard.log.refuse(None);
    assert_eq!(shard.committed_offset().await, Offset(-1));
}

#[tokio::test(start_paused = true)]
async fn the_next_leader_knows_every_commit_and_serves_only_when_all_are_committed() {
    let log = Arc::<FakeLog>::default();
    {
        let shard = Shard::start(&log);
        shard.active().await;
        for offset in [7, 8, 9] {
            drop(shard.commit(offset).await);
        }
        log.depose();
        shard.task.await.unwrap();
    }
    log.elect();
    log.commit_to(2);
    let shard = Shard::start(&log);
    for _ in 0..100 {
        tokio::task::yield_now().await;
    }
    assert_eq!(shard.handle.state.phase(), Phase::Loading);
    log.commit_all();
    shard.active().await;
    assert_eq!(shard.committed_offset().await, Offset(9));
}

/// A shard that loads until the test commits its log. The log has a commit of offset 7.
async fn loading_shard() -> Shard {
    let log = Arc::<FakeLog>::default();
    let first = Shard::start(&log);
    first.active().await;
    drop(first.commit(7).await);
    log.depose();
    first.task.await.unwrap();
    log.elect();
    Shard::start(&log)
}

async fn ask(shard: &Shard, request: GroupRequest) -> Result<GroupResponse, ErrorCode> {
    let handle = shard.handle.clone();
    handle.ask(request, Write::Records, Duration::from_secs(5)).await
}

#[tokio::test(start_paused = true)]
async fn requests_wait_for_a_short_load_and_keep_their_order() {
    let shard = loading_shard().await;
    let replicate = async {
        for _ in 0..2 {
            tokio::time::sleep(Duration::from_millis(100)).await;
            shard.log.commit_all();
        }
    };
    let (first, second, scrape, ()) = futures::future::join4(
        ask(&shard, commit(8)),
        ask(&shard, commit(9)),
        ask(&shard, GroupRequest::GroupProgress(())),
        replicate,
    )
    .await;
    assert_eq!([first.map(error_of), second.map(error_of)], [Ok(ErrorCode::None); 2]);
    assert_eq!(scrape, Err(ErrorCode::CoordinatorLoadInProgress));
    assert_eq!(shard.committed_offset().await, Offset(9));
}

#[tokio::test(start_paused = true)]
async fn a_long_load_refuses_requests_and_never_applies_them() {
    let shard = loading_shard().await;
    let began = tokio::time::Instant::now();
    for offset in [8, 9] {
        assert_eq!(
            ask(&shard, commit(offset)).await,
            Err(ErrorCode::CoordinatorLoadInProgress)
        );
        assert_eq!(began.elapsed(), Duration::from_secs(3));
    }
    shard.log.commit_all();
    shard.active().await;
    assert_eq!(shard.committed_offset().await, Offset(7));
    assert_eq!(shard.log.end(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_leadership_that_ends_during_the_load_answers_the_waiting_requests() {
    let shard = loading_shard().await;
    let (answer, ()) = tokio::join!(ask(&shard, commit(8)), async { shard.log.depose() });
    assert_eq!(answer, Err(ErrorCode::NotCoordinator));
}

#[tokio::test(start_paused = true)]
async fn offsets_of_deleted_topics_are_forgotten() {
    let shard = Shard::start(&Arc::default());
    shard.active().await;
    let answered = shard.commit(7).await;
    shard.log.commit_all();
    assert_eq!(error_of(answered.await.unwrap()), ErrorCode::None);
    let before = shard.log.end();
    shard
        .handle
        .on_topics_deleted(&[CommittedTopic::Name(TopicName::new("t"))]);
    while shard.log.end() == before {
        tokio::task::yield_now().await;
    }
    shard.log.commit_all();
    assert_eq!(shard.committed_offset().await, Offset(-1));
}

#[tokio::test(start_paused = true)]
async fn offsets_of_deleted_topics_are_forgotten_when_the_log_takes_records_again_and_later_ones_are_not() {
    let shard = Shard::start(&Arc::default());
    shard.active().await;
    for commits_again in [false, true] {
        let _answered = shard.commit(7).await;
        shard.log.commit_all();
        shard.log.refuse(ErrorCode::NotEnoughReplicas);
        shard
            .handle
            .on_topics_deleted(&[CommittedTopic::Name(TopicName::new("t"))]);
        // The log refuses appends for longer than `REMOVAL_PAUSE`, so the shard's retries fail too.
        tokio::time::sleep(Duration::from_secs(5)).await;
        assert_eq!(shard.committed_offset().await, Offset(7));
        shard.log.refuse(None);
        if commits_again {
            let _answered = shard.commit(3).await;
            shard.log.commit_all();
            assert_eq!(shard.committed_offset().await, Offset(3));
        }
        tokio::time::sleep(Duration::from_secs(5)).await;
        shard.log.commit_all();
        let left = if commits_again { 3 } else { -1 };
        assert_eq!(shard.committed_offset().await, Offset(left));
    }
}

#[tokio::test(start_paused = true)]
async fn a_new_coordinator_forgets_what_was_committed_for_topics_that_are_gone() {
    let log = Arc::<FakeLog>::default();
    let shard = Shard::start(&log);
    shard.active().await;
    let _answered = shard.commit(7).await;
    log.commit_all();
    log.depose();
    shard.task.await.unwrap();
    log.elect();
    let shard = Shard::start_with(&log, &["u"]);
    shard.active().await;
    log.commit_all();
    assert_eq!(shard.committed_offset().await, Offset(-1));
}

#[tokio::test(start_paused = true)]
async fn a_dropped_coordinator_ends_its_shards() {
    let shard = Shard::start(&Arc::default());
    shard.active().await;
    let LedShard { handle, task, .. } = shard;
    drop(handle);
    task.await.unwrap();
}

async fn failed_over(shard: Shard) -> Shard {
    shard.log.commit_all();
    shard.log.depose();
    shard.task.await.unwrap();
    shard.log.elect();
    let next = Shard::start(&shard.log);
    next.active().await;
    next
}

/// A regression test for the bugs redpanda#5543 and KAFKA-17507.
#[tokio::test(start_paused = true)]
async fn pending_offsets_wait_for_their_marker_at_the_next_coordinator() {
    let producer = ProducerIdAndEpoch::new(4, 0);
    for (committed, expected) in [(true, Offset(7)), (false, Offset(-1))] {
        let shard = Shard::start(&Arc::default());
        let GroupRequest::OffsetCommit(request) = commit(7) else {
            unreachable!()
        };
        let write = Write::RecordsIn(InTransaction { producer, guard: None });
        // This request times out, because the fake log doesn't commit anything yet.
        shard
            .send_as(write, GroupRequest::TxnOffsetCommit(request))
            .await
            .await
            .unwrap();

        let shard = failed_over(shard).await;
        let marker = TransactionMarker {
            producer,
            committed,
            coordinator_epoch: 0,
            version: TransactionVersion::V1,
            attempt: None,
        };
        let write_marker = async || {
            let request = GroupRequest::CompleteTransaction(());
            error_of(shard.send_as(Write::Marker(marker), request).await.await.unwrap())
        };
        shard.log.refuse(ErrorCode::TransactionCoordinatorFenced);
        assert_eq!(write_marker().await, ErrorCode::TransactionCoordinatorFenced);
        let stable = shard.send(fetch(Stability::Required)).await.await.unwrap();
        assert_eq!(error_of(stable), ErrorCode::UnstableOffsetCommit);
        assert_eq!(shard.committed_offset().await, Offset(-1));

        shard.log.refuse(None);
        assert_eq!(
            write_marker().await,
            ErrorCode::CoordinatorNotAvailable,
            "the marker isn't committed"
        );
        shard.log.commit_all();
        assert_eq!(shard.committed_offset().await, expected);
        let shard = failed_over(shard).await;
        assert_eq!(shard.committed_offset().await, expected);
        let stable = shard.send(fetch(Stability::Required)).await.await.unwrap();
        assert_eq!(error_of(stable), ErrorCode::None);
    }
}

#[tokio::test(start_paused = true)]
async fn a_coordinator_without_a_lease_returns_stable_offsets_only_if_its_log_still_commits() {
    let shard = Shard::start(&Arc::default());
    let isolated = shard.write(fetch(Stability::RequiredWithProof)).await;
    assert_eq!(error_of(isolated.await.unwrap()), ErrorCode::CoordinatorNotAvailable);
    let followed = shard.write(fetch(Stability::RequiredWithProof)).await;
    shard.log.commit_all();
    assert_eq!(error_of(followed.await.unwrap()), ErrorCode::None);
}

#[tokio::test(start_paused = true)]
async fn without_memory_stored_groups_load_and_go_on_and_a_new_one_waits_for_a_deletion() {
    let log: Arc<FakeLog> = Arc::default();
    let first = Shard::start(&log);
    first.active().await;
    let answered = first.commit(7).await;
    log.commit_all();
    answered.await.unwrap();
    log.depose();
    first.task.await.unwrap();
    assert_eq!(first.memory.used_bytes(replicas::StateKind::Groups), 0);

    log.elect();
    let shard = Shard::start(&log);
    shard.memory.set_node_limit(8 << 10);
    shard.active().await;
    let write = async |request| {
        let answered = shard.write(request).await;
        log.commit_all();
        answered.await.unwrap()
    };
    let mut other = commit(1);
    if let GroupRequest::OffsetCommit(request) = &mut other {
        request.group_id = "other".to_owned();
    }
    let refused = shard.send(other.clone()).await.await.unwrap();
    assert_eq!(error_of(refused), ErrorCode::CoordinatorLoadInProgress);
    assert_eq!(error_of(write(commit(8)).await), ErrorCode::None);
    write(GroupRequest::DeleteGroups(vec!["g".to_owned()])).await;
    tokio::time::sleep(Duration::from_secs(3)).await;
    assert_eq!(error_of(write(other).await), ErrorCode::None);
}
