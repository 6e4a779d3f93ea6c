//! Kafka's names for the files of a partition: the base offset with 20 digits, and a suffix.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use types::Offset;

pub(crate) const LOG: &str = "log";
pub(crate) const INDEX: &str = "index";
pub(crate) const TIME_INDEX: &str = "timeindex";
pub(crate) const TXN_INDEX: &str = "txnindex";
/// The suffix of the evidence that a closed segment's indexes are right. Kafka has no such file.
pub(crate) const CHECKSUMS: &str = "checksums";
/// The name of the same evidence for the active segment.
pub(crate) const ACTIVE_CHECKSUMS: &str = "active.checksums";
/// The suffixes of the files that are derived from a segment's `.log`.
pub(crate) const DERIVED: [&str; 4] = [INDEX, TIME_INDEX, TXN_INDEX, CHECKSUMS];
/// The suffixes of all files of a segment, with the `.log` first.
pub(crate) const SEGMENT_FILES: [&str; 5] = [LOG, INDEX, TIME_INDEX, TXN_INDEX, CHECKSUMS];
pub(crate) const SNAPSHOT: &str = "snapshot";
/// The suffix of the files with the states of idle producers. Kafka has no such file.
pub(crate) const PRODUCERS: &str = "producers";
/// The suffix that a deleted segment's files have until they are removed from disk. Startup doesn't load files with
/// this suffix, so it never loads a segment that was only partly removed.
pub(crate) const DELETED: &str = "deleted";
/// An extra suffix for the files of a segment that compaction is still writing, as in `.log.cleaned`.
pub(crate) const CLEANED: &str = "cleaned";
/// Suffix of the `.log` of a compacted segment that is being installed. Such a file replaces all segments in its range
/// of offsets, even if their files still exist.
pub(crate) const LOG_SWAP: &str = "log.swap";
/// The file that lists a log's damaged segments (DAMAGE-2).
pub(crate) const DAMAGED_SEGMENTS: &str = "klamm.damaged";
/// The suffix of damaged bytes that were taken out of a segment.
pub(crate) const DAMAGED_BYTES: &str = "damaged";
/// The file that exists once a batch was appended after an offset gap.
pub(crate) const GAPS: &str = "klamm.gaps";
pub(crate) const LEADER_EPOCH_CHECKPOINT: &str = "leader-epoch-checkpoint";
pub(crate) const PARTITION_METADATA: &str = "partition.metadata";
/// The file with the log's removal horizon (HORIZON-1).
pub(crate) const REMOVAL_HORIZON: &str = "klamm.horizon";
/// The file with the earliest delete horizon of the log's tombstones and markers (EXPIRY-1).
pub(crate) const TOMBSTONE_EXPIRY: &str = "klamm.expiry";
/// The file that names the erasure which the log has applied (ERASED-1).
pub(crate) const ERASED: &str = "klamm.erased";
/// The file with the offset below which the log has deleted its segments (MISSING-1).
pub(crate) const DELETED_BELOW: &str = "klamm.start";
/// The file with the offset below which records were lost, and not deleted (MISSING-2).
pub(crate) const LOST_BELOW: &str = "klamm.lost";
/// The file that marks a log as moved to another log directory, or about to be moved (MOVE-3).
pub(crate) const LEFT: &str = "klamm.left";

/// `<directory>/<20 digits>.<suffix>`.
pub(crate) fn segment_file(directory: &Path, base_offset: Offset, suffix: &str) -> PathBuf {
    let mut name = String::with_capacity(21 + suffix.len());
    let _ = write!(name, "{:020}.{suffix}", base_offset.0);
    // `Path::join` would allocate twice, and too much.
    let mut path = PathBuf::with_capacity(directory.as_os_str().len() + 1 + name.len());
    path.push(directory);
    path.push(name);
    path
}

/// The file with this suffix that belongs to a `.log` or a `.log.cleaned`.
pub(crate) fn beside_log(log: &Path, suffix: &str) -> PathBuf {
    if log.extension().is_some_and(|last| last == CLEANED) {
        log.with_extension("").with_extension(format!("{suffix}.{CLEANED}"))
    } else {
        log.with_extension(suffix)
    }
}

/// Parses the base offset from a segment file's name. Returns `None` if the name doesn't have this suffix.
pub(crate) fn parse_segment_file(name: &str, suffix: &str) -> Option<Offset> {
    let digits = name.strip_suffix(suffix)?.strip_suffix('.')?;
    if digits.len() != 20 || !digits.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    digits.parse().ok().map(Offset)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_index_is_named_after_its_log() {
        let file = |suffix| segment_file(Path::new("/d.log/t.cleaned-0"), Offset(42), suffix);
        assert_eq!(beside_log(&file(LOG), TIME_INDEX), file(TIME_INDEX));
        assert_eq!(beside_log(&file("log.cleaned"), INDEX), file("index.cleaned"));
    }

    #[test]
    fn names_are_kafkas() {
        let path = segment_file(Path::new("/d/t-0"), Offset(42), LOG);
        assert_eq!(path, Path::new("/d/t-0/00000000000000000042.log"));
        assert_eq!(parse_segment_file("00000000000000000042.log", LOG), Some(Offset(42)));
        assert_eq!(parse_segment_file("00000000000000000042.index", LOG), None);
        assert_eq!(parse_segment_file("42.log", LOG), None);
        assert_eq!(parse_segment_file("99999999999999999999.log", LOG), None);
    }
}
