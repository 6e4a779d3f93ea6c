//! Reads that are checked piece by piece, alone and with other readers, while the files change.

use std::path::Path;

use bytes::Bytes;
use records::{BatchBuilder, NewRecord};
use types::{LeaderEpoch, Offset};

use super::cleaning_fixture::{compact, rules};
use super::fixture::{DIRECTORY, NOW, open, read_all, request, unclean};
use crate::testing::{CachedReads, MemoryFileSystem};
use crate::{
    Deferral, DeferredRead, FileSystem, Log, LogConfig, LogError, OpenMode, PreparedRead, ReadRequest, SharedPieces,
};

const MIB: usize = 1 << 20;

struct Fixture {
    disk: MemoryFileSystem,
    log: Log,
    shared: SharedPieces,
    /// All batches, with one record each.
    batches: Vec<Bytes>,
}

/// A consumer that fetches as the broker does.
#[derive(Default)]
struct Consumer {
    from: i64,
    received: Vec<u8>,
    deferred_bytes: usize,
}

impl Fixture {
    /// A log with segments of 5 MiB, whose values have these sizes. It has ten keys.
    fn new(sizes: impl IntoIterator<Item = usize>) -> Self {
        let config = LogConfig {
            segment_bytes: 5 << 20,
            tail_cache_bytes: 0,
            compaction: Some(rules()),
            ..LogConfig::default()
        };
        let disk = MemoryFileSystem::new();
        let mut fixture = Self {
            log: open(&disk, &config, unclean(Offset(0))),
            disk,
            shared: SharedPieces::default(),
            batches: Vec::new(),
        };
        fixture.shared.resize(64 * MIB);
        fixture.append(1, sizes);
        fixture.log.flush_now().unwrap();
        fixture
    }

    fn append(&mut self, epoch: i32, sizes: impl IntoIterator<Item = usize>) {
        for size in sizes {
            let offset = self.log.log_end_offset();
            let record = NewRecord::new(NOW, vec![(offset.0 % 10) as u8], vec![offset.0 as u8; size]);
            let builder = BatchBuilder::new().base_offset(offset).leader_epoch(LeaderEpoch(epoch));
            let batch = builder.with(record).finish().unwrap();
            self.log.append(std::slice::from_ref(&batch), NOW).unwrap();
            self.batches.push(batch);
        }
    }

    fn plan(&self, request: ReadRequest) -> Option<DeferredRead> {
        let PreparedRead::File(read) = self.log.prepare_read(request).ok()? else {
            return None;
        };
        if matches!(self.log.defer(&read, &self.shared), Deferral::Unprepared) {
            read.prepare_deferral().unwrap();
        }
        let PreparedRead::File(read) = self.log.prepare_read(request).ok()? else {
            return None;
        };
        match self.log.defer(&read, &self.shared) {
            Deferral::Planned(read) => Some(*read),
            Deferral::Unprepared | Deferral::Unsuitable => None,
        }
    }

    fn fetch(&self, consumer: &mut Consumer, max_bytes: usize) -> Result<(), LogError> {
        self.fetch_below(consumer, max_bytes, Offset(i64::MAX))
    }

    fn fetch_below(&self, consumer: &mut Consumer, max_bytes: usize, up_to: Offset) -> Result<(), LogError> {
        let request = ReadRequest {
            up_to,
            ..request(consumer.from, max_bytes)
        };
        let Some(mut read) = self.plan(request) else {
            consumer.take(&self.log.read(request)?.into_bytes());
            return Ok(());
        };
        assert!(read.size_bytes() <= max_bytes);
        consumer.finish(&mut read)?;
        assert!(consumer.from <= read.end_offset().0 && read.end_offset() <= up_to);
        assert_eq!(read.has_more(), consumer.from < up_to.min(self.log.log_end_offset()).0);
        Ok(())
    }

    /// A consumer that has read the first batch, and the first piece of its next response.
    fn in_response(&self) -> (Consumer, DeferredRead) {
        let mut consumer = Consumer::default();
        self.fetch(&mut consumer, 1).unwrap();
        let mut read = self.plan(request(consumer.from, MIB)).unwrap();
        consumer.take(&read.next_cached_piece().unwrap());
        assert!(read.size_bytes() > 0);
        (consumer, read)
    }

    /// Inverts a byte in a file of the first segment.
    fn damage(&self, suffix: &str, position: usize) {
        let path = Path::new(DIRECTORY).join(format!("{:020}.{suffix}", 0));
        let (file, mut byte) = (self.disk.open(&path, OpenMode::READ_WRITE).unwrap(), [0]);
        file.read_at(&mut byte, position as u64).unwrap();
        file.write_all_at(&[!byte[0]], position as u64).unwrap();
    }

    #[track_caller]
    fn assert_intact(&self, consumer: &Consumer) {
        assert!(consumer.received == self.batches[..consumer.from as usize].concat());
    }
}

impl Consumer {
    fn take(&mut self, bytes: &Bytes) {
        for batch in records::batches(bytes, records::Tail::Whole) {
            self.from = batch.unwrap().header.next_offset().0;
        }
        self.received.extend_from_slice(bytes);
    }

