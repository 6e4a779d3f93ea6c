//! Reads that need the manifest, which a replica may not have in memory.

use std::fs;
use std::future::poll_fn;
use std::pin::pin;

use ::tier::points::spare_name;
use replicas::KafkaError;
use tokio::time::Instant;
use types::{ErrorCode, LeaderEpoch};

use super::replica::{HOUR, Replica};

#[tokio::test]
async fn a_follower_serves_tiered_records_as_far_as_its_mark_reaches() {
    let replica = Replica::new().await;
    replica.upload(1).await;
    let old = replica.mark();
    replica.upload(2).await;
    replica.append(1);
    replica.elect(2).await;
    assert_eq!(replica.drop_expired().await, 3);
    assert_eq!(replica.consume(0).await, (vec![0, 1, 2, 3], ErrorCode::None));

    // A new replica starts at its leader's tiered end, and may get that mark later.
    replica.set_mark(old).await;
    assert_eq!(replica.consume(0).await, (vec![0], ErrorCode::NotLeaderOrFollower));
}

#[tokio::test]
async fn the_end_of_an_old_epoch_is_exact_or_an_error() {
    for first_end in [Ok(1), Err(ErrorCode::KafkaStorageError)] {
        let replica = Replica::new().await;
        for _ in 0..2 {
            replica.upload(1).await;
            replica.elect(1).await;
        }
        assert_eq!(replica.drop_expired().await, 2);
        if first_end.is_err() {
            let name = replica.mark().manifest;
            for name in [spare_name(&name).unwrap(), name] {
                fs::remove_file(replica.path_of(&name)).unwrap();
            }
        }
        // The mark itself has the last tiered epoch.
        for (epoch, expected) in [(0, first_end), (1, Ok(2))] {
            let reader = &replica.reader;
            let found = reader
                .epoch_end(&replica.partition, LeaderEpoch(epoch), None, Instant::now() + HOUR)
                .await;
            assert_eq!(
                found.map(|end| end.unwrap().end_offset.0).map_err(|error| error.code()),
                expected
            );
        }
    }
}

#[tokio::test]
async fn a_leader_knows_its_tiered_epochs_at_every_step_of_an_upload() {
    let replica = Replica::new().await;
    replica.upload(1).await;
    replica.elect(1).await;
    replica.upload(1).await;
    assert_eq!(replica.drop_expired().await, 2);

    let mut upload = pin!(replica.upload(1));
    poll_fn(|context| {
        let step = upload.as_mut().poll(context);
        let end = replica.reader.end_of_epoch(&replica.partition, LeaderEpoch(0));
        assert_eq!(end.map(|end| end.end_offset.0), Some(1));
        step
    })
    .await;
    assert_eq!(replica.mark().tiered_end, 3);
}
