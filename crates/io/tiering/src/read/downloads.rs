//! Brings manifests, trailers and blocks from the bucket into the cache.

use std::fmt::Debug;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use ::tier::lookup::{aborted_within, blocks_from, pieces_from};
use ::tier::proto::{Aborted, Block, EpochStart, Manifest, Piece, Trailer};
use async_trait::async_trait;
use bucket::{Bucket, BucketError};
use bytes::Bytes;
use metadata::proto::TierMark;
use parking_lot::{Mutex, MutexGuard};
use rpc::Permits;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::sleep;
use types::{Offset, TopicIdPartition, TopicName};

use super::block_cache::{BlockCache, CachedBlock, Content, LogKey, Place};
use super::index_cache::{IndexCache, Load};

/// A smaller block takes this much room, which bounds the number of blocks.
const BLOCK_ROOM_MIN: u64 = 64 << 10;
/// The most requests at a time.
const REQUESTS_MAX: usize = 64;
/// How often a cache that isn't empty looks for expired entries.
const EXPIRY_INTERVAL: Duration = Duration::from_millis(250);
/// How often a search looks whether its block has arrived, if another read downloads it.
const LOADING_POLL: Duration = Duration::from_millis(50);

/// What downloads need of the broker.
#[async_trait]
pub(super) trait Host: Debug + Send + Sync + 'static {
    /// The manifest, if the partition's leader has it in memory.
    fn known_manifest(&self, source: &Source) -> Option<Arc<Manifest>>;
    /// Waits until the byte rate allows a download.
    async fn throttle(&self, bytes: u64);
    /// Wakes the fetches that wait for the partition.
    fn wake(&self, id: TopicIdPartition);
    fn on_download(&self, source: &Source, bytes: u64);
    /// The records of `offsets` can't be downloaded.
    fn on_failure(&self, downloads: &Arc<Downloads>, source: &Source, offsets: Range<Offset>, error: &BucketError);
}

/// A partition's records in the bucket.
#[derive(Debug, Clone)]
pub(super) struct Source {
    pub(super) id: TopicIdPartition,
    pub(super) topic: TopicName,
    pub(super) mark: Arc<TierMark>,
    /// The replica has the records from this offset on, or the reader may not see them.
    pub(super) end: Offset,
}

impl Source {
    pub(super) fn key(&self) -> LogKey {
        (self.id, self.mark.tiered_epoch)
    }
}

/// What reads need of a manifest.
#[derive(Debug, Clone)]
pub(super) struct Catalog {
    pub(super) pieces: Arc<[Piece]>,
    pub(super) epochs: Arc<[EpochStart]>,
}

/// A block in the bucket.
#[derive(Debug)]
pub(super) struct Located {
    pub(super) offsets: Range<Offset>,
    piece: Piece,
    /// Empty for offsets after the piece's last batch.
    pub(super) block: Block,
    aborted: Vec<Aborted>,
}

#[derive(Debug, Default)]
pub(super) struct Cache {
    pub(super) blocks: BlockCache,
    manifests: IndexCache<Catalog>,
    trailers: IndexCache<Arc<Trailer>>,
    /// Whether the task runs that expires entries. It ends when the cache is empty.
    is_watched: bool,
}

/// A broker's downloads for consumers.
#[derive(Debug)]
pub(super) struct Downloads {
    pub(super) bucket: Arc<dyn Bucket>,
    pub(super) host: Arc<dyn Host>,
    cache: Mutex<Cache>,
    /// The size of all blocks, with those on their way. Read-ahead leaves half of it to the reads that wait.
    pub(super) room: Permits,
    pub(super) requests: Semaphore,
}

impl Downloads {
    pub(super) fn new(bucket: Arc<dyn Bucket>, host: Arc<dyn Host>, room: Permits) -> Arc<Self> {
        Arc::new(Self {
            bucket,
            host,
            cache: Mutex::default(),
            room,
            requests: Semaphore::new(REQUESTS_MAX),
        })
    }

