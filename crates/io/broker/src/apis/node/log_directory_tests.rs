//! The responses for a log directory that is full or has failed.

use std::io::ErrorKind;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use ::metadata::proto::{
    BrokerChange, Config, ConfigResourceType, MetadataRecord, Partition, PartitionId, RemoveTopic, ReplicaOf, Topic,
};
use bytes::Bytes;
use records::{BatchBuilder, NewRecord};
use storage::testing::{MemoryFileSystem, Operation};
use storage::{Checkpoint, FileSystem};
use types::{BootId, BrokerEpoch, BrokerId, Clock, ErrorCode, Offset, PartitionIndex};
use wire::messages::alter_replica_log_dirs_request::{AlterReplicaLogDir, AlterReplicaLogDirTopic};
use wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use wire::messages::{AlterReplicaLogDirsRequest, DescribeLogDirsRequest, ProduceRequest};

use crate::apis::exchange::text;
use crate::apis::fixture::{LoneBroker, topic_id_of};
use crate::{BlockingPool, SystemClock};

fn produce() -> ProduceRequest {
    let mut batch = BatchBuilder::new();
    batch.append(NewRecord::new(SystemClock.now(), Bytes::new(), Bytes::from("v")));
    let partition = PartitionProduceData::default()
        .with_index(0)
        .with_records(Some(batch.finish().unwrap()));
    let topic = TopicProduceData::default()
        .with_name(wire::messages::TopicName(text("a")))
        .with_partition_data(vec![partition]);
    ProduceRequest::default()
        .with_acks(1)
        .with_timeout_ms(1000)
        .with_topic_data(vec![topic])
}

async fn produced(broker: &LoneBroker) -> (ErrorCode, i64) {
    let answer = broker.ask(9, &produce()).await;
    let partition = &answer.responses[0].partition_responses[0];
    (ErrorCode::from_code(partition.error_code), partition.base_offset)
}

#[tokio::test]
async fn a_full_directory_refuses_records_until_there_is_room() {
    let broker = LoneBroker::with_topics(&["a"]).await;
    assert_eq!(produced(&broker).await, (ErrorCode::None, 0));
    let replicas = &broker.context().replicas;
    replicas.logs().health(0).note_full();
    assert_eq!(produced(&broker).await, (ErrorCode::KafkaStorageError, -1));
    let partition = replicas
        .partitions()
        .into_iter()
        .find(|partition| partition.status().is_leader);
    assert_eq!(
        partition.unwrap().log_end().1.0,
        1,
        "nothing of the refused batch stays"
    );
    assert!(replicas.make_room(0), "the disk has room");
    assert_eq!(produced(&broker).await, (ErrorCode::None, 1));
}

#[tokio::test]
async fn replicas_in_a_full_directory_are_reported_until_the_metadata_shows_it() {
    let broker = LoneBroker::with_directories(&["a", "b"], 2).await;
    let context = broker.context();
    let replicas = &context.replicas;
    // The disk has room, so the directory's watch would end the test's state if `publish` had to wait for another task.
    replicas.make_missing().await;
    let nothing = (Vec::new(), Vec::new());
    assert_eq!(replicas.full_to_report(), nothing);
    let mut changes = replicas.offline_changes();
    replicas.logs().health(0).note_full();
    assert!(changes.has_changed().unwrap(), "the session is woken");
    changes.borrow_and_update();
    let mut there: Vec<_> = replicas
        .partitions_in(0)
        .iter()
        .map(|partition| partition.id())
        .collect();
    there.sort_unstable();
    let there: Vec<PartitionId> = there.into_iter().map(Into::into).collect();
    assert!(!there.is_empty() && there.len() < replicas.partitions().len());
    assert_eq!(replicas.full_to_report(), (there.clone(), Vec::new()));

    let image = context.shared.image.load_full();
    let replica = |id: &PartitionId| ReplicaOf {
        topic_id: id.topic_id.clone(),
        index: id.index,
    };
    let change = BrokerChange {
        broker_id: 1,
        broker_epoch: image.broker(BrokerId(1)).unwrap().epoch.0,
        full_replicas: there.iter().map(replica).collect(),
        ..BrokerChange::default()
    };
    context
        .publisher
        .publish(image.offset(), &[change.into()])
        .await
        .unwrap();
    assert_eq!(replicas.full_to_report(), nothing);
    assert!(replicas.make_room(0));
    assert!(changes.has_changed().unwrap());
    assert_eq!(replicas.full_to_report(), (Vec::new(), there));
}

