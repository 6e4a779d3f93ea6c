//! Damages the files of a node, for the faults `corrupt` and `remove-files`.
//!
//! A fault damages one replica, and only of a partition that has another one. The next fault waits for the repair
//! (`repair`). So one good copy always exists.

use std::fs;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use admin::groups::TopicPartition;
use anyhow::{Context as _, Result};
use bytes::Bytes;
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom as _, SliceRandom as _};
use rand::{RngExt as _, SeedableRng as _};
use records::{Tail, batches};

use super::fault::{Damage, Harm};
use crate::replica_files::{ReplicaFiles, files_in};

/// The base offset, length, leader epoch and magic byte begin a batch. The CRC doesn't cover them.
const BYTES_OUTSIDE_CRC: usize = 17;

/// The damage that was done.
#[derive(Debug)]
pub(super) struct Damaged {
    pub(super) node: i32,
    pub(super) place: TopicPartition,
    /// The file and the bit, or the removed files.
    pub(super) words: String,
}

/// Damages a replica on `node`. It is `aim` in half of the cases, and otherwise any replica of `topics` with records.
/// Returns `None` if no replica has a fitting file.
pub(super) fn inflict(
    damage: Damage,
    files: &ReplicaFiles,
    node: i32,
    aim: &TopicPartition,
    topics: &[String],
) -> Result<Option<Damaged>> {
    let mut random = StdRng::seed_from_u64(damage.seed);
    let mut topics = topics.to_vec();
    topics.shuffle(&mut random);
    let mut places = Vec::from_iter(random.random_bool(0.5).then(|| aim.clone()));
    for topic in &topics {
        let mut of_topic = replicas_of(files.log_dirs(node), topic);
        of_topic.shuffle(&mut random);
        places.extend(of_topic);
    }
    // A young log has no index entries and no snapshot yet. Then the bit is flipped in a segment.
    let fallback = Harm::FLIPS.contains(&damage.harm).then_some(Harm::FlipInRecords);
    for harm in [damage.harm].into_iter().chain(fallback) {
        for place in places.iter().filter(|place| files.holders(place).len() > 1) {
            let Some(directory) = files.directory(node, place) else {
                continue;
            };
            if let Some(words) = harm_replica(harm, &directory, &mut random)? {
                let place = place.clone();
                return Ok(Some(Damaged { node, place, words }));
            }
        }
    }
    Ok(None)
}

fn replicas_of(log_dirs: &[PathBuf], topic: &str) -> Vec<TopicPartition> {
    let entries = log_dirs.iter().flat_map(|log_dir| files_in(log_dir, ""));
    let index_of = |entry: PathBuf| {
        let (name, index) = entry.file_name()?.to_str()?.rsplit_once('-')?;
        index.parse().ok().filter(|_| name == topic)
    };
    entries
        .filter_map(index_of)
        .map(|index| (topic.to_owned(), index))
        .collect()
}

fn harm_replica(harm: Harm, directory: &Path, random: &mut StdRng) -> Result<Option<String>> {
    let named = |ending| files_in(directory, ending);
    let checkpoints = || {
        let of_log_dir = files_in(directory.parent().unwrap_or(directory), "-checkpoint");
        [named("-checkpoint"), of_log_dir].concat()
    };
    let Some(segment) = pick(named(".log"), random) else {
        return Ok(None);
    };
    match harm {
        Harm::FlipInHeader | Harm::FlipInRecords => flip_in_batch(&segment, harm == Harm::FlipInHeader, random),
        Harm::FlipInIndex => flip_in_one_of(named("index"), random),
        Harm::FlipInSnapshot => flip_in_one_of(named(".snapshot"), random),
        Harm::FlipInCheckpoint => flip_in_one_of(checkpoints(), random),
        Harm::FlipInPartitionMetadata => flip_in_one_of(named("partition.metadata"), random),
        Harm::RemoveIndexes => {
            let ending = ["index", ".index", ".timeindex", ".txnindex"].choose(random);
            remove(&named(ending.copied().unwrap_or_default()))
        }
        Harm::RemoveSnapshots => remove(&named(".snapshot")),
        Harm::RemoveCheckpoints => remove(&checkpoints()),
        Harm::RemoveSegment => remove(&[segment]),
        Harm::RemoveDirectory => {
            fs::remove_dir_all(directory).with_context(|| format!("can't remove {}", directory.display()))?;
            Ok(Some(format!("removed {}", directory.display())))
        }
    }
}

