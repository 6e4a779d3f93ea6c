//! Marks the copies on the source, and finds them there again.
//!
//! The producer id follows from this cluster's id and the stop offset, and the sequence from the offset. So the source
//! also recognises a batch that a killed run has sent, and that wasn't committed yet when the next run began.

use std::ops::Range;

use records::Batch;
use types::{ProducerId, crc32c};

use crate::OnlyAborts;

/// Sequences wrap from 2^31 - 1 to 0.
const SEQUENCES: i64 = 1 << 31;
/// No cluster allocates ids from here on: Kafka counts from 0, and Klamm starts below 2^52.
const FIRST_PRODUCER_ID: i64 = 3 << 51;

/// The producer id of all copies from the cluster `own_id` after this stop.
pub fn producer_id(own_id: &str, stop_offset: i64) -> ProducerId {
    ProducerId(FIRST_PRODUCER_ID + i64::from(crc32c(format!("{own_id} {stop_offset}").as_bytes())))
}

/// The sequence of the copy at this offset of the source.
pub fn sequence_at(offset: i64, first_copy: i64) -> i32 {
    ((offset - first_copy) % SEQUENCES) as i32
}

/// Finds where the copies begin among the source's batches since the stop.
#[derive(Debug)]
pub struct CopySearch {
    producer: ProducerId,
    stop_offset: i64,
    aborts: OnlyAborts,
    first_other: Option<i64>,
    first_copy: Option<i64>,
}

impl CopySearch {
    /// A search for the copies from the cluster `own_id`.
    pub fn new(own_id: &str, stop_offset: i64) -> Self {
        Self {
            producer: producer_id(own_id, stop_offset),
            stop_offset,
            aborts: OnlyAborts::default(),
            first_other: None,
            first_copy: None,
        }
    }

    /// Notes the next batch. Returns the offset of the first batch that is in the copies' way, once there is one.
    pub fn note(&mut self, batch: &Batch) -> Option<i64> {
        let offset = batch.header.base_offset.0;
        if batch.header.producer_id == self.producer {
            // The sequence counts the earlier copies, also removed ones.
            let others = (offset - self.stop_offset - i64::from(batch.header.base_sequence)).rem_euclid(SEQUENCES);
            self.first_copy.get_or_insert(self.stop_offset + others);
            None
        } else if self.first_copy.is_some() {
            Some(offset)
        } else {
            let first_other = *self.first_other.get_or_insert(offset);
            (!self.aborts.note(batch)).then_some(first_other)
        }
    }

    /// After the last batch of a source with these offsets: where the first copy is, or will be.
    pub fn first_copy(&self, source: Range<i64>) -> i64 {
        match self.first_copy {
            Some(offset) => offset,
            // Retention may have removed copies.
            None if source.start > self.stop_offset => self.stop_offset,
            None => source.end,
        }
    }
}

#[cfg(test)]
mod tests {
    use records::{BatchBuilder, NewRecord};
    use types::{Offset, ProducerEpoch, TimestampMs};

    use super::*;

    fn batch(cluster: &str, offset: i64) -> Batch {
        let builder = BatchBuilder::new()
            .base_offset(Offset(offset))
            .producer(producer_id(cluster, 100), ProducerEpoch(0), sequence_at(offset, 103))
            .with(NewRecord::new(TimestampMs(0), "key", "value"));
        Batch::parse(&builder.finish().unwrap()).unwrap()
    }

    #[test]
    fn any_copy_tells_where_the_first_was_and_another_write_is_in_the_way() {
        for offset in [103, 110, 110 + SEQUENCES] {
            let mut search = CopySearch::new("own", 100);
            assert_eq!(search.note(&batch("own", offset)), None);
            assert_eq!(search.first_copy(offset..offset + 1), 103);
            assert_eq!(search.note(&batch("other", offset + 1)), Some(offset + 1));
        }
        assert_eq!(CopySearch::new("own", 100).note(&batch("other", 103)), Some(103));
    }
}
