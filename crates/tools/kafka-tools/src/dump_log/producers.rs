//! Prints the state of producers: `.snapshot` and `.txnindex` files.

use std::fs;
use std::io::Write;
use std::path::Path;

use anyhow::{Result, ensure};
use bytes::Buf as _;
use partition::producer_state::decode_snapshot;
use terminal::output::note;

use super::segment::optional_long;

const ABORTED_TRANSACTION_BYTES: usize = 34;

pub(super) fn dump_aborted(path: &Path, out: &mut impl Write) -> Result<()> {
    for entry in fs::read(path)?.as_chunks::<ABORTED_TRANSACTION_BYTES>().0 {
        let mut entry = entry.as_slice();
        let version = entry.get_i16();
        ensure!(version == 0, "Unexpected aborted transaction version {version}");
        let [producer, first, last, stable] = std::array::from_fn(|_| entry.get_i64());
        writeln!(
            out,
            "version: {version} producerId: {producer} firstOffset: {first} lastOffset: {last} lastStableOffset: {stable}"
        )?;
    }
    Ok(())
}

/// Prints a line for each entry of a producer snapshot. The snapshot has one entry for each recent batch that the
/// broker keeps to detect duplicates.
pub(super) fn dump_snapshot(path: &Path, out: &mut impl Write) -> Result<()> {
    let producers = decode_snapshot(&fs::read(path)?).unwrap_or_else(|error| {
        note(&format!("Snapshot is corrupt: {error}"));
        Vec::new()
    });
    for producer in producers {
        let start = format!(
            "producerId: {} producerEpoch: {} coordinatorEpoch: {} currentTxnFirstOffset: {} lastTimestamp:",
            producer.producer_id.0,
            producer.producer_epoch.0,
            producer.coordinator_epoch,
            optional_long(producer.current_txn_first_offset.map(|offset| offset.0)),
        );
        if producer.last_batch().is_none() {
            writeln!(out, "{start} {}", producer.last_timestamp.0)?;
        }
        for batch in producer.batches() {
            let time = batch.timestamp.0;
            writeln!(
                out,
                "{start} {time} firstSequence: {} lastSequence: {} lastOffset: {} offsetDelta: {} timestamp: {time}",
                batch.first_sequence(),
                batch.last_sequence,
                batch.last_offset.0,
                batch.offset_delta,
            )?;
        }
    }
    Ok(())
}