/// One of the files that aren't empty.
fn pick(mut files: Vec<PathBuf>, random: &mut StdRng) -> Option<PathBuf> {
    files.retain(|file| fs::metadata(file).is_ok_and(|found| found.len() > 0));
    files.choose(random).cloned()
}

fn flip_in_batch(segment: &Path, outside_crc: bool, random: &mut StdRng) -> Result<Option<String>> {
    flip(segment, random, |bytes, random| {
        let (mut spans, mut start) = (Vec::new(), 0);
        for batch in batches(bytes, Tail::MayBeTruncated).map_while(Result::ok) {
            let (covered, end) = (start + BYTES_OUTSIDE_CRC, start + batch.bytes.len());
            spans.push(if outside_crc { start..covered } else { covered..end });
            start = end;
        }
        let span = spans.choose(random)?.clone();
        Some(random.random_range(span))
    })
}

fn flip_in_one_of(files: Vec<PathBuf>, random: &mut StdRng) -> Result<Option<String>> {
    let Some(file) = pick(files, random) else {
        return Ok(None);
    };
    // An index may end in preallocated zeros, which nothing reads.
    flip(&file, random, |bytes, random| {
        Some(random.random_range(0..=bytes.iter().rposition(|byte| *byte != 0)?))
    })
}

/// Flips a bit of the byte that `choose` selects. The file is changed in place, so that a running node sees the change.
fn flip(
    path: &Path,
    random: &mut StdRng,
    choose: impl FnOnce(&Bytes, &mut StdRng) -> Option<usize>,
) -> Result<Option<String>> {
    // A running node may just have deleted or replaced the file.
    let (Ok(file), Ok(bytes)) = (fs::File::options().write(true).open(path), fs::read(path)) else {
        return Ok(None);
    };
    let bytes = Bytes::from(bytes);
    let Some((at, byte)) = choose(&bytes, random).and_then(|at| Some((at, *bytes.get(at)?))) else {
        return Ok(None);
    };
    let bit = random.random_range(0..8);
    file.write_all_at(&[byte ^ (1_u8 << bit)], at as u64)
        .with_context(|| format!("can't write {}", path.display()))?;
    Ok(Some(format!("flipped bit {bit} of byte {at} in {}", path.display())))
}

fn remove(files: &[PathBuf]) -> Result<Option<String>> {
    for file in files {
        match fs::remove_file(file) {
            Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
                return Err(error).with_context(|| format!("can't remove {}", file.display()));
            }
            Ok(()) | Err(_) => {}
        }
    }
    Ok(files.split_first().map(|(first, others)| match others.len() {
        0 => format!("removed {}", first.display()),
        more => format!("removed {} and {more} more files of its kind", first.display()),
    }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::replica_files::tests::two_replicas;

    fn contents(files: &ReplicaFiles, node: i32) -> Vec<Vec<u8>> {
        let log_dir = &files.log_dirs(node)[0];
        let all = [files_in(log_dir, ""), files_in(&log_dir.join("t-0"), "")].concat();
        all.iter().filter_map(|file| fs::read(file).ok()).collect()
    }

    #[test]
    fn each_harm_changes_one_node_and_spares_the_last_copy() {
        let (place, topics) = (("t".to_owned(), 0), ["t".to_owned()]);
        for harm in Harm::FLIPS.iter().chain(Harm::REMOVALS).copied() {
            let (_folder, files) = two_replicas();
            let good = contents(&files, 1);
            let damage = |seed, node| inflict(Damage { harm, seed }, &files, node, &place, &topics).unwrap();
            // The replica has only one kind of index, and the seed may choose another.
            assert!((0..20).any(|seed| damage(seed, 2).is_some()), "{harm:?}");
            assert_ne!(contents(&files, 2), good, "{harm:?}");
            fs::remove_dir_all(&files.log_dirs(2)[0]).unwrap();
            assert!((0..20).all(|seed| damage(seed, 1).is_none()), "{harm:?}");
            assert_eq!(contents(&files, 1), good, "{harm:?}");
        }
    }
}