    fn finish(&mut self, read: &mut DeferredRead) -> Result<(), LogError> {
        let (end, memory_bytes) = (self.received.len() + read.size_bytes(), read.memory_bytes());
        while read.size_bytes() > 0 {
            let piece = read.next_cached_piece().map_or_else(|| read.next_piece(), Ok)?;
            assert!(piece.len() <= memory_bytes);
            self.deferred_bytes += piece.len();
            self.take(&piece);
        }
        assert_eq!(self.received.len(), end);
        read.read_ahead();
        Ok(())
    }
}

/// Sizes from 1 kB to 700 kB, of which most are small.
fn mixed_sizes() -> impl Iterator<Item = usize> {
    (0..400).map(|at| [700_000, 90_000, 16_000, 1_000][(at % 53).min(2 + at % 2)])
}

#[test]
fn deferred_reads_return_all_batches_within_their_limits() {
    for cached in [CachedReads::Whole, CachedReads::Half] {
        let fixture = Fixture::new(mixed_sizes());
        fixture.disk.set_cached_reads(cached);
        let mut consumers = [800_000, MIB, 3 * MIB].map(|max_bytes| (Consumer::default(), max_bytes));
        for up_to in [130, 131, 300, 400] {
            while let Some((consumer, max_bytes)) = consumers.iter_mut().min_by_key(|(consumer, _)| consumer.from)
                && consumer.from < up_to
            {
                fixture.fetch_below(consumer, *max_bytes, Offset(up_to)).unwrap();
                assert!(consumer.from <= up_to);
            }
        }
        for (consumer, _) in &consumers {
            fixture.assert_intact(consumer);
            assert!(consumer.deferred_bytes > consumer.received.len() / 4);
        }
    }
}

#[test]
fn ten_readers_read_the_file_once_and_a_lone_reader_keeps_nothing() {
    for (readers, limit, times) in [(1, 64 * MIB, 1), (10, 64 * MIB, 1), (10, 0, 10), (10, MIB, 1)] {
        let fixture = Fixture::new([16_000; 300]);
        fixture.shared.resize(limit);
        let mut consumers = Vec::from_iter((0..readers).map(|_| Consumer::default()));
        consumers.iter_mut().for_each(|it| fixture.fetch(it, 1).unwrap());
        let before = fixture.disk.bytes_read();
        while consumers[0].from < 250 {
            for consumer in &mut consumers {
                fixture.fetch(consumer, MIB).unwrap();
                assert!(fixture.shared.used_bytes() <= if readers == 1 { 0 } else { limit });
            }
            assert_eq!(fixture.shared.used_bytes(), 0);
        }
        let (read, received) = (fixture.disk.bytes_read() - before, consumers[0].received.len() as u64);
        assert_eq!(
            (read + received / 2) / received,
            times,
            "{readers} readers, {limit} bytes"
        );
        consumers.iter().for_each(|it| fixture.assert_intact(it));
    }
}

#[test]
fn the_pieces_for_a_stalled_reader_are_freed() {
    let mut fixture = Fixture::new([16_000; 300]);
    let (mut stalled, mut read) = fixture.in_response();
    let mut busy = Consumer::default();
    for is_kept in [true, true, false] {
        fixture.fetch(&mut busy, MIB).unwrap();
        fixture.fetch(&mut busy, 800_000).unwrap();
        assert_eq!(fixture.shared.used_bytes() > 0, is_kept);
        fixture.log.release_idle();
    }
    stalled.finish(&mut read).unwrap();
    fixture.assert_intact(&stalled);
    fixture.log.release_idle();
    fixture.log.release_idle();
    assert!(!fixture.log.has_upkeep());
}

#[test]
fn a_large_batch_is_read_ahead_once() {
    let fixture = Fixture::new([100, 2_200_000, 2_200_000]);
    let mut consumer = Consumer::default();
    fixture.fetch(&mut consumer, 1).unwrap();
    fixture.fetch(&mut consumer, 2_300_000).unwrap();
    assert_eq!(fixture.shared.used_bytes(), fixture.batches[2].len());
    let before = fixture.disk.bytes_read();
    fixture.fetch(&mut consumer, 2_300_000).unwrap();
    assert_eq!((fixture.disk.bytes_read(), fixture.shared.used_bytes()), (before, 0));
    assert_eq!(consumer.from, 3);
    fixture.assert_intact(&consumer);
}

#[test]
fn no_reader_gets_a_byte_that_is_damaged_before_or_during_its_response() {
    // The base offset, the length, the leader epoch, the magic byte, the CRC and a record.
    for byte in [7, 10, 15, 16, 18, 9_000] {
        for (readers, is_during) in [(1, false), (1, true), (3, false), (3, true)] {
            let fixture = Fixture::new([16_000; 100]);
            let damage = || fixture.damage("log", 40 * fixture.batches[0].len() + byte);
            (!is_during).then(damage);
            let responses = Vec::from_iter((0..readers).map(|_| fixture.in_response()));
            is_during.then(damage);
            for (mut consumer, mut read) in responses {
                assert!(consumer.finish(&mut read).unwrap_err().is_damage());
                assert!(fixture.plan(request(consumer.from, MIB)).is_none());
                fixture.fetch(&mut consumer, MIB).unwrap();
                assert_eq!(consumer.from, 40, "byte {byte}");
                assert!(fixture.fetch(&mut consumer, MIB).unwrap_err().is_damage());
                fixture.assert_intact(&consumer);
            }
        }
    }
}