#[tokio::test]
async fn an_offline_directory_is_shown_as_such_and_a_healthy_one_with_its_bytes() {
    let broker = LoneBroker::with_topics(&["a"]).await;
    let request = DescribeLogDirsRequest::default().with_topics(None);
    let healthy = broker.ask(4, &request).await.results.remove(0);
    assert_eq!(ErrorCode::from_code(healthy.error_code), ErrorCode::None);
    assert!(healthy.total_bytes >= healthy.usable_bytes && healthy.usable_bytes > 0);
    assert_eq!(healthy.topics.len(), 1);
    let replicas = &broker.context().replicas;
    replicas.logs().health(0).fail("the disk burns");
    replicas.take_offline(0);
    let offline = broker.ask(4, &request).await.results.remove(0);
    assert_eq!(ErrorCode::from_code(offline.error_code), ErrorCode::KafkaStorageError);
    assert_eq!(
        (offline.total_bytes, offline.usable_bytes, offline.topics.len()),
        (-1, -1, 0)
    );
    assert_eq!(produced(&broker).await, (ErrorCode::KafkaStorageError, -1));
    assert!(!replicas.offline_to_report().is_empty(), "the controller is told");
    assert!(
        broker.context().replicas.logs().check_usable().is_err(),
        "it was the only one"
    );
}

/// If the deleted topic's checkpoint entries remained, a power cut before the next checkpoint would apply them to the
/// recreated topic. Its log would then start at the end offset of the deleted log.
#[tokio::test]
async fn a_topic_made_again_takes_nothing_from_the_checkpoints_of_the_old_one() {
    let broker = LoneBroker::with_topics(&["a"]).await;
    assert_eq!(produced(&broker).await, (ErrorCode::None, 0));
    let context = broker.context();
    context.replicas.write_checkpoints(0).unwrap();
    let file = context.replicas.logs().path(0).join("replication-offset-checkpoint");
    let tells_of_the_record = || std::fs::read_to_string(&file).unwrap().contains("a 0 1\n");
    assert!(tells_of_the_record());
    let publish = async |records: &[MetadataRecord]| {
        let base = context.shared.image.load().offset();
        context.publisher.publish(base, records).await.unwrap();
    };
    let topic_id = Bytes::copy_from_slice(topic_id_of("a").0.as_bytes());
    publish(&[RemoveTopic { topic_id }.into()]).await;
    let topic_id = Bytes::from_static(&[9; 16]);
    let topic = Topic {
        topic_id: topic_id.clone(),
        name: "a".to_owned(),
    };
    let partition = Partition {
        topic_id,
        replicas: vec![1],
        isr: vec![1],
        leader: 1,
        ..Partition::default()
    };
    publish(&[topic.into(), partition.into()]).await;
    assert!(!tells_of_the_record());
    assert_eq!(produced(&broker).await, (ErrorCode::None, 0));
}

const DEADLINE: Duration = Duration::from_secs(60);

/// The replicas of partition 0 of "a" in DescribeLogDirs, as (directory, whether it is a future replica).
async fn places(broker: &LoneBroker) -> Vec<(usize, bool)> {
    let request = DescribeLogDirsRequest::default().with_topics(None);
    let directories = broker.ask(4, &request).await.results;
    let mut places = Vec::new();
    for (at, directory) in directories.iter().enumerate() {
        let partitions = directory.topics.iter().flat_map(|topic| &topic.partitions);
        let partitions = partitions.filter(|partition| partition.partition_index == 0);
        places.extend(partitions.map(|partition| (at, partition.is_future_key)));
    }
    places
}

