//! Keeps a log from using a directory that its name leads to, but that belongs to something else.
//!
//! CASE-1: on a disk that ignores case, `a-0` and `A-0` are one directory. The first log holds the name until it is
//! deleted or set aside. The holder is known by its topic id, because some of these disks list all names in lower case.

use std::collections::HashMap;
use std::path::Path;

use parking_lot::Mutex;
use types::{TopicId, TopicPartition};

use crate::directory::directory_error::DirectoryContext;
use crate::directory::{DirectoryError, LogDirectory};
use crate::file_system::{FileSystem, OpenMode};

const METADATA_LOG: &str = "__cluster_metadata-0";
const ALIAS_PROBE: &str = "klamm.alias";

/// The topic that holds each name, by the name in lower case. `None` on a disk that respects case.
#[derive(Debug)]
pub(super) struct NameHolders(Option<Mutex<HashMap<String, TopicId>>>);

impl NameHolders {
    /// Finds out whether `directory` ignores case. `existing` is the lower-case name of a file in it.
    pub(super) fn probe(files: &dyn FileSystem, directory: &Path, existing: &str) -> Result<Self, DirectoryError> {
        let path = directory.join(existing.to_ascii_uppercase());
        Ok(Self(files.exists(&path).during("stat", &path)?.then(Mutex::default)))
    }
}

impl LogDirectory {
    /// Whether names that differ only in case lead to the same file.
    #[must_use]
    pub fn ignores_case(&self) -> bool {
        self.holders.0.is_some()
    }

    /// Notes that the partition's directory has the log of this topic (CASE-1).
    pub fn hold_name(&self, partition: &TopicPartition, topic_id: TopicId) {
        if let Some(holders) = &self.holders.0 {
            holders.lock().insert(folded(partition), topic_id);
        }
    }

    /// Notes that the broker no longer uses the log in the partition's directory.
    pub fn release_name(&self, partition: &TopicPartition) {
        if let Some(holders) = &self.holders.0 {
            holders.lock().remove(&folded(partition));
        }
    }

    /// Whether the partition's name leads to the log of another topic, or to the metadata log (CASE-1).
    #[must_use]
    pub fn is_held_by_other(&self, partition: &TopicPartition, topic_id: TopicId) -> bool {
        self.holders.0.as_ref().is_some_and(|holders| {
            let name = folded(partition);
            name == METADATA_LOG || holders.lock().get(&name).is_some_and(|holder| *holder != topic_id)
        })
    }

    /// Whether a directory with a partition's name has what no log has. It may be another log directory, or a bucket.
    ///
    /// # Errors
    /// `Storage` if the directory can't be listed.
    pub fn is_foreign(&self, place: &Path) -> Result<bool, DirectoryError> {
        let files = self.file_system();
        for name in files.read_dir(place).during("list", place)? {
            if name == "meta.properties" || files.is_dir(&place.join(name)).during("stat", place)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Whether `other` is this directory under another path. The lock file doesn't show that through every kind of mount.
    ///
    /// # Errors
    /// `Storage` if an empty file can't be created or removed.
    pub fn is_same_as(&self, other: &Self) -> Result<bool, DirectoryError> {
        let (files, probe) = (&self.unguarded, self.path().join(ALIAS_PROBE));
        files.open(&probe, OpenMode::CREATE).during("create", &probe)?;
        let is_seen = other.unguarded.exists(&other.path().join(ALIAS_PROBE));
        files.remove_file(&probe).during("remove", &probe)?;
        is_seen.during("stat", other.path())
    }
}

fn folded(partition: &TopicPartition) -> String {
    partition.to_string().to_ascii_lowercase()
}
