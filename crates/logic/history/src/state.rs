//! The state that a [`crate::Ledger`] keeps for each partition, reader and group of a test run.

use crate::answer::{Answer, PackedAnswer};
use crate::bits::Bits;
use crate::event::ReaderKind;

/// The record that was read at an offset.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Seen {
    /// No reader has read this offset.
    Nothing,
    /// A record that no producer of this test run has sent, or that is damaged.
    Foreign,
    /// A record that a producer of this test run has sent.
    Record { producer: u16, sequence: u64 },
}

const NOTHING: u64 = u64::MAX;
const FOREIGN: u64 = u64::MAX - 1;
/// The number of bits for the sequence in a packed [`Seen`]. The remaining bits hold the producer.
pub(crate) const SEQUENCE_BITS: u32 = 48;

/// The records that were produced to one partition and read from it during a test run.
#[derive(Debug, Default)]
pub(crate) struct Partition {
    /// The record at each offset, as a packed [`Seen`]. The first read of an offset sets its entry, and the read-back
    /// after the test run overwrites the entry.
    seen: Vec<u64>,
    /// The offsets that were read back after the test run.
    pub(crate) confirmed: Bits,
    /// The log end offset after the last record was sent.
    pub(crate) end: Option<u64>,
    /// The outcomes of the records, by producer and sequence.
    pub(crate) lanes: Vec<Vec<PackedAnswer>>,
}

impl Partition {
    /// A partition without records.
    pub(crate) fn new(producers: usize) -> Self {
        Self {
            lanes: vec![Vec::new(); producers],
            ..Self::default()
        }
    }

    /// The offset after the highest one that any reader has read.
    pub(crate) fn seen_end(&self) -> u64 {
        self.seen.len() as u64
    }

    /// The record that was read at an offset.
    pub(crate) fn seen(&self, offset: u64) -> Seen {
        let packed = usize::try_from(offset).ok().and_then(|at| self.seen.get(at));
        match packed.copied().unwrap_or(NOTHING) {
            NOTHING => Seen::Nothing,
            FOREIGN => Seen::Foreign,
            packed => Seen::Record {
                producer: (packed >> SEQUENCE_BITS) as u16,
                sequence: packed & ((1 << SEQUENCE_BITS) - 1),
            },
        }
    }

    /// Stores the record that was read at an offset.
    pub(crate) fn set_seen(&mut self, offset: u64, record: Seen) {
        let Ok(at) = usize::try_from(offset) else { return };
        if at >= self.seen.len() {
            self.seen.resize(at + 1, NOTHING);
        }
        let packed = match record {
            Seen::Nothing => NOTHING,
            Seen::Foreign => FOREIGN,
            Seen::Record { producer, sequence } => (u64::from(producer) << SEQUENCE_BITS) | sequence,
        };
        if let Some(place) = self.seen.get_mut(at) {
            *place = packed;
        }
    }

    /// The outcome of a record; `None` if it was never sent.
    pub(crate) fn answer(&self, producer: u16, sequence: u64) -> Option<Answer> {
        let lane = self.lanes.get(usize::from(producer))?;
        lane.get(usize::try_from(sequence).ok()?).map(|packed| packed.answer())
    }
}

/// A reader's position in a partition.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Position {
    /// The next expected offset; unknown before the first read.
    pub(crate) next: Option<u64>,
    /// The group's committed offset when this member was assigned the partition. The member must not start below it.
    pub(crate) floor: u64,
    /// Whether this member has had a rebalance since its last record of the partition.
    pub(crate) was_paused: bool,
}

/// The state of one consumer in the recorded history: its kind, and its position in each partition.
#[derive(Debug)]
pub(crate) struct Reader {
    pub(crate) kind: ReaderKind,
    pub(crate) positions: Vec<Position>,
}

/// The commits and reads of one consumer group in one partition.
#[derive(Debug, Clone, Default)]
pub(crate) struct GroupPartition {
    /// The acknowledged offset commits. Each entry has the time of the acknowledgement, and the highest offset
    /// committed up to that time. Neither value ever decreases along the list.
    pub(crate) commits: Vec<(u64, u64)>,
    /// The offsets that any member of the group has read.
    pub(crate) read: Bits,
}
