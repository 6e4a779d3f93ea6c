//! Reads the replicas of a test cluster from the nodes' files, and compares them (VIS-1).
//!
//! Replicas may begin new segments at different offsets, so the batches of all segments are compared as one sequence.
//! The test cluster must not compact, because each replica does that at its own time.

use std::collections::BTreeMap;
use std::fs;
use std::ops::Range;
use std::path::{Path, PathBuf};

use admin::groups::TopicPartition;
use anyhow::{Context as _, Result, bail, ensure};
use bytes::Bytes;
use records::{Batch, Tail, batches};

/// The log directories of each node.
#[derive(Debug, Clone, Default)]
pub(crate) struct ReplicaFiles(pub(crate) BTreeMap<i32, Vec<PathBuf>>);

impl ReplicaFiles {
    /// The log directories of a node.
    pub(crate) fn log_dirs(&self, node: i32) -> &[PathBuf] {
        self.0.get(&node).map(Vec::as_slice).unwrap_or_default()
    }

    /// The directory of the node's replica. A power cut may leave one without a topic id in another log directory.
    pub(crate) fn directory(&self, node: i32, (topic, index): &TopicPartition) -> Option<PathBuf> {
        let all = self
            .log_dirs(node)
            .iter()
            .map(|dir| dir.join(format!("{topic}-{index}")));
        let has_topic_id = |it: &PathBuf| fs::metadata(it.join("partition.metadata")).is_ok_and(|file| file.len() > 0);
        all.filter(|it| it.is_dir()).min_by_key(|it| !has_topic_id(it))
    }

    /// The nodes that have a replica of the partition.
    pub(crate) fn holders(&self, place: &TopicPartition) -> Vec<i32> {
        let nodes = self.0.keys().copied();
        nodes.filter(|node| self.directory(*node, place).is_some()).collect()
    }

    /// The batches of the node's replica that hold `offsets`. Fails if an offset is missing or a header is invalid.
    pub(crate) fn batches(&self, node: i32, place: &TopicPartition, offsets: &Range<i64>) -> Result<Vec<Batch>> {
        let directory = self.directory(node, place).context("its directory is missing");
        directory
            .and_then(|directory| read_batches(&directory, offsets))
            .with_context(|| format!("the replica of {}-{} on node {node}", place.0, place.1))
    }

    /// Checks that the replicas on `nodes` hold `offsets` in the same batches, byte for byte.
    pub(crate) fn compare(&self, nodes: &[i32], place: &TopicPartition, offsets: &Range<i64>) -> Result<()> {
        let (first, others) = nodes.split_first().context("the partition has no replica")?;
        let expected = self.batches(*first, place, offsets)?;
        for node in others {
            let found = self.batches(*node, place, offsets)?;
            if let Some(offset) = first_difference(&expected, &found) {
                let (topic, index) = place;
                bail!(
                    "the replicas of {topic}-{index} on nodes {first} and {node} differ in the batch at offset {offset}"
                );
            }
        }
        Ok(())
    }
}

/// The base offset of the first batch whose bytes differ. Both lists must hold the same offsets.
pub(crate) fn first_difference(expected: &[Batch], found: &[Batch]) -> Option<i64> {
    let (batch, _) = expected
        .iter()
        .zip(found)
        .find(|(one, other)| one.bytes != other.bytes)?;
    Some(batch.header.base_offset.0)
}

/// The entries of a directory whose names end in `ending`, sorted by name. For segments, that is the order of offsets.
pub(crate) fn files_in(directory: &Path, ending: &str) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let named = entries.filter(|entry| entry.file_name().to_string_lossy().ends_with(ending));
    let mut files: Vec<PathBuf> = named.map(|entry| entry.path()).collect();
    files.sort();
    files
}

fn read_batches(directory: &Path, offsets: &Range<i64>) -> Result<Vec<Batch>> {
    let (mut found, mut next) = (Vec::new(), offsets.start);
    for segment in files_in(directory, ".log") {
        let bytes = Bytes::from(fs::read(&segment).with_context(|| segment.display().to_string())?);
        for batch in batches(&bytes, Tail::MayBeTruncated) {
            if next >= offsets.end {
                return Ok(found);
            }
            let batch = batch.with_context(|| segment.display().to_string())?;
            let (base, end) = (batch.header.base_offset.0, batch.header.next_offset().0);
            // The log start offset may be inside a segment, and inside a batch.
            if found.is_empty() && end <= next {
                continue;
            }
            let fits = base == next || (found.is_empty() && base < next);
            ensure!(fits, "{} has offset {base} where {next} belongs", segment.display());
            next = end;
            found.push(batch);
        }
    }
    ensure!(
        next >= offsets.end,
        "it ends at offset {next} instead of {}",
        offsets.end
    );
    Ok(found)
}

#[cfg(test)]
pub(crate) mod tests {
    use records::{BatchBuilder, NewRecord};
    use tempfile::TempDir;
    use types::{Offset, TimestampMs};

    use super::*;

    /// Two nodes with a replica of `t-0`: offsets 0 to 7 in batches of two, in two segments, and derived files.
    pub(crate) fn two_replicas() -> (TempDir, ReplicaFiles) {
        let folder = tempfile::tempdir().unwrap();
        let batch = |offset| {
            let record = NewRecord::new(TimestampMs(1), "k", "v");
            let builder = BatchBuilder::new().base_offset(Offset(offset));
            builder.with(record.clone()).with(record).finish().unwrap()
        };
        let nodes = [1, 2].map(|node| {
            let log_dir = folder.path().join(node.to_string());
            let replica = log_dir.join("t-0");
            fs::create_dir_all(&replica).unwrap();
            for base in [0, 4] {
                let bytes = [batch(base), batch(base + 2)].concat();
                fs::write(replica.join(format!("{base:020}.log")), bytes).unwrap();
            }
            for name in [
                "0.index",
                "4.snapshot",
                "partition.metadata",
                "../recovery-point-offset-checkpoint",
            ] {
                fs::write(replica.join(name), "text").unwrap();
            }
            (node, vec![log_dir])
        });
        (folder, ReplicaFiles(nodes.into()))
    }

    #[test]
    fn a_directory_without_a_topic_id_does_not_hide_the_replica() {
        let (folder, mut files) = two_replicas();
        let other = folder.path().join("other");
        fs::create_dir_all(other.join("t-0")).unwrap();
        fs::write(other.join("t-0/partition.metadata"), "").unwrap();
        files.0.get_mut(&2).unwrap().insert(0, other);
        files.compare(&[1, 2], &("t".to_owned(), 0), &(0..8)).unwrap();
    }

    #[test]
    fn every_flipped_bit_and_every_missing_segment_makes_replicas_differ() {
        let (_folder, files) = two_replicas();
        let place = ("t".to_owned(), 0);
        let compare = |offsets| files.compare(&[1, 2], &place, &offsets);
        compare(0..8).unwrap();
        compare(3..8).unwrap();
        compare(0..9).unwrap_err();
        for segment in files_in(&files.directory(2, &place).unwrap(), ".log") {
            let good = fs::read(&segment).unwrap();
            for bit in 0..good.len() * 8 {
                let mut bytes = good.clone();
                bytes[bit / 8] ^= 1 << (bit % 8);
                fs::write(&segment, bytes).unwrap();
                compare(0..8).unwrap_err();
            }
            fs::remove_file(&segment).unwrap();
            compare(0..8).unwrap_err();
            fs::write(&segment, good).unwrap();
        }
    }
}
