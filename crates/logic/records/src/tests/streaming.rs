//! Decompression within a node's memory.

use std::io::Write as _;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use lz4_flex::frame::{BlockMode, FrameEncoder, FrameInfo};
use types::TimestampMs;

use super::fixture::{CODECS, around, built, checked, rules, text};
use crate::*;

const MIB: usize = 1 << 20;

/// Notes the largest reservation.
#[derive(Debug, Default)]
struct Peak(AtomicUsize);

impl DecoderMemory for Peak {
    fn share_bytes(&self) -> usize {
        4 * MIB
    }

    fn most_bytes(&self) -> usize {
        16 * MIB
    }

    fn reserve(self: Arc<Self>, bytes: usize) -> Box<dyn Send> {
        self.0.fetch_max(bytes, Relaxed);
        Box::new(())
    }
}

/// Asserts that the stream has the batch's records, and returns its largest reservation.
fn streamed(batch: &Batch) -> Result<usize, BatchError> {
    let peak = Arc::new(Peak::default());
    let records: Result<Vec<_>, _> = batch.stream(&Decoders::new(peak.clone())).collect();
    assert!(records? == Vec::from_iter(batch.records().unwrap().map(Result::unwrap)));
    Ok(peak.0.load(Relaxed))
}

fn zeros(count: usize, value_bytes: usize) -> BatchBuilder {
    let record = NewRecord::new(TimestampMs(1000), "k", vec![0; value_bytes]);
    (0..count).fold(text(3), |builder, _| builder.with(record.clone()))
}

#[test]
fn the_reservation_follows_the_largest_record_and_not_the_batch() {
    assert_eq!(streamed(&built(zeros(1, 5 * MIB))), Ok(0));
    for codec in CODECS.into_iter().filter(|codec| *codec != Compression::None) {
        let of = |count, value_bytes| streamed(&built(zeros(count, value_bytes).compression(codec)));
        assert!(of(200, 100_000).unwrap() <= 6 * MIB, "{codec}");
        assert!((12 * MIB..=16 * MIB).contains(&of(1, 3 * MIB).unwrap()), "{codec}");
        assert_eq!(of(1, 5 * MIB), Err(BatchError::NeedsMemory { bytes: 16 * MIB }));
    }
}

#[test]
fn a_large_zstd_window_counts_as_far_as_it_is_filled() {
    let rules = AppendRules {
        reserved_bytes: 4 * MIB,
        ..rules()
    };
    for (count, window_log, fits) in [(10, 27, true), (30, 27, false), (30, 21, true)] {
        let plain = built(zeros(count, 100_000));
        let mut encoder = zstd::stream::write::Encoder::new(Vec::new(), 1).unwrap();
        encoder.window_log(window_log).unwrap();
        encoder.write_all(&plain.payload()).unwrap();
        let batch = around(&encoder.finish().unwrap(), Compression::Zstd, plain.header.record_count);
        let expected = (!fits).then_some(BatchError::NeedsMemory { bytes: 4 * MIB });
        assert_eq!(checked(&batch, &rules).err(), expected);
        assert!(streamed(&batch).is_ok());
    }
}

#[test]
fn a_stored_payload_that_a_leader_would_refuse_is_read() {
    let plain = built(zeros(10, 100_000));
    let mut encoder = FrameEncoder::with_frame_info(FrameInfo::new().block_mode(BlockMode::Linked), Vec::new());
    encoder.write_all(&plain.payload()).unwrap();
    let batch = around(&encoder.finish().unwrap(), Compression::Lz4, plain.header.record_count);
    assert!(checked(&batch, &rules()).is_err() && streamed(&batch).is_ok());
}

#[test]
fn a_large_batch_is_rebuilt_as_a_small_one_is() {
    for codec in CODECS {
        let batch = built(zeros(30, 100_000).compression(codec));
        let decoders = Decoders::UNLIMITED;
        let kept = || batch.stream(&decoders).step_by(2);
        let (mut whole, builder) = (
            BatchBuilder::retaining(&batch.header).unwrap(),
            BatchBuilder::retaining(&batch.header),
        );
        kept().for_each(|record| whole.retain(&record.unwrap()));
        assert_eq!(builder.unwrap().finish_retaining(kept), whole.finish(), "{codec}");
    }
}
