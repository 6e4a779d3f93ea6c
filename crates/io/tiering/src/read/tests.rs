//! Downloads and the cache, over a bucket with 50 ms of latency in virtual time.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use ::records::{BatchBuilder, NewRecord, Tail, batches};
use ::tier::PieceWriter;
use ::tier::proto::{Aborted, Manifest};
use async_trait::async_trait;
use bucket::{Bucket, BucketError, Object, Upload};
use bytes::Bytes;
use futures::stream::BoxStream;
use metadata::proto::TierMark;
use parking_lot::Mutex;
use partition::IsolationLevel;
use replicas::{BlockingPool, ReadRequest, ReadResult};
use tokio::sync::Notify;
use tokio::time::{Instant, sleep};
use types::{LeaderEpoch, Offset, PartitionIndex, TimestampMs, TopicId, TopicIdPartition, TopicName};

use super::downloads::{Downloads, Host, Source};

const ROOM_BYTES: usize = 128 << 20;

const LATENCY: Duration = Duration::from_millis(50);
/// One connection carries 50 MB/s.
const NANOS_PER_BYTE: u64 = 20;
const BATCH_BYTES: usize = 500_000;
const BATCHES_PER_BLOCK: i64 = 4;

/// The bucket and the broker.
#[derive(Debug, Default)]
struct World {
    objects: Mutex<BTreeMap<String, Bytes>>,
    downloaded_blocks: Mutex<usize>,
    requests: Mutex<usize>,
    failures: Mutex<Vec<Range<Offset>>>,
    woken: Notify,
}

#[async_trait]
impl Bucket for World {
    async fn get(&self, name: &str, range: Option<Range<u64>>) -> Result<Bytes, BucketError> {
        let whole = self.objects.lock().get(name).cloned();
        let whole = whole.ok_or_else(|| BucketError::Missing(name.to_owned()))?;
        let Range { start, end } = range.unwrap_or(0..whole.len() as u64);
        sleep(LATENCY + Duration::from_nanos((end - start) * NANOS_PER_BYTE)).await;
        Ok(whole.slice(start as usize..end as usize))
    }

    async fn put(&self, _: &str, _: Bytes) -> Result<(), BucketError> {
        unreachable!("a read writes nothing")
    }

    async fn begin(&self, _: &str) -> Result<Box<dyn Upload>, BucketError> {
        unreachable!("a read writes nothing")
    }

    async fn delete(&self, _: Vec<String>) -> Result<(), BucketError> {
        unreachable!("a read writes nothing")
    }

    fn list(&self, _: &str) -> BoxStream<'static, Result<Object, BucketError>> {
        unreachable!("a read lists nothing")
    }

    async fn folders(&self) -> Result<Vec<String>, BucketError> {
        unreachable!("a read lists nothing")
    }
}

#[async_trait]
impl Host for World {
    fn known_manifest(&self, _: &Source) -> Option<Arc<Manifest>> {
        None
    }

    async fn throttle(&self, _: u64) {}

    fn wake(&self, _: TopicIdPartition) {
        self.woken.notify_one();
    }

    fn on_download(&self, _: &Source, bytes: u64) {
        *self.downloaded_blocks.lock() += (bytes / BATCHES_PER_BLOCK.unsigned_abs()) as usize / BATCH_BYTES;
        *self.requests.lock() += 1;
    }

    fn on_failure(&self, _: &Arc<Downloads>, _: &Source, offsets: Range<Offset>, _: &BucketError) {
        self.failures.lock().push(offsets);
    }
}

/// A partition whose batches have one record. Its timestamp is its offset, and its epoch is the number of its piece.
/// One transaction is aborted, from offset 2 to 5.
struct Tiered {
    world: Arc<World>,
    downloads: Arc<Downloads>,
    source: Source,
}

impl Tiered {
    fn new(pieces: i32, blocks: usize) -> Self {
        let (world, value) = (Arc::new(World::default()), Bytes::from(vec![7; BATCH_BYTES]));
        let (mut manifest, mut end) = (Manifest::default(), 0);
        for epoch in 0..pieces {
            let batch = |offset| {
                let empty = BatchBuilder::new()
                    .base_offset(Offset(offset))
                    .leader_epoch(LeaderEpoch(epoch));
                empty
                    .with(NewRecord::new(TimestampMs(offset), "k", value.clone()))
                    .finish()
                    .unwrap()
            };
            let mut writer = PieceWriter::new(format!("piece-{epoch}"), Offset(end), TimestampMs(0));
            let mut content = Vec::new();
            for _ in 0..blocks {
                let block = Bytes::from(Vec::from_iter((end..end + BATCHES_PER_BLOCK).map(batch)).concat());
                writer.add_block(&block).unwrap();
                content.extend_from_slice(&block);
                end += BATCHES_PER_BLOCK;
            }
            let aborted = Aborted {
                producer_id: 9,
                first_offset: 2,
                last_offset: 5,
            };
            let (trailer, own) = writer.finish(vec![aborted], Bytes::new());
            content.extend_from_slice(&trailer);
            world.objects.lock().insert(format!("piece-{epoch}"), content.into());
            manifest.pieces.extend(own.pieces);
            manifest.epochs.extend(own.epochs);
        }
        world
            .objects
            .lock()
            .insert("manifest".to_owned(), ::tier::encode(&manifest));
        let source = Source {
            id: TopicIdPartition {
                topic_id: TopicId::ZERO,
                partition: PartitionIndex(0),
            },
            topic: TopicName::new("old"),
            mark: Arc::new(TierMark {
                manifest: "manifest".to_owned(),
                ..TierMark::default()
            }),
            end: Offset(end),
        };
        let downloads = Downloads::new(
            Arc::clone(&world) as _,
            Arc::clone(&world) as _,
            rpc::Permits::new(ROOM_BYTES),
        );
        Self {
            world,
            downloads,
            source,
        }
    }

