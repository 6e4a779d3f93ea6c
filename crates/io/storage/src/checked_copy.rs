//! Checked copies of Kafka's small text files.
//!
//! Kafka's checkpoints have no checksum, and a changed digit leaves them well-formed. So Klamm keeps the same text in
//! `<name>.copy`, followed by a line with its CRC. Kafka and earlier releases ignore the copy and don't update it. A
//! reader that finds a difference must therefore decide whether the file is damaged or the copy is outdated.

use std::io;
use std::path::{Path, PathBuf};

use crate::atomic_file::{read_text_leniently, write_beside, write_in_place};
use crate::file_system::FileSystem;

const CRC_KEY: &str = "#crc32c=";

/// What was found in place of a file's copy.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum StoredCopy {
    Missing,
    Damaged,
    /// The text that Klamm last wrote to the file.
    Valid(String),
}

impl StoredCopy {
    /// Reads the copy of the file at `path`.
    pub(crate) fn read(file_system: &dyn FileSystem, path: &Path) -> io::Result<Self> {
        let stored = read_text_leniently(file_system, &copy_path(path))?;
        Ok(stored.as_deref().map_or(Self::Missing, Self::parse))
    }

    /// Parses the content of a copy.
    pub(crate) fn parse(stored: &str) -> Self {
        match stored.rsplit_once(CRC_KEY) {
            Some((text, _)) if with_crc(text) == stored => Self::Valid(text.to_owned()),
            _ => Self::Damaged,
        }
    }

    pub(crate) fn text(&self) -> Option<&str> {
        match self {
            Self::Valid(text) => Some(text),
            Self::Missing | Self::Damaged => None,
        }
    }
}

/// The path of the copy of the file at `path`.
pub(crate) fn copy_path(path: &Path) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(".copy");
    PathBuf::from(name)
}

/// Durably replaces a file and its copy. The copy is renamed first, so it is never older than the file after a crash.
pub(crate) fn write_with_copy(file_system: &dyn FileSystem, path: &Path, text: &str) -> io::Result<()> {
    let copy = copy_path(path);
    let new_file = write_beside(file_system, path, text.as_bytes())?;
    let new_copy = write_beside(file_system, &copy, with_crc(text).as_bytes())?;
    file_system.rename(&new_copy, &copy)?;
    file_system.rename(&new_file, path)?;
    path.parent().map_or(Ok(()), |parent| file_system.sync_dir(parent))
}

/// Writes the copy of a file that already holds `text`. It needs no sync, because its CRC reveals an incomplete copy.
pub(crate) fn write_copy(file_system: &dyn FileSystem, path: &Path, text: &str) -> io::Result<()> {
    write_in_place(file_system, &copy_path(path), with_crc(text).as_bytes()).map(drop)
}

/// `text`, followed by a comment line with its CRC.
pub(crate) fn with_crc(text: &str) -> String {
    format!("{text}{CRC_KEY}{:08x}\n", types::crc32c(text.as_bytes()))
}
