//! The index of a journal: how a broker builds it, and how a restore finds its records in it.

use std::collections::BTreeMap;
use std::ops::Range;

use bytes::Bytes;
use records::{BatchError, Tail, batches};
use types::{Offset, TopicIdPartition, crc32c, crc32c_append};

use super::chain::partition_id;
use crate::proto::{Journal, JournalBlock, JournalPart, JournalTrailer, LastBatch, PointPartition};

/// A block takes further parts until it has this size. So a restore of many small partitions needs few requests.
const BLOCK_BYTES: u64 = 2 << 20;

/// Indexes the batches that the caller writes to a journal.
#[derive(Debug)]
pub struct JournalBuilder {
    journal: Journal,
    blocks: Vec<JournalBlock>,
}

impl JournalBuilder {
    /// An empty journal.
    #[must_use]
    pub fn new(name: String, round: u64) -> Self {
        let journal = Journal {
            name,
            round,
            ..Journal::default()
        };
        Self {
            journal,
            blocks: Vec::new(),
        }
    }

    /// The size of the batches so far.
    #[must_use]
    pub fn size_bytes(&self) -> u64 {
        self.journal.size_bytes
    }

    /// Continues `partition` with its batches up to `end`. Returns whether each of these offsets has a record.
    ///
    /// # Errors
    /// A batch is damaged. Nothing was added.
    pub fn add(&mut self, partition: &mut PointPartition, slices: &[Bytes], end: Offset) -> Result<bool, BatchError> {
        let (mut last, mut records, mut first) = (None, 0, partition.end_offset);
        for batch in slices.iter().flat_map(|slice| batches(slice, Tail::Whole)) {
            let batch = batch?;
            batch.check_crc()?;
            first = first.min(batch.header.base_offset.0);
            records += i64::from(batch.header.record_count);
            last = Some(LastBatch::from(&batch.header));
        }
        let open = self.blocks.pop_if(|block| block.size_bytes < BLOCK_BYTES);
        let mut block = open.unwrap_or_else(|| JournalBlock {
            position: self.journal.size_bytes,
            ..JournalBlock::default()
        });
        let size_bytes = slices.iter().map(|slice| slice.len() as u64).sum();
        block.parts.push(JournalPart {
            topic_id: partition.topic_id.clone(),
            index: partition.index,
            start_offset: partition.end_offset,
            end_offset: end.0,
            size_bytes,
        });
        block.crc = slices.iter().fold(block.crc, |crc, slice| crc32c_append(crc, slice));
        block.size_bytes += size_bytes;
        self.journal.size_bytes += size_bytes;
        self.blocks.push(block);
        partition.extend(self.journal.round, end, last);
        Ok(records == end.0 - first)
    }

    /// Withdraws the parts of the partition that was added last. Otherwise a restore could take them for the records that
    /// another leader has at these offsets (POINT-2).
    pub fn withdraw(&mut self, id: TopicIdPartition) {
        let parts = self.blocks.iter_mut().flat_map(|block| &mut block.parts).rev();
        for part in parts.take_while(|part| partition_id(&part.topic_id, part.index) == id) {
            part.end_offset = part.start_offset;
        }
    }

    /// The journal, and the trailer that must follow its batches. `None` if nothing was added.
    #[must_use]
    pub fn finish(self) -> Option<(Journal, Bytes)> {
        let Self { mut journal, blocks } = self;
        if blocks.is_empty() {
            return None;
        }
        let name = journal.name.clone();
        let trailer = crate::encode(&JournalTrailer { name, blocks });
        journal.trailer_bytes = trailer.len() as u64;
        Some((journal, trailer))
    }
}

/// Finds the blocks that have the records of some partitions of a point.
#[derive(Debug)]
pub struct JournalPlan {
    /// For each partition: its first round, and the offsets that no block has yet.
    wanted: BTreeMap<TopicIdPartition, (u64, Range<i64>)>,
    /// The first lost offset of each partition that goes on after it.
    interrupted: BTreeMap<TopicIdPartition, Offset>,
}