    fn poll(&self, partition: i32, request: &ReadRequest) -> Result<ReadResult, BucketError> {
        let (mut source, mut read) = (self.source.clone(), ReadResult::default());
        source.id.partition = PartitionIndex(partition);
        self.downloads.fill(&source, request, &mut read).map(|_| read)
    }

    async fn read(&self, request: ReadRequest) -> Result<ReadResult, BucketError> {
        loop {
            let read = self.poll(0, &request)?;
            if !read.records.is_empty() || read.diverging.is_some() {
                return Ok(read);
            }
            self.world.woken.notified().await;
        }
    }

    /// Reads all records of each partition in order, as one consumer.
    async fn consume(&self, partitions: usize) {
        let mut positions = vec![0; partitions];
        while positions.iter().any(|next| *next < self.source.end.0) {
            let before = positions.clone();
            for (partition, next) in (0..).zip(&mut positions) {
                for offset in offsets_in(&self.poll(partition, &at(*next)).unwrap()) {
                    assert_eq!(offset, *next);
                    *next += 1;
                }
            }
            assert!(self.downloads.cache().blocks.size_bytes() <= ROOM_BYTES);
            if positions == before {
                self.world.woken.notified().await;
            }
        }
    }
}

fn at(offset: i64) -> ReadRequest {
    ReadRequest {
        from: Offset(offset),
        max_bytes: 1 << 20,
        min_one: true,
        leader_epoch: None,
        last_fetched_epoch: None,
        from_follower: false,
        isolation: IsolationLevel::ReadCommitted,
    }
}

fn offsets_in(read: &ReadResult) -> Vec<i64> {
    let all = read.records.iter().flat_map(|slice| batches(slice, Tail::Whole));
    all.map(|batch| batch.unwrap().header.base_offset.0).collect()
}

#[tokio::test(start_paused = true)]
async fn read_ahead_hides_the_latency_with_large_and_small_pieces() {
    for (pieces, blocks) in [(2, 40), (80, 1)] {
        let (tiered, asked) = (Tiered::new(pieces, blocks), Instant::now());
        tiered.read(at(0)).await.unwrap();
        let first = asked.elapsed();
        tiered.consume(1).await;
        let rate = 160.0 / asked.elapsed().as_secs_f64();
        println!("{pieces} pieces: first record after {first:?}, {rate:.0} MB/s");
        assert!(first < Duration::from_millis(500) && rate > 100.0);
        assert_eq!(*tiered.world.downloaded_blocks.lock(), 80);
        assert!(blocks == 1 || *tiered.world.requests.lock() < 32);
    }
}

#[tokio::test(start_paused = true)]
async fn a_damaged_block_fails_without_the_others_of_its_request() {
    let tiered = Tiered::new(1, 32);
    let mut content = tiered.world.objects.lock()["piece-0"].to_vec();
    content[110 * BATCH_BYTES] ^= 1;
    tiered.world.objects.lock().insert("piece-0".to_owned(), content.into());
    for offset in 0..128 {
        let first = tiered.read(at(offset)).await.ok().map(|read| offsets_in(&read)[0]);
        assert_eq!(first, (!(108..112).contains(&offset)).then_some(offset));
    }
    assert_eq!(*tiered.world.failures.lock(), [Offset(108)..Offset(112)]);
}

#[tokio::test(start_paused = true)]
async fn more_partitions_than_fit_download_each_block_once_and_leave_nothing_behind() {
    let tiered = Tiered::new(1, 2);
    tiered.consume(300).await;
    assert_eq!(*tiered.world.downloaded_blocks.lock(), 600);
    sleep(Duration::from_secs(31)).await;
    assert_eq!(Arc::strong_count(&tiered.downloads), 1, "no task is left");
    assert!(tiered.downloads.cache().is_empty());
}

