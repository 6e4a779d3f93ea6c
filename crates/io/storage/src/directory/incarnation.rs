//! The file `klamm.incarnation`: the page cache through which the last process wrote to a log directory, and its broker
//! epoch. A page cache lasts for one boot of the machine, and for one mount of the volume.
//!
//! If the clean-shutdown marker is missing at startup, the broker uses this file to find out whether writes may have
//! been lost. It assumes a loss in three cases:
//! - The page cache is another one, or the system can't tell. An unchanged boot id proves nothing, because a network
//!   volume can drop out and be mounted again.
//!   The file keeps the old id until the controller has committed the broker's new registration. So the loss is
//!   still detected if the broker crashes again before that.
//! - The file is missing or damaged. The broker removes it when a write or sync fails, because the page cache may then
//!   hold bytes that aren't on disk. The broker also removes the file when it finds that a log has lost records.
//! - The file's actual creation time differs from the creation time stored in it. The directory is a copy, and may lack
//!   later writes. A copy isn't recognised if an earlier release wrote the file, or if the file system records no
//!   creation time. A directory on another volume is a copy too (`home_volume`).
//!
//! The last line is a CRC of the others. Earlier releases ignore it, and write the file without it.

use std::path::Path;

use types::{BootId, BrokerEpoch};

use crate::atomic_file::{ignore_not_found, read_text, read_text_leniently, temporary, write_file_atomically};
use crate::checked_copy::with_crc;
use crate::directory::directory_error::DirectoryContext;
use crate::directory::{DirectoryError, LogDirectory};
use crate::file_system::{FileSystem, OpenMode};
use crate::home_volume::HomeVolume;

const FILE_NAME: &str = "klamm.incarnation";
/// The key under which `klamm.incarnation` stores its own creation time, in nanoseconds.
const CREATED: &str = "file.created";

/// The last broker process that wrote to a directory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Incarnation {
    /// The boot id of the operating system, followed by the id of the mount if that is known.
    pub boot_id: BootId,
    /// The epoch of the broker's registration.
    pub broker_epoch: BrokerEpoch,
}

/// The release whose broker has registered last with a directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum LastRelease {
    /// A release that keeps checked copies of the checkpoints.
    This,
    Earlier,
    Unknown,
}

fn value<'a>(text: &'a str, key: &str) -> Option<&'a str> {
    text.lines()
        .find_map(|line| line.strip_prefix(key)?.strip_prefix('='))
        .map(str::trim)
}

impl Incarnation {
    fn encode(&self, created_ns: Option<u64>) -> String {
        let created = created_ns.map_or_else(String::new, |created| format!("{CREATED}={created}\n"));
        format!(
            "version=0\nboot.id={}\nbroker.epoch={}\n{created}",
            self.boot_id.0, self.broker_epoch
        )
    }

    fn decode(text: &str) -> Option<(Self, LastRelease)> {
        let boot_id = value(text, "boot.id").filter(|id| !id.is_empty())?;
        let found = Self {
            boot_id: BootId(boot_id.to_owned()),
            broker_epoch: BrokerEpoch(value(text, "broker.epoch")?.parse().ok()?),
        };
        let expected = found.encode(value(text, CREATED).and_then(|created| created.parse().ok()));
        if text == expected {
            return Some((found, LastRelease::Earlier));
        }
        (text == with_crc(&expected)).then_some((found, LastRelease::This))
    }

    /// Removes `klamm.incarnation`, so that the next startup assumes an unclean shutdown. The caller syncs the
    /// directory.
    pub(crate) fn remove(file_system: &dyn FileSystem, directory: &Path) -> std::io::Result<()> {
        ignore_not_found(file_system.remove_file(&directory.join(FILE_NAME)))
    }

    /// Reads `klamm.incarnation` without opening the log directory. `None` when the file is missing or invalid.
    ///
    /// # Errors
    /// `Storage` if the file can't be read.
    pub fn read(file_system: &dyn FileSystem, directory: &Path) -> Result<Option<Self>, DirectoryError> {
        let path = directory.join(FILE_NAME);
        let text = read_text_leniently(file_system, &path).during("read", &path)?;
        Ok(text.as_deref().and_then(Self::decode).map(|(found, _)| found))
    }
}

