//! The check of a moved log. Broker 1 has both that log and the remaining replica.

use std::path::Path;

use metadata::LeaderRecovery;
use metadata::proto::SkipDamageRequest;
use partition::Acks;
use records::{BatchBuilder, NewRecord};
use storage::testing::MemoryFileSystem;
use storage::{FileSystem, OpenMode, read_file, write_file_atomically};
use types::{PartitionEpoch, PartitionIndex};

use super::*;
use crate::manager::set_aside::note_of;
use crate::testing::LoneReplicas;
use crate::{BlockingPool, Partition};

struct Remaining {
    disk: MemoryFileSystem,
    lone: LoneReplicas,
    partition: Arc<Partition>,
}

impl Remaining {
    async fn on(disk: MemoryFileSystem) -> Self {
        let lone = LoneReplicas::on_disk(&["a"], &["/one"], Arc::new(disk.clone()), BlockingPool::Inline).await;
        let partition = lone.replicas.partition_by_name("a", PartitionIndex(0)).unwrap();
        Self { disk, lone, partition }
    }

    async fn with_three_records() -> Self {
        let it = Self::on(MemoryFileSystem::new()).await;
        for _ in 0..3 {
            let batch = BatchBuilder::new().with(NewRecord::new(it.lone.shared.clock.now(), "k", "v"));
            let batch = Batch::parse(&batch.finish().unwrap()).unwrap();
            it.partition
                .append(batch, Acks::All, None)
                .unwrap()
                .committed()
                .await
                .unwrap();
        }
        it
    }

    /// Copies the segments, as the moved log of this partition. Its note says that it ends at `end`.
    fn move_copy(&self, partition: i32, end: i64) {
        let (from, to) = (Path::new("/one/a-0"), Path::new("/one/copy"));
        self.disk.create_dir_all(to).unwrap();
        for name in self.disk.read_dir(from).unwrap() {
            if Path::new(&name)
                .extension()
                .is_some_and(|it| it == "log" || it == "metadata")
            {
                let bytes = read_file(&self.disk, &from.join(&name)).unwrap().unwrap();
                write_file_atomically(&self.disk, &to.join(name), &bytes).unwrap();
            }
        }
        let mut note = note_of(&self.partition, MOVE_UNCHECKED);
        note.partition.partition = PartitionIndex(partition);
        note.moved = Some(MovedLog {
            committed: Offset(3),
            epoch: LeaderEpoch(0),
            end: Offset(end),
            last_epoch: LeaderEpoch(0),
        });
        self.lone
            .replicas
            .logs
            .set_paths_aside(0, &[(to.into(), note)])
            .unwrap();
    }

    /// Checks the moved logs, and returns the reasons of those that stay.
    async fn check(&self) -> String {
        self.lone.replicas.check_moved_logs(&BTreeMap::new()).await;
        let logs = self.lone.replicas.logs.set_aside_logs();
        logs.into_iter().map(|(_, log)| log.note.reason).collect()
    }

    fn damage_second_record(&self) {
        let path = Path::new("/one/a-0/00000000000000000000.log");
        let file = self.disk.open(path, OpenMode::READ_WRITE).unwrap();
        file.write_all_at(b"bad", self.disk.file_len(path).unwrap() / 3 + 65)
            .unwrap();
    }

    async fn skip_second_record(&self) {
        self.damage_second_record();
        self.partition.suspect(&[Offset::ZERO].into());
        let request = SkipDamageRequest {
            topic: "a".to_owned(),
            ..SkipDamageRequest::default()
        };
        assert_eq!(self.lone.replicas.skip_damage(&request).await.skipped.len(), 1);
    }
}

#[tokio::test(start_paused = true)]
async fn a_lost_start_keeps_the_log_also_after_a_restart() {
    let it = Remaining::with_three_records().await;
    it.move_copy(0, 3);
    it.partition.give_up_start(Offset(2)).unwrap();
    it.lone.replicas.write_checkpoints(0).unwrap();
    let reason = Remaining::on(it.disk.copy()).await.check().await;
    assert!(reason.ends_with("lack records at or after offset 0"), "{reason}");
}

#[tokio::test(start_paused = true)]
async fn batches_in_memory_do_not_vouch_for_a_damaged_file() {
    let it = Remaining::with_three_records().await;
    it.move_copy(0, 3);
    it.damage_second_record();
    assert_ne!(it.check().await, "");
}

#[tokio::test(start_paused = true)]
async fn deleted_records_do_not_keep_the_log() {
    let it = Remaining::with_three_records().await;
    it.move_copy(0, 3);
    it.partition.delete_records(Offset(2)).unwrap();
    assert_eq!(it.check().await, "");
}

#[tokio::test(start_paused = true)]
async fn skipped_offsets_keep_only_a_log_that_has_their_records() {
    let it = Remaining::with_three_records().await;
    // Lets the background check go idle, so that it doesn't see the copy before the skip.
    tokio::time::sleep({ PAUSES }.next_pause()).await;
    it.move_copy(0, 3);
    it.skip_second_record().await;
    let reason = it.check().await;
    assert!(reason.ends_with("lack records at or after offset 1"), "{reason}");
    assert_eq!(it.lone.shared.metrics.set_aside_logs.get(), 1);
    it.move_copy(0, 3);
    assert_eq!(it.check().await, reason);
}

#[tokio::test(start_paused = true)]
async fn a_longer_log_stays_only_after_an_unclean_election() {
    for recovery in [LeaderRecovery::Recovered, LeaderRecovery::Recovering] {
        let it = Remaining::with_three_records().await;
        for (epoch, recovery) in [(1, recovery), (2, LeaderRecovery::Recovered)] {
            it.partition.apply_registration(&PartitionRegistration {
                leader: Some(BrokerId(1)),
                leader_epoch: LeaderEpoch(1),
                partition_epoch: PartitionEpoch(epoch),
                recovery,
                ..PartitionRegistration::new(vec![BrokerId(1)], vec![BrokerId(1)])
            });
        }
        it.move_copy(0, 3);
        assert_eq!(it.check().await, "");
        it.move_copy(0, 5);
        let reason = it.check().await;
        match recovery {
            LeaderRecovery::Recovered => assert_eq!(reason, ""),
            LeaderRecovery::Recovering => assert!(reason.ends_with("may have been acknowledged"), "{reason}"),
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_pending_check_names_its_peer_and_raises_no_alert() {
    let it = Remaining::with_three_records().await;
    it.move_copy(1, 3);
    it.check().await;
    assert!(
        it.lone
            .shared
            .findings
            .all()
            .iter()
            .any(|it| it.reason.ends_with("(waits for broker 2)"))
    );
    assert_eq!(it.lone.shared.metrics.set_aside_logs.get(), 0);
}