#[tokio::test(start_paused = true)]
async fn downloads_outlive_their_readers_and_hold_their_room_only_for_a_while() {
    let tiered = Tiered::new(1, 1);
    for partition in 1..=100 {
        assert!(tiered.poll(partition, &at(0)).unwrap().records.is_empty());
    }
    sleep(Duration::from_secs(1)).await;
    let asked = Instant::now();
    tiered.read(at(0)).await.unwrap();
    assert!(asked.elapsed() < Duration::from_secs(5));
    sleep(Duration::from_secs(1)).await;
    assert_eq!(*tiered.world.downloaded_blocks.lock(), 101);
}

#[tokio::test(start_paused = true)]
async fn a_read_ends_before_a_lost_piece_and_fails_there_until_it_is_back() {
    for is_missing in [true, false] {
        let tiered = Tiered::new(3, 1);
        let good = tiered.world.objects.lock().remove("piece-1").unwrap();
        if !is_missing {
            // The base offset, which the batch's own CRC doesn't cover.
            let mut bad = good.to_vec();
            bad[7] ^= 1;
            tiered.world.objects.lock().insert("piece-1".to_owned(), bad.into());
        }
        let error = tiered.read(at(4)).await.unwrap_err();
        assert_eq!(matches!(error, BucketError::Missing(_)), is_missing, "{error}");
        assert_eq!(tiered.world.failures.lock()[0], Offset(4)..Offset(8));
        assert_eq!(offsets_in(&tiered.read(at(8)).await.unwrap()), [8, 9]);
        assert_eq!(offsets_in(&tiered.read(at(3)).await.unwrap()), [3]);
        tiered.world.objects.lock().insert("piece-1".to_owned(), good);
        sleep(Duration::from_secs(2)).await;
        assert_eq!(offsets_in(&tiered.read(at(4)).await.unwrap()), [4, 5]);
    }
}

#[tokio::test(start_paused = true)]
async fn offsets_that_the_manifest_lacks_are_an_error() {
    let mut tiered = Tiered::new(1, 1);
    tiered.source.end = Offset(9);
    assert!(matches!(tiered.read(at(4)).await, Err(BucketError::Damaged { .. })));
}

#[tokio::test(start_paused = true)]
async fn a_read_across_pieces_lists_an_aborted_transaction_once() {
    let tiered = Tiered::new(2, 1);
    tiered.consume(1).await;
    let read = |from| tiered.poll(0, &at(from)).unwrap();
    assert_eq!(offsets_in(&read(3)), [3, 4]);
    assert_eq!([0, 1, 3, 5, 6].map(|from| read(from).aborted.len()), [0, 1, 1, 1, 0]);
}

#[tokio::test(start_paused = true)]
async fn a_client_beyond_the_end_of_its_epoch_learns_where_the_logs_diverge() {
    let tiered = Tiered::new(2, 1);
    let after_epoch_0 = |offset| ReadRequest {
        last_fetched_epoch: Some(LeaderEpoch(0)),
        ..at(offset)
    };
    assert_eq!(tiered.read(after_epoch_0(4)).await.unwrap().diverging, None);
    let read = tiered.read(after_epoch_0(5)).await.unwrap();
    assert_eq!((read.diverging.unwrap().end_offset, read.records.len()), (Offset(4), 0));
}

#[tokio::test(start_paused = true)]
async fn a_search_by_time_downloads_one_block() {
    let Tiered {
        world,
        downloads,
        source,
    } = Tiered::new(2, 2);
    let pool = BlockingPool::Inline;
    let decoders = ::records::Decoders::UNLIMITED;
    let find = |from, time| downloads.find_time(&source, Offset(from), TimestampMs(time), &pool, &decoders);
    assert_eq!(
        find(0, 13).await,
        Ok(Some((TimestampMs(13), Offset(13), LeaderEpoch(1))))
    );
    assert_eq!(find(6, 0).await, Ok(Some((TimestampMs(6), Offset(6), LeaderEpoch(0)))));
    assert_eq!(find(0, 16).await, Ok(None));
    let header = Arc::clone(&downloads).header_at(source.clone(), Offset(15)).await;
    assert_eq!(header.unwrap().base_offset, Offset(15));
    assert_eq!(*world.downloaded_blocks.lock(), 2);
}

#[tokio::test(start_paused = true)]
async fn searches_that_time_out_share_one_download_and_get_its_block() {
    let Tiered {
        world,
        downloads,
        source,
    } = Tiered::new(1, 1);
    let mut has_block = false;
    for _ in 0..10 {
        let (catalog, located) = downloads.locate(&source, Offset(0)).await.unwrap();
        let search = downloads.look_at(&source, &catalog, located);
        has_block = tokio::time::timeout(LATENCY / 2, search).await.is_ok();
    }
    assert_eq!((has_block, *world.requests.lock()), (true, 1));
}
