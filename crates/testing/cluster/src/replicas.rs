//! VIS-1: the replicas of a partition contain the same batches below the high watermark, byte for byte.
//!
//! The check reads the segment files in Kafka's format. Replicas may start new segments at different offsets, so the
//! batches of all segments are compared as one sequence.
//!
//! The drawing shows the start of a batch: each field with its size in bytes, and its position below it.
//!
//! ```text
//! base offset 8 | length 4 | leader epoch 4 | magic 1 | crc 4 | attributes 2 | last offset delta 4 | …
//! 0               8          12               16        17      21             23
//! ```

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, bail, ensure};

use crate::deadline::{Deadline, wait_until};
use crate::members::Cluster;
use crate::reader::high_watermarks;

/// The size of a batch's base offset and length fields, which the length doesn't include.
const LOG_OVERHEAD: usize = 12;
/// The size of a batch header up to and including the last offset delta, the last field that this check reads.
const HEADER_BYTES: usize = 27;

/// A batch in a segment file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Batch {
    /// The offset of its first record.
    pub base_offset: i64,
    /// The offset of its last record.
    pub last_offset: i64,
    /// The complete batch.
    pub bytes: Vec<u8>,
}

/// Waits until all replicas of all partitions of `topic` contain the same batches up to the high watermark. All nodes
/// with a replica must run, and no producer may write.
///
/// # Errors
/// The replicas differ, or one still lacks batches after `seconds`.
pub fn wait_identical(cluster: &Cluster, topic: &str, seconds: u64) -> anyhow::Result<()> {
    for (partition, end) in high_watermarks(cluster, topic, Deadline::seconds(seconds))? {
        let state = cluster
            .partitions(topic)?
            .into_iter()
            .find(|state| state.partition == partition);
        let replicas = state.context("the partition doesn't exist")?.replicas;
        let folders = replica_folders(cluster, &replicas, &format!("{topic}-{partition}"));
        let difference = wait_until(
            &format!("identical replicas of {topic}-{partition} below {end}"),
            seconds,
            || {
                let logs = folders
                    .iter()
                    .map(|folder| batches_below(folder, end))
                    .collect::<anyhow::Result<Vec<_>>>()?;
                for (log, folder) in logs.iter().zip(&folders) {
                    if let Some(difference) = first_difference(&logs[0], log) {
                        return Ok(Some(Err(format!(
                            "{} and {}: {difference}",
                            folders[0].display(),
                            folder.display()
                        ))));
                    }
                    let held = log.last().map_or(0, |batch| batch.last_offset + 1);
                    ensure!(
                        held == end,
                        "the log in {} ends at offset {held} instead of {end}",
                        folder.display()
                    );
                }
                Ok(Some(Ok(())))
            },
        )?;
        difference.map_err(|difference| anyhow::anyhow!("VIS-1: {difference}"))?;
    }
    Ok(())
}

/// The complete batches in a partition's folder whose last offset is below `end`, in order.
///
/// # Errors
/// A file can't be read, or doesn't contain batches with increasing offsets.
pub fn batches_below(folder: &Path, end: i64) -> anyhow::Result<Vec<Batch>> {
    let mut segments: Vec<PathBuf> = fs::read_dir(folder)
        .with_context(|| folder.display().to_string())?
        .map(|entry| Ok(entry?.path()))
        .collect::<anyhow::Result<_>>()?;
    segments.retain(|path| path.extension().is_some_and(|extension| extension == "log"));
    // File names have the base offset with twenty digits, so their alphabetical order is the order of the offsets.
    segments.sort();
    let mut batches: Vec<Batch> = Vec::new();
    for segment in segments {
        let bytes = fs::read(&segment)?;
        parse(&bytes, &mut batches).with_context(|| segment.display().to_string())?;
    }
    batches.retain(|batch| batch.last_offset < end);
    Ok(batches)
}

fn replica_folders(cluster: &Cluster, replicas: &[i32], partition: &str) -> Vec<PathBuf> {
    let nodes = cluster.nodes().iter().filter(|node| replicas.contains(&node.id()));
    nodes.map(|node| node.replica_directory(partition)).collect()
}