/// A block of a journal that a restore must read.
#[derive(Debug)]
pub struct PlannedBlock {
    /// The journal's name.
    pub journal: String,
    /// The block's place in the journal.
    pub range: Range<u64>,
    /// The partitions that lack offsets just before this block.
    pub resumed: Vec<TopicIdPartition>,
    crc: u32,
    /// Each wanted part with its first wanted offset and its place in the block.
    parts: Vec<(TopicIdPartition, Offset, Range<usize>)>,
}

impl JournalPlan {
    /// A plan that has seen no journal.
    pub fn new<'a>(partitions: impl IntoIterator<Item = &'a PointPartition>) -> Self {
        let wanted = partitions.into_iter().filter_map(|partition| {
            let offsets = partition.journal_offset..partition.end_offset;
            let first_round = partition.first_round().unwrap_or(u64::MAX);
            (!offsets.is_empty()).then(|| (partition.id(), (first_round, offsets)))
        });
        Self {
            wanted: wanted.collect(),
            interrupted: BTreeMap::new(),
        }
    }

    /// The journals before this round have no wanted records.
    #[must_use]
    pub fn first_round(&self) -> u64 {
        self.wanted.values().map(|(round, _)| *round).min().unwrap_or(u64::MAX)
    }

    /// The wanted blocks of the point's next journal.
    pub fn on_trailer(&mut self, journal: &Journal, trailer: &JournalTrailer) -> Vec<PlannedBlock> {
        let planned = trailer.blocks.iter().map(|block| self.on_block(journal, block));
        planned
            .filter(|block| !block.parts.is_empty() || !block.resumed.is_empty())
            .collect()
    }

    fn on_block(&mut self, journal: &Journal, block: &JournalBlock) -> PlannedBlock {
        let (mut parts, mut resumed, mut place) = (Vec::new(), Vec::new(), 0..0_usize);
        for part in &block.parts {
            let id = partition_id(&part.topic_id, part.index);
            place = place.end
                ..place
                    .end
                    .saturating_add(part.size_bytes.try_into().unwrap_or(usize::MAX));
            if let Some((first_round, offsets)) = self.wanted.get_mut(&id)
                && journal.round >= *first_round
                && part.start_offset.max(offsets.start) < part.end_offset
                && part.end_offset <= offsets.end
            {
                if offsets.start < part.start_offset {
                    self.interrupted.entry(id).or_insert(Offset(offsets.start));
                    resumed.push(id);
                }
                parts.extend((!place.is_empty()).then(|| (id, Offset(offsets.start), place.clone())));
                offsets.start = part.end_offset;
            }
        }
        PlannedBlock {
            journal: journal.name.clone(),
            range: block.position..block.position.saturating_add(block.size_bytes),
            resumed,
            crc: block.crc,
            parts,
        }
    }

    /// The partitions with an offset that none of the journals has.
    pub fn gaps(&self) -> impl Iterator<Item = (TopicIdPartition, Offset)> {
        let open = self.wanted.iter().filter(|(_, (_, offsets))| !offsets.is_empty());
        let mut gaps: BTreeMap<_, _> = open.map(|(id, (_, offsets))| (*id, Offset(offsets.start))).collect();
        gaps.extend(self.interrupted.clone());
        gaps.into_iter()
    }
}

impl PlannedBlock {
    /// The partitions that want batches of this block. One may come several times.
    pub fn partitions(&self) -> impl Iterator<Item = TopicIdPartition> {
        self.parts
            .iter()
            .map(|(id, ..)| *id)
            .chain(self.resumed.iter().copied())
    }

    /// The wanted batches among the block's bytes, in order. `None` if the bytes are damaged.
    #[must_use]
    pub fn split(&self, bytes: &Bytes) -> Option<Vec<(TopicIdPartition, Bytes)>> {
        if crc32c(bytes) != self.crc {
            return None;
        }
        let mut wanted = Vec::new();
        for (id, from, place) in &self.parts {
            let part = bytes.slice_ref(bytes.get(place.clone())?);
            let mut skipped = 0;
            for batch in batches(&part, Tail::Whole) {
                let batch = batch.ok()?;
                if batch.header.next_offset() > *from {
                    wanted.push((*id, part.slice(skipped..)));
                    break;
                }
                skipped += batch.bytes.len();
            }
        }
        Some(wanted)
    }
}
