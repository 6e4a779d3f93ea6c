//! No reader passes offsets that the leader has lost before their upload.

use std::sync::Arc;

use metadata::proto::FindingKind;
use partition::IsolationLevel;
use replicas::{KafkaError, ListOffsetsTarget, SearchLimit};
use tokio::time::Instant;
use types::ErrorCode::{self, KafkaStorageError};
use types::{Offset, TimestampMs};

use super::replica::{HOUR, Replica};
use crate::gaps;

/// The offsets 0 and 1 are tiered, and 4 and 5 are local. Only lost metadata knew the pieces between.
async fn with_gap() -> Replica {
    let replica = Replica::new().await;
    replica.upload(2).await;
    let old = replica.mark();
    replica.upload(2).await;
    assert_eq!(replica.drop_expired().await, 4);
    replica.set_mark(old).await;
    replica.append(2);
    replica
}

fn reported(replica: &Replica) -> Vec<(i64, i64)> {
    gaps::report(&replica.tier, &[Arc::clone(&replica.partition)]);
    let findings = replica.findings(FindingKind::BucketObjectLost);
    assert_eq!(gaps::has_any(&replica.tier, &replica.partition), !findings.is_empty());
    findings.iter().map(|it| (it.start_offset, it.end_offset)).collect()
}

async fn search(replica: &Replica, time: i64) -> Result<Option<i64>, ErrorCode> {
    let limit = SearchLimit {
        since: Instant::now(),
        timeout: Some(HOUR),
    };
    let (reader, target) = (&replica.reader, ListOffsetsTarget::At(TimestampMs(time)));
    let found = reader.list_offset(&replica.partition, target, IsolationLevel::ReadCommitted, None, limit);
    Ok(found
        .await
        .map_err(|error| error.code())?
        .map(|(_, offset, _)| offset.0))
}

async fn assert_stops_readers(replica: &Replica) {
    assert_eq!(replica.consume(4).await, (vec![4, 5], ErrorCode::None));
    assert_eq!(replica.consume(0).await, (vec![0, 1], KafkaStorageError));
    assert_eq!(replica.consume(3).await, (vec![], KafkaStorageError));
    assert_eq!(search(replica, 1_001).await, Ok(Some(1)));
    assert_eq!(search(replica, 1_002).await, Err(KafkaStorageError));
    assert_eq!(search(replica, 1_005).await, Ok(Some(5)));
    assert_eq!(search(replica, 1_006).await, Ok(None));
    assert_eq!(reported(replica), [(2, 4)]);
}

async fn delete_below(replica: &Replica, offset: i64) {
    let deleted = replica
        .tier
        .delete_records(&replica.partition, Offset(offset), Instant::now() + HOUR);
    deleted.await.unwrap();
}

#[tokio::test]
async fn a_gap_stops_readers_through_later_uploads_until_it_is_deleted() {
    let replica = with_gap().await;
    assert_stops_readers(&replica).await;
    replica.upload(0).await;
    assert_eq!(replica.mark().gap_end, 4);
    assert_stops_readers(&replica).await;
    assert_eq!(replica.drop_expired().await, 6);
    assert_stops_readers(&replica).await;

    delete_below(&replica, 3).await;
    replica.upload(0).await;
    assert_eq!(reported(&replica), [(3, 4)]);
    delete_below(&replica, 4).await;
    assert_eq!(reported(&replica), []);
    assert_eq!(search(&replica, 0).await, Ok(Some(4)));
}

#[tokio::test]
async fn an_unfinished_deletion_beside_the_first_upload_leaves_no_gap() {
    let replica = Replica::new().await;
    let blank = replica.mark();
    replica.upload(1).await;
    let proposed = replica.mark();
    replica.set_mark(blank).await;
    replica.append(3);

    replica.partition.delete_records(Offset(3)).unwrap();
    replica.set_mark(proposed).await;
    assert_eq!(replica.consume(0).await, (vec![0, 1, 2, 3], ErrorCode::None));
}
