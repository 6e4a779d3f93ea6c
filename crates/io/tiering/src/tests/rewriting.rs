//! The leader compares its log with the pieces, and replaces only those that differ.

use std::time::Duration;

use ::tier::proto::Manifest;
use types::LeaderEpoch;

use super::replica::{HOUR, Replica};
use crate::rewritten::Comparison;

/// Runs turns of this length until the comparison ends. Returns their number with the manifest.
async fn compare(replica: &Replica, mut manifest: Manifest, turn: Duration) -> (Manifest, usize) {
    let status = replica.partition.tier_status();
    let comparison = Comparison {
        tier: &replica.tier,
        partition: &replica.partition,
        epoch: status.leader_epoch.unwrap_or(LeaderEpoch::NONE),
        status: &status,
    };
    let mut turns = 1;
    loop {
        let rest;
        (manifest, rest) = comparison.run(&manifest, turn).await.unwrap();
        let Some(rest) = rest else { return (manifest, turns) };
        replica.tier.compared.lock().insert(replica.partition.id(), rest);
        turns += 1;
    }
}

#[tokio::test]
async fn only_a_piece_with_other_batches_is_uploaded_again() {
    for (turn, turns) in [(HOUR, 1), (Duration::ZERO, 3)] {
        let replica = Replica::new().await;
        replica.upload(3).await;
        let equal = replica.manifest().await;
        let mut old = equal.clone();
        // The second piece has the same size as its batch in the log, but other bytes.
        let mut trailer = bucket::load_trailer(&*replica.tier.bucket, &old.pieces[1])
            .await
            .unwrap();
        trailer.blocks[0].crc ^= 1;
        let (path, piece) = (replica.path_of(&old.pieces[1].name), &mut old.pieces[1]);
        let (mut content, trailer) = (std::fs::read(&path).unwrap(), ::tier::encode(&trailer));
        content.truncate(piece.size_bytes.try_into().unwrap());
        content.extend(&trailer);
        (piece.trailer_bytes, piece.uploaded_ms) = (trailer.len() as u64, 7);
        std::fs::write(path, content).unwrap();

        let (new, count) = compare(&replica, old, turn).await;
        let is_kept = new
            .pieces
            .iter()
            .zip(&equal.pieces)
            .map(|(new, old)| new.name == old.name);
        assert_eq!((Vec::from_iter(is_kept), count), (vec![true, false, true], turns));
        assert_eq!((new.pieces[1].uploaded_ms, &new.producers), (7, &equal.producers));
    }
}