async fn moved(broker: &LoneBroker, path: &str, topic: &str, partition: i32) -> ErrorCode {
    let topics = AlterReplicaLogDirTopic::default()
        .with_name(wire::messages::TopicName(text(topic)))
        .with_partitions(vec![partition]);
    let directory = AlterReplicaLogDir::default()
        .with_path(text(path))
        .with_topics(vec![topics]);
    let request = AlterReplicaLogDirsRequest::default().with_dirs(vec![directory]);
    let answer = broker.ask(2, &request).await;
    ErrorCode::from_code(answer.results[0].partitions[0].error_code)
}

#[tokio::test]
async fn a_cordoned_directory_is_shown_as_such_and_gets_no_replicas() {
    let broker = LoneBroker::with_directories(&[], 2).await;
    let context = broker.context();
    let path = context.replicas.logs().path(1).display().to_string();
    let cordon = Config {
        resource_type: ConfigResourceType::Broker.into(),
        resource_name: "1".to_owned(),
        key: "cordoned.log.dirs".to_owned(),
        value: Some(path.clone()),
    };
    let topic_id = Bytes::from_static(&[9; 16]);
    let topic = Topic {
        topic_id: topic_id.clone(),
        name: "a".to_owned(),
    };
    let partition = |index| Partition {
        topic_id: topic_id.clone(),
        index,
        replicas: vec![1],
        isr: vec![1],
        leader: 1,
        ..Partition::default()
    };
    let records = [cordon.into(), topic.into(), partition(0).into(), partition(1).into()];
    let base = context.shared.image.load().offset();
    context.publisher.publish(base, &records).await.unwrap();
    assert_eq!([0, 1].map(|at| context.replicas.partitions_in(at).len()), [2, 0]);
    assert_eq!(moved(&broker, &path, "a", 0).await, ErrorCode::InvalidReplicaAssignment);

    let response = broker.ask(5, &DescribeLogDirsRequest::default()).await;
    assert_eq!([0, 1].map(|at| response.results[at].is_cordoned), [false, true]);
}

#[tokio::test]
async fn a_replica_moves_to_another_directory_while_records_come() {
    let broker = LoneBroker::with_directories(&["a"], 2).await;
    assert_eq!(produced(&broker).await, (ErrorCode::None, 0));
    let replicas = Arc::clone(&broker.context().replicas);
    let mut partitions = replicas.partitions();
    partitions.retain(|partition| partition.id().partition == PartitionIndex(0));
    let leader = partitions.remove(0);
    let from = leader.directory();
    assert_eq!(places(&broker).await, [(from, false)]);
    let path = |at: usize| replicas.logs().path(at).display().to_string();

    assert_eq!(moved(&broker, "/nowhere", "a", 0).await, ErrorCode::LogDirNotFound);
    assert_eq!(
        moved(&broker, &path(0), "b", 0).await,
        ErrorCode::UnknownTopicOrPartition
    );
    assert_eq!(moved(&broker, &path(from), "a", 0).await, ErrorCode::None);
    assert_eq!(places(&broker).await, [(from, false)]);

    let mut offset = 1;
    for to in [1 - from, from, 1 - from] {
        assert_eq!(moved(&broker, &path(to), "a", 0).await, ErrorCode::None);
        let moves = async {
            while leader.directory() != to {
                assert_eq!(produced(&broker).await, (ErrorCode::None, offset));
                offset += 1;
                tokio::task::yield_now().await;
            }
        };
        tokio::time::timeout(DEADLINE, moves).await.expect("it never moves");
        assert_eq!(produced(&broker).await, (ErrorCode::None, offset));
        offset += 1;
        let settles = async {
            while places(&broker).await != [(to, false)] {
                tokio::task::yield_now().await;
            }
        };
        tokio::time::timeout(DEADLINE, settles)
            .await
            .expect("it stays on its way");
        assert_eq!(leader.health().path(), replicas.logs().path(to));
        let status = leader.status();
        assert!(status.is_leader);
        assert_eq!((status.log_start_offset.0, status.log_end_offset.0), (0, offset));
        let (_, next, _) = leader.read_committed(Offset(0), 1 << 20).unwrap();
        assert_eq!(next, Offset(offset));
    }
}