/// Parses the batches of a segment. Parsing stops at an incomplete batch or at preallocated zeros.
fn parse(bytes: &[u8], batches: &mut Vec<Batch>) -> anyhow::Result<()> {
    let mut at = 0;
    while let Some(header) = bytes.get(at..at + HEADER_BYTES) {
        let base_offset = i64::from_be_bytes(header[..8].try_into()?);
        let length = i32::from_be_bytes(header[8..12].try_into()?);
        let delta = i32::from_be_bytes(header[23..27].try_into()?);
        if length == 0 {
            break;
        }
        ensure!(
            length > 0 && header[16] == 2,
            "there is no batch with magic 2 at position {at}"
        );
        let Some(batch) = bytes.get(at..at + LOG_OVERHEAD + usize::try_from(length)?) else {
            break;
        };
        let last_offset = base_offset + i64::from(delta);
        let before = batches.last().map_or(-1, |batch| batch.last_offset);
        if base_offset <= before {
            bail!("a batch begins at offset {base_offset}, but the batch before it ends at offset {before}");
        }
        batches.push(Batch {
            base_offset,
            last_offset,
            bytes: batch.to_vec(),
        });
        at += batch.len();
    }
    Ok(())
}

/// Describes the first difference between two replicas' batches. Missing batches at the end aren't a difference,
/// because they only mean that a replica lags.
fn first_difference(one: &[Batch], other: &[Batch]) -> Option<String> {
    let (a, b) = one.iter().zip(other).find(|(a, b)| a != b)?;
    let byte = a.bytes.iter().zip(&b.bytes).position(|(x, y)| x != y);
    Some(format!(
        "batches {}..={} and {}..={} differ, first at byte {byte:?}",
        a.base_offset, a.last_offset, b.base_offset, b.last_offset
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn batch(base_offset: i64, delta: i32, payload: &[u8]) -> Vec<u8> {
        let mut bytes = base_offset.to_be_bytes().to_vec();
        let length = i32::try_from(HEADER_BYTES - LOG_OVERHEAD + payload.len()).unwrap();
        bytes.extend(length.to_be_bytes());
        bytes.extend([0, 0, 0, 0, 2, 0, 0, 0, 0, 0, 0]);
        bytes.extend(delta.to_be_bytes());
        bytes.extend(payload);
        bytes
    }

    #[test]
    fn batches_of_all_segments_are_read_up_to_the_high_watermark() {
        let folder = tempfile::tempdir().unwrap();
        let mut first = batch(0, 1, b"a");
        first.extend(batch(2, 0, b"b"));
        fs::write(folder.path().join("00000000000000000000.log"), first).unwrap();
        let mut second = batch(3, 4, b"c");
        second.extend(&batch(8, 0, b"cut")[..20]);
        fs::write(folder.path().join("00000000000000000003.log"), second).unwrap();
        fs::write(folder.path().join("00000000000000000003.index"), b"x").unwrap();
        let all = batches_below(folder.path(), 100).unwrap();
        assert_eq!(all.iter().map(|batch| batch.last_offset).collect::<Vec<_>>(), [1, 2, 7]);
        assert_eq!(batches_below(folder.path(), 7).unwrap().len(), 2);
    }

    #[test]
    fn decreasing_offsets_are_refused() {
        let mut bytes = batch(5, 0, b"");
        bytes.extend(batch(5, 0, b""));
        assert!(parse(&bytes, &mut Vec::new()).is_err());
    }

    #[test]
    fn one_different_byte_is_found() {
        let (mut one, mut other) = (Vec::new(), Vec::new());
        parse(&batch(0, 0, b"abc"), &mut one).unwrap();
        parse(&batch(0, 0, b"abd"), &mut other).unwrap();
        assert!(first_difference(&one, &other).unwrap().contains("Some(29)"));
        assert_eq!(first_difference(&one, &[]), None);
    }
}
