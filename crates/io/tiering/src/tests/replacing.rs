//! Damaged pieces are found, and replaced from the leader's log (promise HEAL).

use std::fs;

use ::tier::points::marked_manifests;
use ::tier::sweep::{Listing, Needs};
use futures::TryStreamExt;
use types::{ErrorCode, Offset, TimestampMs};

use super::replica::{HOUR, Loss, Replica};
use crate::sweep::Walk;
use crate::upload_plan::Plan;

/// The names of the objects that a sweep finds lost.
async fn sweep(replica: &Replica) -> Vec<String> {
    let bucket = &*replica.tier.bucket;
    let listed = bucket.list("").map_ok(|it| (it.name, (it.modified, it.size)));
    let listing = Listing {
        objects: listed.try_collect().await.unwrap(),
        swept: Vec::new(),
        now: TimestampMs(0),
        keep: HOUR,
    };
    let mut walk = Walk {
        bucket,
        listing: &listing,
        needs: &mut Needs::default(),
        lost: Vec::new(),
    };
    let image = replica.tier.image();
    walk.run(marked_manifests(&image)).await.unwrap();
    walk.lost.iter().map(|(object, _)| object.name().to_owned()).collect()
}

#[tokio::test]
async fn a_sweep_finds_a_piece_of_the_wrong_size_and_the_leader_replaces_it() {
    for size in [10, 10_000] {
        let replica = Replica::new().await;
        replica.upload(3).await;
        let name = replica.manifest().await.pieces.remove(1).name;
        let file = fs::File::options().write(true).open(replica.path_of(&name));
        file.unwrap().set_len(size).unwrap();
        assert_eq!(sweep(&replica).await, [name.as_str()]);

        replica.tier.note_damaged(replica.partition.id(), &name);
        replica.tier.suspect(replica.partition.id());
        replica.upload(0).await;
        assert!(sweep(&replica).await.is_empty());
        assert_eq!(replica.drop_expired().await, 3);
        assert_eq!(replica.consume(0).await, (vec![0, 1, 2], ErrorCode::None));
    }
}

#[tokio::test]
async fn no_piece_stays_whose_tombstones_the_replacement_may_lack() {
    let replica = Replica::new().await;
    replica.upload(3).await;
    replica.suffer(Loss::MissingPiece).await;
    for (horizon, kept) in [(1, 1), (2, 0)] {
        let mut status = replica.partition.tier_status();
        (status.has_remote, status.removal_horizon) = (false, Offset(horizon));
        let plan = Plan::new(&replica.tier, &replica.partition, &status, &replica.mark(), true).await;
        assert_eq!(plan.unwrap().manifest.pieces.len(), kept);
    }
}