/// The log is smaller than a chunk, and moves three times, as three small logs would.
#[tokio::test(start_paused = true)]
async fn small_logs_move_at_the_rate_of_the_throttle() {
    const RATE: u64 = 5_000;
    let (paths, files) = (["/one", "/two"], Arc::new(MemoryFileSystem::new()));
    let broker = LoneBroker::on_disk(&["a"], &paths, files, BlockingPool::Inline).await;
    let context = broker.context();
    let throttle = Config {
        resource_type: ConfigResourceType::Broker.into(),
        resource_name: "1".to_owned(),
        key: "replica.alter.log.dirs.io.max.bytes.per.second".to_owned(),
        value: Some(RATE.to_string()),
    };
    let base = context.shared.image.load().offset();
    context.publisher.publish(base, &[throttle.into()]).await.unwrap();
    for offset in 0..400 {
        assert_eq!(produced(&broker).await, (ErrorCode::None, offset));
    }
    let leader = context.replicas.partition_by_name("a", PartitionIndex(0)).unwrap();
    let began = tokio::time::Instant::now();
    for _ in 0..3 {
        let to = 1 - leader.directory();
        assert_eq!(moved(&broker, paths[to], "a", 0).await, ErrorCode::None);
        while places(&broker).await != [(to, false)] {
            assert!(began.elapsed() < DEADLINE, "it never moves");
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }
    // The burst, the last chunk and the rest after it pass without a wait.
    let seconds = 3 * leader.gauges().size_bytes / RATE;
    let taken = began.elapsed().as_secs();
    assert!((seconds - 3..=seconds).contains(&taken), "{taken} s, not {seconds} s");
}

/// Waits until the directory's incarnation file is deleted. The next start then treats the shutdown as unclean.
async fn unmarked(disk: &dyn FileSystem, directory: &Path) {
    let unmarked = async {
        while disk.exists(&directory.join("klamm.incarnation")).unwrap() {
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(DEADLINE, unmarked).await.expect("it stays clean");
}

/// The failed disk is read-only, so its incarnation file can't be deleted. The broker deletes the file in the healthy
/// directory instead, so that the next start treats the shutdown as unclean.
#[tokio::test]
async fn where_a_failed_directory_keeps_its_mark_the_others_lose_theirs() {
    let disk = MemoryFileSystem::new();
    let files = Arc::new(disk.clone());
    let broker = LoneBroker::on_disk(&["a"], &["/one", "/two"], files, BlockingPool::Inline).await;
    let logs = broker.context().replicas.logs();
    logs.write_incarnation(&BootId("boot".to_owned()), BrokerEpoch(1))
        .unwrap();
    disk.fail(Operation::Remove, "/one/", ErrorKind::ReadOnlyFilesystem);
    disk.fail(Operation::SyncData, "/one/", ErrorKind::Other);
    assert!(logs.write_checkpoint(0, Checkpoint::HighWatermark, &[]).is_err());
    unmarked(&disk, Path::new("/two")).await;
    assert!(disk.exists(Path::new("/one/klamm.incarnation")).unwrap());
}

#[tokio::test(start_paused = true)]
async fn a_producer_waits_while_too_many_bytes_are_unwritten() {
    let broker = LoneBroker::with_topics(&["a"]).await;
    let health = Arc::clone(broker.context().replicas.logs().health(0));
    let backlog = health.backlog().hold(1 << 40);
    let mut request = Box::pin(produced(&broker));
    assert!(
        tokio::time::timeout(Duration::from_secs(5), &mut request)
            .await
            .is_err()
    );
    drop(backlog);
    assert_eq!(request.await, (ErrorCode::None, 0));
}
