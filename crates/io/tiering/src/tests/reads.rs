//! Reads from a replica that doesn't have the manifest in memory.

use std::fs;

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