    pub(super) fn cache(self: &Arc<Self>) -> MutexGuard<'_, Cache> {
        let mut cache = self.cache.lock();
        if !std::mem::replace(&mut cache.is_watched, true) {
            tokio::spawn(Arc::clone(self).expire());
        }
        cache
    }

    async fn expire(self: Arc<Self>) {
        loop {
            sleep(EXPIRY_INTERVAL).await;
            if !self.cache.lock().expire(self.room.total() / 8) {
                return;
            }
        }
    }

    /// Starts to download the block that has `offset`.
    pub(super) fn demand(self: &Arc<Self>, source: &Source, offset: Offset) {
        // This entry stands for the block until the trailer tells its offsets.
        let search = Place::new(source.key(), offset..offset.next());
        if !self.cache().blocks.begin(search) {
            return;
        }
        let (this, source) = (Arc::clone(self), source.clone());
        tokio::spawn(async move {
            match this.locate(&source, offset).await {
                Ok((catalog, located)) => {
                    let is_new = {
                        let blocks = &mut this.cache().blocks;
                        blocks.remove(search);
                        blocks.begin(Place::new(source.key(), located.offsets.clone()))
                    };
                    if is_new {
                        return this.load(source, catalog.epochs, located, None).await;
                    }
                }
                Err(error) => this.cache().blocks.on_failure(search, error),
            }
            this.host.wake(source.id);
        });
    }

    /// Downloads a block into its entry. A read-ahead brings its size, and the block's room.
    pub(super) async fn load(
        self: Arc<Self>,
        source: Source,
        epochs: Arc<[EpochStart]>,
        located: Located,
        ahead: Option<(u64, OwnedSemaphorePermit)>,
    ) {
        let place = Place::new(source.key(), located.offsets.clone());
        let (ahead_bytes, room) = match ahead {
            Some((bytes, room)) => (bytes, Some(room)),
            None => (0, self.room_for(&located.block).await),
        };
        let is_wanted = self.cache().blocks.is_wanted(place);
        match room.filter(|_| is_wanted) {
            None => self.cache().blocks.remove(place),
            Some(room) => match self.download(&source, &located).await {
                Ok(batches) => {
                    let block = located.with_batches(&source, batches, epochs, ahead_bytes);
                    self.cache().blocks.on_loaded(block, room);
                }
                Err(error) => self.cache().blocks.on_failure(place, error),
            },
        }
        self.host.wake(source.id);
    }

    /// Waits for a block, without read-ahead. It stays in the cache, because a fetch usually follows a search.
    pub(super) async fn look_at(
        self: &Arc<Self>,
        source: &Source,
        catalog: &Catalog,
        located: Located,
    ) -> Result<Bytes, BucketError> {
        let place = Place::new(source.key(), located.offsets.clone());
        let cached = || self.cache().blocks.find(source.key(), located.offsets.start);
        while matches!(cached(), Some(Content::Loading)) {
            sleep(LOADING_POLL).await;
        }
        if let Some(Content::Ready(block)) = cached()
            && block.place == place
        {
            return Ok(block.batches.clone());
        }
        let room = self.room_for(&located.block).await;
        let (this, source, epochs) = (Arc::clone(self), source.clone(), Arc::clone(&catalog.epochs));
        self.cache().blocks.begin(place);
        // The download outlives a search that times out. Otherwise no retry would get further on a slow link.
        let download = tokio::spawn(async move {
            let downloaded = this.download(&source, &located).await;
            this.cache().blocks.remove(place);
            if let (Ok(batches), Some(room)) = (&downloaded, room) {
                let block = located.with_batches(&source, batches.clone(), epochs, 0);
                let blocks = &mut this.cache().blocks;
                blocks.on_loaded(block, room);
                blocks.on_read(place, true);
            }
            this.host.wake(source.id);
            downloaded
        });
        download
            .await
            .map_err(|error| BucketError::Unavailable(error.to_string()))?
    }

    pub(super) fn room_of(&self, block: &Block) -> u32 {
        block.size_bytes.clamp(BLOCK_ROOM_MIN, self.room.total() as u64) as u32
    }

    /// Waits for the room that a block needs during its download (REMOTE-3).
    async fn room_for(&self, block: &Block) -> Option<OwnedSemaphorePermit> {
        Arc::clone(&self.room)
            .acquire_many_owned(self.room_of(block))
            .await
            .ok()
    }

    /// Downloads and checks a block. The caller holds its room.
    async fn download(self: &Arc<Self>, source: &Source, located: &Located) -> Result<Bytes, BucketError> {
        self.cache().blocks.evict(self.room.available_permits());
        let bytes = located.block.size_bytes;
        if bytes == 0 {
            return Ok(Bytes::new());
        }
        self.host.throttle(bytes).await;
        let request = bucket::load_block(&*self.bucket, &located.piece, &located.block);
        let batches = self.request(source, located.offsets.clone(), request).await?;
        self.host.on_download(source, bytes);
        Ok(batches)
    }

    /// Finds the block that has `offset`.
    pub(super) async fn locate(
        self: &Arc<Self>,
        source: &Source,
        offset: Offset,
    ) -> Result<(Catalog, Located), BucketError> {
        let catalog = self.catalog(source).await?;
        let piece = pieces_from(&catalog.pieces, offset).first();
        if let Some(next) = piece.filter(|piece| piece.start_offset > offset.0) {
            // The leader reports its gaps, with or without readers.
            return Err(BucketError::Gap(offset..Offset(next.start_offset)));
        }
        let Some(piece) = piece else {
            let error = BucketError::Damaged {
                name: source.mark.manifest.clone(),
                reason: format!("it lists no piece with offset {offset}"),
            };
            self.host.on_failure(self, source, offset..offset.next(), &error);
            return Err(error);
        };
        let trailer = self.trailer(source, piece).await?;
        let located = match blocks_from(piece, &trailer, offset).into_iter().next() {
            Some((offsets, block)) => Located::new(piece, &trailer, offsets, block),
            None => Located::new(piece, &trailer, offset..Offset(piece.end_offset), &Block::default()),
        };
        Ok((catalog, located))
    }

    pub(super) fn catalog(self: &Arc<Self>, source: &Source) -> Load<Catalog> {
        let (this, source) = (Arc::clone(self), source.clone());
        self.cache().manifests.get(source.mark.manifest.clone(), async move {
            let offsets = Offset(source.mark.start_offset)..source.end;
            let request = bucket::load::<Manifest>(&*this.bucket, &source.mark.manifest);
            let manifest = match this.host.known_manifest(&source) {
                Some(known) => Arc::unwrap_or_clone(known),
                None => this.request(&source, offsets, request).await?,
            };
            Ok(Catalog {
                pieces: manifest.pieces.into(),
                epochs: manifest.epochs.into(),
            })
        })
    }

    pub(super) fn trailer(self: &Arc<Self>, source: &Source, piece: &Piece) -> Load<Arc<Trailer>> {
        let (this, source, piece) = (Arc::clone(self), source.clone(), piece.clone());
        self.cache().trailers.get(piece.name.clone(), async move {
            let offsets = Offset(piece.start_offset)..Offset(piece.end_offset);
            let request = bucket::load_trailer(&*this.bucket, &piece);
            this.request(&source, offsets, request).await.map(Arc::new)
        })
    }

    async fn request<T>(
        self: &Arc<Self>,
        source: &Source,
        offsets: Range<Offset>,
        request: impl Future<Output = Result<T, BucketError>>,
    ) -> Result<T, BucketError> {
        let _turn = self.requests.acquire().await;
        let answer = request.await;
        answer.inspect_err(|error| self.host.on_failure(self, source, offsets, error))
    }
}