impl LogDirectory {
    /// Reads which broker process last wrote to this directory. Returns `None` if `klamm.incarnation` is missing or
    /// invalid, which counts as an unclean shutdown.
    ///
    /// # Errors
    /// `Storage` if the file can't be read.
    pub fn read_incarnation(&self) -> Result<Option<Incarnation>, DirectoryError> {
        let (found, path) = (
            Incarnation::read(self.file_system(), self.path())?,
            self.path().join(FILE_NAME),
        );
        if found.is_none() && self.file_system().exists(&path).during("stat", &path)? {
            let effect = "the broker assumes an unclean shutdown";
            tracing::warn!(path = %path.display(), effect, "the record of the last registration is damaged");
        }
        Ok(found)
    }

    /// What this process stores as [`Incarnation::boot_id`].
    #[must_use]
    pub fn page_cache_id(&self, boot: &BootId) -> BootId {
        match self.unguarded.mount_id(self.path()) {
            Some(mount) if !bugs::is_planted(bugs::Bug::EqualBootId) => BootId(format!("{}/{mount}", boot.0)),
            _ => boot.clone(),
        }
    }

    /// Whether the writes of the process `last` are proven to be still in the page cache, or on the disk.
    #[must_use]
    pub fn has_page_cache_of(&self, last: &Incarnation, boot: &BootId) -> bool {
        self.unguarded.mount_id(self.path()).is_some() && last.boot_id == self.page_cache_id(boot)
    }

    pub(super) fn last_release(&self) -> Result<LastRelease, DirectoryError> {
        let path = self.path().join(FILE_NAME);
        let text = read_text_leniently(self.file_system(), &path).during("read", &path)?;
        let found = text.as_deref().and_then(Incarnation::decode);
        Ok(found.map_or(LastRelease::Unknown, |(_, release)| release))
    }

    /// Whether this directory is a copy of another one, such as a restored backup.
    ///
    /// # Errors
    /// `Storage` if `stat` fails on `klamm.incarnation`.
    pub fn is_copy(&self) -> Result<bool, DirectoryError> {
        let path = self.path().join(FILE_NAME);
        let Ok(Some(text)) = read_text(self.file_system(), &path) else {
            return Ok(false);
        };
        if Incarnation::decode(&text).is_none() {
            return Ok(false);
        }
        let found = self.file_system().file_stat(&path).during("stat", &path)?.created_ns;
        let written = value(&text, CREATED).and_then(|created| created.parse().ok());
        let volume = HomeVolume::of(self.file_system(), self.path());
        let is_snapshot = volume.has_changed().during("read", self.path())?;
        Ok(is_snapshot || (found.is_some() && written.is_some() && found != written))
    }

    /// Durably removes `klamm.incarnation`, so that the next startup assumes an unclean shutdown.
    ///
    /// # Errors
    /// `Storage` if the file can't be removed, or the directory can't be synced.
    pub fn remove_incarnation(&self) -> Result<(), DirectoryError> {
        let removed = Incarnation::remove(self.file_system(), self.path());
        removed.during("remove", &self.path().join(FILE_NAME))?;
        self.sync_names()
    }

    /// Durably writes `klamm.incarnation`, which names the broker process that writes to this directory.
    ///
    /// # Errors
    /// `Storage` if the file can't be created, written or synced.
    pub fn write_incarnation(&self, incarnation: &Incarnation) -> Result<(), DirectoryError> {
        let (files, path) = (self.file_system(), self.path().join(FILE_NAME));
        // Create the temporary file first, because its own creation time is part of its content. The later write and
        // rename don't change that time.
        let temporary = temporary(&path);
        drop(files.open(&temporary, OpenMode::CREATE).during("create", &temporary)?);
        let created = files.file_stat(&temporary).during("stat", &temporary)?.created_ns;
        write_file_atomically(files, &path, with_crc(&incarnation.encode(created)).as_bytes())
            .during("write", &path)?;
        // Only now, so that the old incarnation of a snapshot is never trusted.
        HomeVolume::of(files, self.path()).claim().during("write", self.path())
    }
}
