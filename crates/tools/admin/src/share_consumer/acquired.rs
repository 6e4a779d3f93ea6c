//! Picks the acquired records out of the batches of a ShareFetch response.

use std::sync::Arc;

use bytes::Bytes;
use records::{Batch, BatchError, Record, Tail, TimestampType, batches};
use types::Uuid;
use wire::messages::share_fetch_response::AcquiredRecords;

use super::acks::Acks;

/// A record that the member holds until it acknowledges the record, or until the lock runs out.
#[derive(Debug, Clone)]
pub struct ShareRecord {
    /// The topic's name.
    pub topic: Arc<str>,
    /// The partition.
    pub partition: i32,
    /// How often the group has been given the record, including this time.
    pub delivery_count: i16,
    /// The broker that has handed out the record.
    pub leader: i32,
    /// The leader epoch in which the record was written.
    pub leader_epoch: i32,
    /// What the record's timestamp means.
    pub timestamp_type: TimestampType,
    /// The offset, timestamp, key, value and headers.
    pub record: Record,
    pub(super) topic_id: Uuid,
    pub(super) session: u64,
}

impl ShareRecord {
    /// The record's offset.
    pub fn offset(&self) -> i64 {
        self.record.offset.0
    }
}

/// The partition and the session that a response's records come from.
#[derive(Debug)]
pub(super) struct Origin {
    pub(super) topic: Arc<str>,
    pub(super) topic_id: Uuid,
    pub(super) partition: i32,
    pub(super) leader: i32,
    pub(super) session: u64,
}

/// Appends the acquired records to `records`. Acquired offsets without a record go to `acks` as gaps.
/// SHARE-MEMBER-1: the offsets from an unreadable or truncated batch on are released, because they may have records.
pub(super) fn take_acquired(
    origin: &Origin,
    bytes: &Bytes,
    mut acquired: Vec<AcquiredRecords>,
    records: &mut Vec<ShareRecord>,
    acks: &mut Acks,
) -> Result<(), BatchError> {
    // The offsets that are still expected, with the lowest range last.
    acquired.sort_unstable_by_key(|range| std::cmp::Reverse(range.first_offset));
    let mut left = batches(bytes, Tail::MayBeTruncated);
    let read = left.try_for_each(|batch| take_batch(origin, &batch?, &mut acquired, records, acks));
    let is_whole = read.is_ok() && left.remaining().is_empty();
    for range in acquired {
        if is_whole {
            acks.add_gap(range.first_offset..=range.last_offset);
        } else {
            acks.add_unread(range.first_offset..=range.last_offset);
        }
    }
    read
}

fn take_batch(
    origin: &Origin,
    batch: &Batch,
    expected: &mut Vec<AcquiredRecords>,
    records: &mut Vec<ShareRecord>,
    acks: &mut Acks,
) -> Result<(), BatchError> {
    let last = batch.header.last_offset().0;
    if expected.last().is_none_or(|next| next.first_offset > last) {
        return Ok(());
    }
    batch.check_crc()?;
    if batch.header.is_control() {
        return Ok(());
    }
    for record in batch.records()? {
        let record = record?;
        let offset = record.offset.0;
        while let Some(passed) = expected.pop_if(|range| range.last_offset < offset) {
            acks.add_gap(passed.first_offset..=passed.last_offset);
        }
        let Some(range) = expected.last_mut() else { break };
        if offset < range.first_offset {
            continue;
        }
        acks.add_gap(range.first_offset..=offset - 1);
        range.first_offset = offset.saturating_add(1);
        records.push(ShareRecord {
            topic: Arc::clone(&origin.topic),
            partition: origin.partition,
            delivery_count: range.delivery_count,
            leader: origin.leader,
            leader_epoch: batch.header.leader_epoch.0,
            timestamp_type: batch.header.timestamp_type(),
            record,
            topic_id: origin.topic_id,
            session: origin.session,
        });
        expected.pop_if(|range| range.last_offset == offset);
    }
    Ok(())
}

#[cfg(test)]
pub(super) mod tests {
    use records::{BatchBuilder, NewRecord};
    use types::{Offset, TimestampMs};

    use super::*;

    pub(in crate::share_consumer) fn batch(first: i64, count: usize) -> Vec<u8> {
        let mut builder = BatchBuilder::new().base_offset(Offset(first));
        (0..count).for_each(|_| builder.append(NewRecord::new(TimestampMs(1), "k", "v")));
        builder.finish().unwrap().to_vec()
    }

    pub(in crate::share_consumer) fn range(first: i64, last: i64, count: i16) -> AcquiredRecords {
        AcquiredRecords::default()
            .with_first_offset(first)
            .with_last_offset(last)
            .with_delivery_count(count)
    }

    /// The records' offsets and delivery counts, the ranges that are acknowledged unasked, and whether all was read.
    type Taken = (Vec<(i64, i16)>, Vec<(i64, i64, i8)>, bool);

    fn take(bytes: Vec<u8>, acquired: Vec<AcquiredRecords>) -> Taken {
        let origin = Origin {
            topic: "t".into(),
            topic_id: Uuid::nil(),
            partition: 0,
            leader: 1,
            session: 0,
        };
        let (mut records, mut acks) = (Vec::new(), Acks::new(&origin.topic));
        let read = take_acquired(&origin, &bytes.into(), acquired, &mut records, &mut acks);
        (
            records.iter().map(|one| (one.offset(), one.delivery_count)).collect(),
            acks.ranges()
                .iter()
                .map(|one| (one.first, one.last, one.kind))
                .collect(),
            read.is_ok(),
        )
    }

    #[test]
    fn only_acquired_records_are_taken_and_missing_ones_are_gaps() {
        let bytes = [batch(0, 4), batch(8, 2)].concat();
        let taken = take(bytes, vec![range(1, 1, 2), range(3, 5, 1), range(7, 11, 3)]);
        let gaps = vec![(4, 5, 0), (7, 7, 0), (10, 11, 0)];
        assert_eq!(taken, (vec![(1, 2), (3, 1), (8, 3), (9, 3)], gaps, true));
    }

    #[test]
    fn damaged_and_truncated_batches_are_released_and_never_gaps() {
        let mut bytes = [batch(0, 1), batch(1, 2)].concat();
        *bytes.last_mut().unwrap() ^= 1;
        let expected = |is_read| (vec![(0, 1)], vec![(1, 2, 2)], is_read);
        assert_eq!(take(bytes.clone(), vec![range(0, 2, 1)]), expected(false));
        bytes.pop();
        assert_eq!(take(bytes, vec![range(0, 2, 1)]), expected(true));
    }
}
