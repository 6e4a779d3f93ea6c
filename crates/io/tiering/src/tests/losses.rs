//! A leader beside a lost manifest, another bucket, and records that an earlier leader had.

use std::fs;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use ::tier::points::{SNAPSHOTS, spare_name};
use ::tier::proto::Committed;
use ::tier::sweep::{Listing, Needs};
use bucket::catalogue::encode_snapshot;
use types::{ErrorCode, TimestampMs};

use super::replica::{HOUR, Replica};
use crate::point::lacks;
use crate::upload::take_turn;

/// A new leader with the tiered offsets 0 to 3. A snapshot names the manifest of the first two.
async fn tiered() -> Replica {
    let replica = Replica::new().await;
    replica.upload(2).await;
    let name = replica.tier.new_name(SNAPSHOTS).unwrap();
    let snapshot = encode_snapshot(&name, &replica.tier.image(), None).unwrap();
    replica.tier.bucket.put(&name, snapshot).await.unwrap();
    replica.upload(2).await;
    assert_eq!(replica.drop_expired().await, 4);
    replica.elect(1).await;
    replica
}

#[tokio::test]
async fn a_lost_manifest_costs_no_record() {
    let replica = tiered().await;
    fs::remove_file(replica.path_of(&replica.mark().manifest)).unwrap();
    replica.upload(1).await;
    assert_eq!(replica.drop_expired().await, 5);
    assert_eq!(replica.consume(0).await, (vec![0, 1, 2, 3, 4], ErrorCode::None));
}

#[tokio::test]
async fn an_idle_partition_without_a_spare_gets_one() {
    let replica = tiered().await;
    let spare = || replica.path_of(&spare_name(&replica.mark().manifest).unwrap());
    fs::remove_file(spare()).unwrap();
    replica
        .tier
        .manifest_of(&replica.partition, &replica.mark())
        .await
        .unwrap();
    replica.upload(0).await;
    assert!(spare().exists());
}

#[tokio::test]
async fn without_its_spare_it_leaves_a_gap_until_it_is_back() {
    let replica = tiered().await;
    let (mark, manifest) = (replica.mark(), replica.manifest().await);
    for name in [mark.manifest.clone(), spare_name(&mark.manifest).unwrap()] {
        fs::remove_file(replica.path_of(&name)).unwrap();
    }
    assert!(take_turn(&replica.tier, Arc::clone(&replica.partition)).await.is_err());
    assert!(replica.tier.misses_manifest(replica.partition.id(), &mark));

    replica.upload(1).await;
    assert_eq!((replica.drop_expired().await, replica.mark().gap_end), (5, 4));
    // A failed read would stay in the cache for a moment.
    let starts = replica
        .manifest()
        .await
        .pieces
        .into_iter()
        .map(|piece| piece.start_offset);
    assert_eq!(Vec::from_iter(starts), [0, 1, 4]);
    assert_eq!(replica.consume(4).await, (vec![4], ErrorCode::None));

    let listing = Listing {
        objects: [(manifest.pieces[3].name.clone(), (TimestampMs(0), 0))].into(),
        swept: vec![replica.tier.generation()],
        now: TimestampMs(i64::MAX),
        keep: HOUR,
    };
    let mut needs = Needs::default();
    assert!(needs.has_candidates(&listing));
    needs.note_unnamed(&replica.manifest().await, &listing);
    assert!(!needs.has_candidates(&listing));

    fs::write(replica.path_of(&mark.manifest), ::tier::encode(&manifest)).unwrap();
    replica.upload(0).await;
    assert_eq!(replica.consume(0).await, (vec![0, 1, 2, 3, 4], ErrorCode::None));
}

#[tokio::test]
async fn a_leader_writes_nothing_to_a_bucket_without_the_clusters_folder() {
    let replica = Replica::new().await;
    let folder = replica.path_of(&replica.tier.generation());
    fs::remove_dir_all(&folder).unwrap();
    replica.tier.has_seen_home.store(false, Ordering::Relaxed);
    replica.append(2);
    assert!(take_turn(&replica.tier, Arc::clone(&replica.partition)).await.is_err());
    assert!(!folder.exists() && replica.mark().manifest.is_empty());
}

#[tokio::test]
async fn offsets_that_were_given_out_again_are_a_loss_on_the_disk_and_in_the_tier() {
    let replica = tiered().await;
    replica.upload(2).await;
    for _ in 0..2 {
        for end_offset in 0..8 {
            let committed = Committed {
                leader_epoch: 0,
                end_offset,
                last_epoch: Some(0),
                gap_end: 0,
            };
            let is_lost = lacks(&replica.tier, &replica.partition, committed).await.unwrap();
            assert_eq!(is_lost, end_offset > 4, "{end_offset}");
        }
        assert_eq!(replica.drop_expired().await, 6);
    }
}