impl Located {
    pub(super) fn new(piece: &Piece, trailer: &Trailer, offsets: Range<Offset>, block: &Block) -> Self {
        Self {
            aborted: aborted_within(&trailer.aborted, offsets.clone()).copied().collect(),
            offsets,
            piece: piece.clone(),
            block: *block,
        }
    }

    pub(super) fn with_batches(
        self,
        source: &Source,
        batches: Bytes,
        epochs: Arc<[EpochStart]>,
        ahead_bytes: u64,
    ) -> CachedBlock {
        CachedBlock {
            place: Place::new(source.key(), self.offsets),
            batches,
            aborted: self.aborted,
            epochs,
            ahead_bytes,
        }
    }
}

impl Cache {
    /// Returns whether entries are left.
    fn expire(&mut self, index_bytes: usize) -> bool {
        self.blocks.expire();
        // A piece's name is about as large as its other fields.
        self.manifests.expire(index_bytes, |it| {
            2 * size_of_val(&*it.pieces) + size_of_val(&*it.epochs)
        });
        self.trailers
            .expire(index_bytes, |it| size_of_val(&*it.blocks) + size_of_val(&*it.aborted));
        self.is_watched = !self.is_empty();
        self.is_watched
    }

    pub(super) fn is_empty(&self) -> bool {
        self.blocks.is_empty() && self.manifests.is_empty() && self.trailers.is_empty()
    }
}
