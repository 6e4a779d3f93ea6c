//! The batches that stand in for records which a restore has given up.
//!
//! RESTORE-8: no transaction stays open across lost offsets. Its marker may be among them, and the producer's next
//! marker would then decide it. It is committed only if the index of the damaged piece proves that.

use std::ops::Range;

use bytes::Bytes;
use records::{BatchBuilder, BatchError, BatchHeader, EndTransactionMarker};
use types::{LeaderEpoch, Offset, ProducerIdAndEpoch, TimestampMs};

use crate::proto::Aborted;

/// A transaction that has records before the lost offsets, but no marker.
#[derive(Debug, Clone, Copy)]
pub struct OpenTransaction {
    /// Its producer.
    pub producer: ProducerIdAndEpoch,
    /// The offset of its first record.
    pub first_offset: Offset,
    /// The timestamp of its last batch.
    pub last_timestamp: TimestampMs,
}

/// A marker for each open transaction, and empty batches for the rest of `lost`. Many markers may reach beyond its end.
/// `aborted` is from the index of the piece in which the loss begins, if that is readable.
///
/// # Errors
/// A batch can't be built.
pub fn stand_ins(
    lost: Range<Offset>,
    epoch: LeaderEpoch,
    open: &[OpenTransaction],
    aborted: Option<&[Aborted]>,
) -> Result<Vec<Bytes>, BatchError> {
    let (mut all, mut next) = (Vec::new(), lost.start);
    for OpenTransaction {
        producer,
        last_timestamp,
        ..
    } in open
    {
        let is_it = |entry: &Aborted| {
            entry.producer_id == producer.id.0 && entry.first_offset < lost.start.0 && lost.start.0 <= entry.last_offset
        };
        let marker = EndTransactionMarker {
            // A piece has only decided transactions.
            committed: aborted.is_some_and(|entries| !entries.iter().any(is_it)),
            coordinator_epoch: 0,
        };
        let batch = BatchBuilder::end_transaction(producer.id, producer.epoch, marker, *last_timestamp);
        all.push(batch.base_offset(next).leader_epoch(epoch).finish()?);
        next = next.next();
    }
    while next < lost.end {
        let empty = BatchBuilder::new().base_offset(next).leader_epoch(epoch).finish()?;
        let spanning = BatchHeader {
            last_offset_delta: i32::try_from(lost.end.0 - next.0 - 1).unwrap_or(i32::MAX),
            ..BatchHeader::parse(&empty)?
        };
        all.push(BatchBuilder::retaining(&spanning)?.finish()?);
        next = spanning.next_offset();
    }
    Ok(all)
}

#[cfg(test)]
mod tests {
    use types::{ProducerEpoch, ProducerId};

    use super::*;

    #[test]
    fn an_open_transaction_is_committed_only_on_proof() {
        let (id, epoch, time) = (ProducerId(7), ProducerEpoch(1), TimestampMs(5));
        let open = [OpenTransaction {
            producer: ProducerIdAndEpoch { id, epoch },
            first_offset: Offset(8),
            last_timestamp: time,
        }];
        for (known, committed) in [
            (None, false),
            (Some((8, 10)), false),
            (Some((8, 30)), false),
            (Some((2, 7)), true),
            (Some((12, 15)), true),
        ] {
            let aborted = known.map(|(first_offset, last_offset)| {
                vec![Aborted {
                    producer_id: 7,
                    first_offset,
                    last_offset,
                }]
            });
            let batches = stand_ins(Offset(10)..Offset(20), LeaderEpoch(3), &open, aborted.as_deref()).unwrap();
            let marker = EndTransactionMarker {
                committed,
                coordinator_epoch: 0,
            };
            let marker = BatchBuilder::end_transaction(id, epoch, marker, time).base_offset(Offset(10));
            assert_eq!(
                batches[0],
                marker.leader_epoch(LeaderEpoch(3)).finish().unwrap(),
                "{known:?}"
            );
            let rest = BatchHeader::parse(&batches[1]).unwrap();
            assert_eq!(
                (rest.base_offset.0, rest.next_offset().0, rest.record_count),
                (11, 20, 0)
            );
        }
    }
}
