//! A replica gives up no record that the bucket lacks (promise KEEP).

use std::sync::Arc;

use metadata::proto::{FindingKind, TierMark};
use types::ErrorCode;

use super::replica::{Loss, Replica};
use crate::recover;

const LOSSES: [Loss; 3] = [Loss::MissingPiece, Loss::DamagedBlock, Loss::Gap];

#[tokio::test]
async fn the_start_of_a_mark_from_before_an_unclean_election_deletes_nothing() {
    let replica = Replica::new().await;
    // The old leader had deleted its records below offset 2. This one gives these offsets out again.
    let stale = TierMark {
        start_offset: 2,
        end_offset: 2,
        ..replica.mark()
    };
    replica.set_mark(stale).await;
    replica.elect(1).await;
    replica.upload(3).await;
    assert_eq!(replica.drop_expired().await, 3);
    assert_eq!(replica.consume(0).await, (vec![0, 1, 2], ErrorCode::None));
}

#[tokio::test]
async fn a_follower_keeps_the_last_good_copy_and_uploads_it_when_it_leads() {
    for loss in LOSSES {
        let replica = Replica::new().await;
        replica.upload(3).await;
        replica.elect(2).await;
        replica.suffer(loss).await;
        assert!(replica.drop_expired().await <= 1, "{loss:?}");
        assert_eq!(replica.findings(FindingKind::BucketObjectLost).len(), 1, "{loss:?}");

        replica.elect(1).await;
        replica.upload(0).await;
        assert_eq!(replica.drop_expired().await, 3, "{loss:?}");
        assert_eq!(replica.consume(0).await, (vec![0, 1, 2], ErrorCode::None));
        assert_eq!(replica.findings(FindingKind::BucketObjectLost), []);
    }
}

#[tokio::test]
async fn an_elected_replica_sets_its_log_aside_only_if_the_bucket_lacks_a_part_of_it() {
    for loss in LOSSES.map(Some).into_iter().chain([None]) {
        let replica = Replica::new().await;
        replica.upload(3).await;
        replica.elect(2).await;
        if let Some(loss) = loss {
            replica.suffer(loss).await;
        }
        let ahead = TierMark {
            end_offset: 9,
            tiered_end: 9,
            ..replica.mark()
        };
        replica.set_mark(ahead).await;
        replica.elect(1).await;

        let restart = || recover::restart(&replica.tier, Arc::clone(&replica.partition));
        assert_eq!(restart().await.is_ok(), loss.is_none(), "{loss:?}");
        // The task that sets the log aside never waits.
        tokio::task::yield_now().await;
        restart().await.unwrap();
        assert_eq!(replica.partition.log_end().1.0, 9);
        assert_eq!(
            replica.findings(FindingKind::LogSetAside).len(),
            usize::from(loss.is_some())
        );
    }
}
