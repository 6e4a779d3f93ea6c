use partition::Acks;
use records::{Batch, BatchBuilder, NewRecord};
use storage::testing::MemoryFileSystem;
use storage::{CleaningStep, CompactionConfig};
use types::PartitionIndex;

use super::*;
use crate::BlockingPool;
use crate::testing::LoneReplicas;

/// Appends records with one key, each in its own segment.
fn append(partition: &Arc<Partition>, count: usize) {
    for _ in 0..count {
        let batch = BatchBuilder::new().with(NewRecord::new(partition.shared.clock.now(), "k", "v"));
        let batch = Batch::parse(&batch.finish().unwrap()).unwrap();
        partition.append(batch, Acks::Leader, None).unwrap();
    }
    partition.flush().unwrap();
}

/// The offset at which a pass that is planned now ends.
fn end_of_pass(partition: &Partition) -> i64 {
    let planned = partition.plan_cleaning(partition.recovery_point(), 1 << 20);
    let mut cleaning = planned.unwrap().unwrap();
    loop {
        match cleaning.step(1 << 20).unwrap() {
            CleaningStep::Group(group) => group.abandon(),
            CleaningStep::Done(end) => return end.0,
            CleaningStep::More(_) => {}
            CleaningStep::Overtaken => panic!("overtaken"),
        }
    }
}

#[tokio::test]
async fn compaction_goes_on_only_when_all_rounds_have_copied_the_log() {
    let disk = Arc::new(MemoryFileSystem::new());
    let lone = LoneReplicas::on_disk(&["a"], &["/one"], disk, BlockingPool::Inline).await;
    let partition = lone.replicas.partition_by_name("a", PartitionIndex(0)).unwrap();
    let mut settings = (*partition.settings()).clone();
    let log = Arc::make_mut(&mut settings.log);
    log.segment_bytes = 1;
    log.compaction = Some(CompactionConfig {
        min_dirty_millionths: 0,
        min_lag_ms: 0,
        max_lag_ms: i64::MAX,
        delete_retention_ms: 0,
        roll_bytes: None,
    });
    partition.apply_settings(settings);

    append(&partition, 3);
    let first = partition.hold_for_point(Offset(2));
    append(&partition, 3);
    let second = partition.hold_for_point(Offset(5));
    assert_eq!(end_of_pass(&partition), 2);
    drop(second);
    assert_eq!(end_of_pass(&partition), 2);
    partition.lock().break_hold();
    assert!(first.is_broken());

    drop(first);
    let next = partition.hold_for_point(Offset(5));
    append(&partition, 3);
    assert_eq!((end_of_pass(&partition), next.is_broken()), (5, false));
    drop(next);
    assert_eq!(end_of_pass(&partition), 8);
}
