//! The downloaded blocks of all partitions.
//!
//! A block is found by its offsets, so a read needs neither the manifest nor the trailer in memory. A new block holds
//! its room (REMOTE-3). Afterwards it stays for other readers, in the room that no block holds.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use ::tier::proto::{Aborted, EpochStart};
use bucket::BucketError;
use bytes::Bytes;
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::Instant;
use types::{Offset, TopicIdPartition};

/// How long a block holds its room while it waits for the first read, and after that read.
const HOLD_UNREAD: Duration = Duration::from_secs(5);
const HOLD_READ: Duration = Duration::from_secs(1);
/// What nobody has asked for in this time is dropped.
pub(super) const IDLE: Duration = Duration::from_secs(30);
/// How long reads get a failure before the bucket is asked again.
pub(super) const FAILURE_KEPT: Duration = Duration::from_secs(1);
/// The most entries without a block. Further reads start no download, and ask again when their fetch has ended.
const WAITING_MAX: usize = 4_096;

/// A partition with its mark's `tiered_epoch`. An offset gets another record only in a later epoch.
pub(super) type LogKey = (TopicIdPartition, i32);

/// The offsets of an entry. They may overlap, because a piece that is uploaded again may have other blocks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Place {
    log: LogKey,
    end: Offset,
    start: Offset,
}

impl Place {
    pub(super) fn new(log: LogKey, Range { start, end }: Range<Offset>) -> Self {
        Self { log, end, start }
    }

    pub(super) fn offsets(&self) -> Range<Offset> {
        self.start..self.end
    }
}

/// A checked block, with all that a read needs.
#[derive(Debug)]
pub(super) struct CachedBlock {
    pub(super) place: Place,
    pub(super) batches: Bytes,
    pub(super) aborted: Vec<Aborted>,
    pub(super) epochs: Arc<[EpochStart]>,
    /// The size of the read-ahead that has brought this block. 0 if a read has asked for it.
    pub(super) ahead_bytes: u64,
}

/// What the cache has for an offset.
#[derive(Debug, Clone)]
pub(super) enum Content {
    Loading,
    Ready(Arc<CachedBlock>),
    Failed(BucketError),
}

#[derive(Debug)]
struct Entry {
    content: Content,
    used: Instant,
    /// The end of the hold, or of the failure.
    until: Instant,
    hold: Option<OwnedSemaphorePermit>,
    room_bytes: usize,
    is_read: bool,
}

/// The blocks, and the downloads that are running or have just failed.
#[derive(Debug, Default)]
pub(super) struct BlockCache {
    entries: BTreeMap<Place, Entry>,
    /// The number of entries without a block.
    waiting: usize,
}

impl BlockCache {
    /// The entry that covers `offset`. A block goes before a download.
    pub(super) fn find(&mut self, log: LogKey, offset: Offset) -> Option<Content> {
        let (lowest, highest) = (Offset(i64::MIN), Offset(i64::MAX));
        let later = Place::new(log, lowest..offset.next())..=Place::new(log, highest..highest);
        let covering = self.entries.range_mut(later).filter(|(place, _)| place.start <= offset);
        let (_, entry) = covering.max_by_key(|(_, entry)| entry.has_block())?;
        entry.used = Instant::now();
        Some(entry.content.clone())
    }

    /// Notes a download. Returns false if it must not start.
    pub(super) fn begin(&mut self, place: Place) -> bool {
        let may_start = self.waiting < WAITING_MAX && !self.entries.contains_key(&place);
        if may_start {
            self.put(place, Content::Loading, Duration::ZERO, None);
        }
        may_start
    }

    /// Whether a read has recently asked for this download.
    pub(super) fn is_wanted(&self, place: Place) -> bool {
        self.entries.get(&place).is_some_and(|it| it.used.elapsed() < IDLE)
    }

    pub(super) fn on_loaded(&mut self, block: CachedBlock, room: OwnedSemaphorePermit) {
        self.put(block.place, Content::Ready(Arc::new(block)), HOLD_UNREAD, Some(room));
    }

    pub(super) fn on_failure(&mut self, place: Place, error: BucketError) {
        self.put(place, Content::Failed(error), FAILURE_KEPT, None);
    }

    /// Notes that a read has taken batches. Returns whether it is the block's first one.
    pub(super) fn on_read(&mut self, place: Place, has_reached_end: bool) -> bool {
        let Some(entry) = self.entries.get_mut(&place) else {
            return false;
        };
        entry.hold.take_if(|_| has_reached_end);
        let is_first = !std::mem::replace(&mut entry.is_read, true);
        if is_first {
            entry.until = Instant::now() + HOLD_READ;
        }
        is_first
    }

    pub(super) fn remove(&mut self, place: Place) {
        let removed = self.entries.remove(&place);
        self.waiting -= usize::from(removed.is_some_and(|entry| !entry.has_block()));
    }

    /// Drops the least recently used blocks that hold no room, until the others fit into `free_bytes`.
    pub(super) fn evict(&mut self, free_bytes: usize) {
        let loose = self
            .entries
            .iter()
            .filter(|(_, it)| it.has_block() && it.hold.is_none());
        let mut loose: Vec<_> = loose.map(|(place, it)| (it.used, *place, it.room_bytes)).collect();
        loose.sort_unstable();
        let mut kept_bytes = 0;
        for (_, place, bytes) in loose.into_iter().rev() {
            kept_bytes += bytes;
            if kept_bytes > free_bytes {
                self.remove(place);
            }
        }
    }

    /// Ends holds and failures, and drops idle blocks.
    pub(super) fn expire(&mut self) {
        let now = Instant::now();
        self.entries.retain(|_, entry| {
            let is_over = entry.until <= now;
            entry.hold.take_if(|_| is_over);
            match entry.content {
                Content::Loading => true,
                Content::Ready(_) => now < entry.used + IDLE,
                Content::Failed(_) => !is_over,
            }
        });
        self.waiting = self.entries.values().filter(|entry| !entry.has_block()).count();
    }

    pub(super) fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    #[cfg(test)]
    pub(super) fn size_bytes(&self) -> usize {
        self.entries.values().map(|entry| entry.room_bytes).sum()
    }

    fn put(&mut self, place: Place, content: Content, duration: Duration, hold: Option<OwnedSemaphorePermit>) {
        let now = Instant::now();
        let entry = Entry {
            content,
            used: now,
            until: now + duration,
            room_bytes: hold.as_ref().map_or(0, OwnedSemaphorePermit::num_permits),
            hold,
            is_read: false,
        };
        self.remove(place);
        self.waiting += usize::from(!entry.has_block());
        self.entries.insert(place, entry);
    }
}

impl Entry {
    fn has_block(&self) -> bool {
        matches!(self.content, Content::Ready(_))
    }
}
