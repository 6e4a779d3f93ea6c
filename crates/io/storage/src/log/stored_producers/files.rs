//! The list of a log's `.producers` files.

use types::{Offset, ProducerId};

use super::file::{FileName, StoredFile};
use crate::log_error::{LogError, StorageContext, ignore_passing};
use crate::log_files::LogFiles;

/// The `.producers` files of one log.
#[derive(Debug, Clone, Default)]
pub(crate) struct StoredFiles {
    pub(super) all: Vec<StoredFile>,
    last_number: u64,
    /// Whether the cluster's format level is known to allow these files. A start learns that only from an existing one.
    pub(crate) are_allowed: bool,
}

impl StoredFiles {
    pub(crate) fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    pub(crate) fn may_have(&self, id: ProducerId) -> bool {
        self.all.iter().any(|file| file.header.may_have(id))
    }

    /// Whether the batch that ends with this offset may be its producer's last one in a file.
    pub(crate) fn may_end_with(&self, id: ProducerId, last_offset: Offset) -> bool {
        let may_have = |file: &StoredFile| (file.header.start..file.name.end).contains(&last_offset);
        self.all.iter().any(|file| file.header.may_have(id) && may_have(file))
    }

    pub(crate) fn has_batches_from(&self, offset: Offset) -> bool {
        self.all.iter().any(|file| file.name.end > offset)
    }

    pub(super) fn next_number(&mut self) -> u64 {
        self.last_number += 1;
        self.last_number
    }

    /// Reads the headers of the files among `names`. Returns false if one is damaged.
    pub(crate) fn list(&mut self, files: &LogFiles, names: &[String]) -> Result<bool, LogError> {
        let mut are_intact = true;
        self.all.clear();
        for name in names.iter().filter_map(|name| FileName::parse(name)) {
            self.are_allowed = true;
            self.last_number = self.last_number.max(name.number);
            match StoredFile::read(files, name) {
                Err(error) if error.is_damage() => {
                    tracing::warn!(%error, "replaying the producer states, because a file of them is damaged");
                    are_intact = false;
                }
                read => self.all.push(read?),
            }
        }
        Ok(are_intact)
    }

    /// Durably drops the batches from `end` on (STORED-3).
    pub(crate) fn truncate(&mut self, files: &LogFiles, end: Offset) -> Result<(), LogError> {
        if !self.has_batches_from(end) {
            return Ok(());
        }
        for file in self.all.iter_mut().filter(|file| file.name.end > end) {
            let (old, name) = (file.name.path(files), FileName { end, ..file.name });
            files.fs().rename(&old, &name.path(files)).during("rename", &old)?;
            file.name = name;
        }
        ignore_passing(files.sync_names())
    }

    /// Durably removes all files, also damaged ones. The caller has removed the snapshots (STORED-1).
    pub(crate) fn clear(&mut self, files: &LogFiles) -> Result<(), LogError> {
        self.all.clear();
        let names = Vec::from_iter(files.names()?.iter().filter_map(|name| FileName::parse(name)));
        if names.is_empty() {
            return Ok(());
        }
        ignore_passing(files.sync_names())?;
        names.iter().try_for_each(|name| files.remove(&name.path(files)))?;
        ignore_passing(files.sync_names())
    }
}