#[test]
fn a_shared_piece_stays_good_if_its_file_is_damaged_later() {
    let fixture = Fixture::new([16_000; 100]);
    let [(mut first, mut first_read), (mut second, mut second_read)] = [(); 2].map(|()| fixture.in_response());
    first.finish(&mut first_read).unwrap();
    fixture.damage("log", 40 * fixture.batches[0].len() + 9_000);
    second.finish(&mut second_read).unwrap();
    assert!(second.from > 40);
    fixture.assert_intact(&second);
}

#[test]
fn a_wrong_index_ends_one_response_at_most() {
    // The low bytes of the position and of the offset in the entries within the first response and at its end.
    for (entry, byte) in [31, 63]
        .into_iter()
        .flat_map(|entry| [7, 6, 5, 3].map(|byte| (entry, byte)))
    {
        let fixture = Fixture::new([16_000; 400]);
        fixture.damage("index", entry * 8 + byte);
        let (mut consumer, mut failures) = (Consumer::default(), 0);
        fixture.fetch(&mut consumer, 1).unwrap();
        while consumer.from < 400 {
            failures += usize::from(fixture.fetch(&mut consumer, MIB).is_err());
            assert!(failures <= 1);
        }
        assert!((entry, byte) != (63, 7) || failures == 1);
        fixture.assert_intact(&consumer);
    }
}

#[test]
fn no_piece_passes_an_end_offset_that_a_wrong_index_has_lowered() {
    let fixture = Fixture::new([16_000; 400]);
    // The entry of batch 64, at which the first response ends, now names offset 40.
    let path = Path::new(DIRECTORY).join(format!("{:020}.index", 0));
    let index = fixture.disk.open(&path, OpenMode::READ_WRITE).unwrap();
    index.write_all_at(&[40], 63 * 8 + 3).unwrap();
    let [(mut first, mut first_read), (mut second, mut second_read)] = [(); 2].map(|()| fixture.in_response());
    assert_eq!(first_read.end_offset(), Offset(40));
    first.finish(&mut first_read).unwrap_err();
    second.finish(&mut second_read).unwrap_err();
    assert!(first.from.max(second.from) <= 40);
}

#[test]
fn a_truncation_ends_a_response_even_if_other_batches_take_the_same_places() {
    for appended in [0, 80] {
        let mut fixture = Fixture::new([16_000; 100]);
        let (mut consumer, mut read) = fixture.in_response();
        let _ = fixture.log.writer().truncate_to(Offset(20), NOW).unwrap();
        fixture.append(2, vec![16_000; appended]);
        consumer.finish(&mut read).unwrap_err();
        assert!(consumer.from <= 20);
        fixture.assert_intact(&consumer);
    }
}

#[test]
fn deletion_and_compaction_dont_change_a_response_that_has_begun() {
    for deletes in [true, false] {
        let mut fixture = Fixture::new([16_000; 400]);
        let [(mut first, mut first_read), (mut second, mut second_read)] = [(); 2].map(|()| fixture.in_response());
        first.finish(&mut first_read).unwrap();
        if deletes {
            let retired = fixture.log.writer().advance_log_start(Offset(390), NOW).unwrap();
            retired.deletion.unwrap().run().unwrap();
        } else {
            assert!(compact(&mut fixture.log) > 0);
        }
        assert_eq!(fixture.shared.used_bytes(), 0);
        second.finish(&mut second_read).unwrap();
        assert_eq!(second.from, first.from);
        fixture.assert_intact(&second);
        assert!(fixture.plan(request(second.from, MIB)).is_none());
    }
}

#[test]
fn a_compacted_segment_is_read_across_its_gaps() {
    let mut fixture = Fixture::new([]);
    let log = &mut fixture.log;
    for offset in 0..40 {
        let key = if offset % 2 == 0 { offset as u8 } else { 255 };
        let builder = BatchBuilder::new()
            .base_offset(Offset(offset))
            .leader_epoch(LeaderEpoch(1));
        let batch = builder
            .with(NewRecord::new(NOW, vec![key], vec![key; 200_000]))
            .finish();
        log.append(&[batch.unwrap()], NOW).unwrap();
    }
    log.flush_now().unwrap();
    assert!(compact(log) > 0);
    let mut consumer = Consumer::default();
    while consumer.from < 40 {
        fixture.fetch(&mut consumer, MIB).unwrap();
    }
    assert!(consumer.deferred_bytes > MIB && consumer.received.len() < 6_000_000);
    assert!(consumer.received == read_all(&fixture.log, Offset(0), 1).concat());
}
