//! Reads ahead of a consumer, with one request for several blocks. Stores bill each request, and some unpack a whole part
//! of 8 MiB for any range in it.

use std::sync::Arc;

use ::tier::lookup::{blocks_from, pieces_from};
use ::tier::proto::{EpochStart, Piece, Trailer};
use bucket::PART_BYTES;
use bytes::Bytes;
use tokio::sync::OwnedSemaphorePermit;
use types::Offset;

use super::block_cache::{CachedBlock, Place};
use super::downloads::{Downloads, Located, Source};

/// A read-ahead is divided among this many requests.
const REQUESTS: u64 = 4;
/// The read-ahead doubles from the first size to the second. Its last request may reach further.
const AHEAD_BYTES: (u64, u64) = (4 << 20, REQUESTS * PART_BYTES as u64);
/// A smaller piece counts with this size, which bounds the requests of a read-ahead.
const PIECE_AHEAD_MIN: u64 = 1 << 20;

/// Adjacent blocks whose entries are begun, each with its room.
type Run = Vec<(Located, OwnedSemaphorePermit)>;

#[derive(Clone)]
struct ReadAhead {
    downloads: Arc<Downloads>,
    source: Source,
    from: Offset,
    bytes: u64,
}

impl Downloads {
    /// Starts to download the blocks after `read`, as far as there is room.
    pub(super) fn read_ahead(self: &Arc<Self>, source: &Source, read: &CachedBlock) {
        let from = read.place.offsets().end;
        if from < source.end && self.has_spare_room() {
            let ahead = ReadAhead {
                downloads: Arc::clone(self),
                source: source.clone(),
                from,
                bytes: (read.ahead_bytes * 2).clamp(AHEAD_BYTES.0, AHEAD_BYTES.1),
            };
            tokio::spawn(ahead.start());
        }
    }

    fn has_spare_room(&self) -> bool {
        self.room.available_permits() > self.room.total() / 2
    }
}

impl ReadAhead {
    async fn start(self) -> Option<()> {
        let (downloads, source) = (&self.downloads, &self.source);
        let catalog = downloads.catalog(source).await.ok()?;
        let later = pieces_from(&catalog.pieces, self.from);
        let later = later.get(..later.partition_point(|piece| piece.start_offset < source.end.0))?;
        let (mut pieces, mut sizes) = (0, 0);
        for piece in later {
            // The trailers arrive side by side.
            drop(downloads.trailer(source, piece));
            pieces += 1;
            if piece.start_offset >= self.from.0 {
                sizes += piece.size_bytes.max(PIECE_AHEAD_MIN);
            }
            if sizes >= self.bytes {
                break;
            }
        }
        let mut left = self.bytes;
        for piece in later.get(..pieces)? {
            let trailer = downloads.trailer(source, piece).await.ok()?;
            for run in self.begin_runs(piece, &trailer, &mut left) {
                tokio::spawn(self.clone().load(piece.clone(), Arc::clone(&catalog.epochs), run));
            }
        }
        Some(())
    }

    /// Begins the entries of the piece's blocks that the cache lacks. `left` is the rest of the read-ahead.
    fn begin_runs(&self, piece: &Piece, trailer: &Trailer, left: &mut u64) -> Vec<Run> {
        let (downloads, mut runs) = (&self.downloads, Vec::<Run>::new());
        // The lock keeps two read-aheads from taking the blocks in turns.
        let mut cache = downloads.cache();
        // The bytes that the last run may still take.
        let mut open = 0;
        for (offsets, block) in blocks_from(piece, trailer, self.from) {
            let joins = block.size_bytes <= open;
            if (*left == 0 && !joins) || offsets.start >= self.source.end || !downloads.has_spare_room() {
                break;
            }
            *left = left.saturating_sub(block.size_bytes);
            let room = Arc::clone(&downloads.room)
                .try_acquire_many_owned(downloads.room_of(block))
                .ok();
            let place = Place::new(self.source.key(), offsets.clone());
            let Some(room) = room.filter(|_| cache.blocks.begin(place)) else {
                open = 0;
                continue;
            };
            let mut run = runs.pop_if(|_| joins).unwrap_or_default();
            run.push((Located::new(piece, trailer, offsets, block), room));
            runs.push(run);
            open = if joins { open } else { self.bytes / REQUESTS }.saturating_sub(block.size_bytes);
        }
        runs
    }

    async fn load(self, piece: Piece, epochs: Arc<[EpochStart]>, run: Run) {
        let (downloads, source) = (&self.downloads, &self.source);
        let mut loaded = self.download(&piece, &run).await.into_iter();
        for (located, room) in run {
            let epochs = Arc::clone(&epochs);
            if let Some(shared) = loaded.next() {
                // A slice would keep the whole run in memory (REMOTE-3).
                let block = located.with_batches(source, Bytes::copy_from_slice(&shared), epochs, self.bytes);
                downloads.cache().blocks.on_loaded(block, room);
            } else {
                // With its own request, a block doesn't fail for the damage in another one.
                tokio::spawn(Arc::clone(downloads).load(source.clone(), epochs, located, Some((self.bytes, room))));
            }
        }
        downloads.host.wake(source.id);
    }

    /// The run's checked blocks. Empty after a failure, and for a run of one block.
    async fn download(&self, piece: &Piece, run: &Run) -> Vec<Bytes> {
        if run.len() == 1 {
            return Vec::new();
        }
        let blocks: Vec<_> = run.iter().map(|(located, _)| located.block).collect();
        let (downloads, bytes) = (&self.downloads, blocks.iter().map(|block| block.size_bytes).sum());
        downloads.cache().blocks.evict(downloads.room.available_permits());
        downloads.host.throttle(bytes).await;
        let _turn = downloads.requests.acquire().await;
        let loaded = bucket::load_blocks(&*downloads.bucket, piece, &blocks).await;
        loaded
            .inspect(|_| downloads.host.on_download(&self.source, bytes))
            .unwrap_or_default()
    }
}
