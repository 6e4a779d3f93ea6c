//! Small files that are replaced as a whole: checkpoints, `meta.properties` and markers.
//!
//! The new content is written to a temporary file, synced, and renamed. So readers see the old content or the new one,
//! even after a power cut.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::file_system::{File, FileSystem, OpenMode};

/// Size limit for a file that is read whole. Klamm's checkpoints and other small files are never larger.
const MAX_WHOLE_FILE_BYTES: u64 = 64 << 20;

/// Durably replaces the content of `path`. It writes and syncs a temporary file, renames it, and syncs the directory.
///
/// # Errors
/// The disk's error. `path` then has its old content or the new one.
pub fn write_file_atomically(file_system: &dyn FileSystem, path: &Path, content: &[u8]) -> io::Result<()> {
    let temporary = write_beside(file_system, path, content)?;
    file_system.rename(&temporary, path)?;
    match path.parent() {
        Some(parent) => file_system.sync_dir(parent),
        None => Ok(()),
    }
}

/// The path of the temporary file that is written first, and then renamed to `path`.
pub(crate) fn temporary(path: &Path) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(".tmp");
    PathBuf::from(name)
}

/// Replaces the content of `path` without a sync, and returns the open file. A crash may leave any mix of old and new
/// bytes, so use it only for content that a checksum covers.
pub(crate) fn write_in_place(file_system: &dyn FileSystem, path: &Path, content: &[u8]) -> io::Result<Arc<dyn File>> {
    let file = file_system.open(path, OpenMode::CREATE)?;
    file.write_all_at(content, 0)?;
    if file.len()? > content.len() as u64 {
        file.set_len(content.len() as u64)?;
    }
    Ok(file)
}

/// Writes and syncs the temporary file of `path`, and returns that file's path.
pub(crate) fn write_beside(file_system: &dyn FileSystem, path: &Path, content: &[u8]) -> io::Result<PathBuf> {
    let temporary = temporary(path);
    let file = file_system.open(&temporary, OpenMode::CREATE)?;
    file.set_len(0)?;
    file.write_all_at(content, 0)?;
    file.sync_data()?;
    Ok(temporary)
}

/// The whole content of a file. `None` when there is no such file.
///
/// # Errors
/// `InvalidData` if the file is larger than 64 MiB. Otherwise the disk's error.
pub fn read_file(file_system: &dyn FileSystem, path: &Path) -> io::Result<Option<Vec<u8>>> {
    let file = match file_system.open(path, OpenMode::READ) {
        Ok(file) => file,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(error),
    };
    let length = file.len()?;
    if length > MAX_WHOLE_FILE_BYTES {
        return Err(io::Error::new(
            io::ErrorKind::InvalidData,
            format!("{} is too large", path.display()),
        ));
    }
    let mut content = vec![0; usize::try_from(length).unwrap_or(0)];
    let read = file.read_at(&mut content, 0)?;
    content.truncate(read);
    Ok(Some(content))
}

/// The text of a file. `None` when there is no such file.
///
/// # Errors
/// `InvalidData` if the file isn't UTF-8 or is larger than 64 MiB. Otherwise the disk's error.
pub fn read_text(file_system: &dyn FileSystem, path: &Path) -> io::Result<Option<String>> {
    match read_file(file_system, path)? {
        None => Ok(None),
        Some(content) => String::from_utf8(content)
            .map(Some)
            .map_err(|_| io::Error::new(io::ErrorKind::InvalidData, format!("{} is not text", path.display()))),
    }
}

/// Like [`read_text`], but returns an empty string if the file isn't UTF-8 or is too large. Use it for files whose
/// invalid content must not prevent the broker from starting.
pub(crate) fn read_text_leniently(file_system: &dyn FileSystem, path: &Path) -> io::Result<Option<String>> {
    match read_text(file_system, path) {
        Err(error) if error.kind() == io::ErrorKind::InvalidData => Ok(Some(String::new())),
        other => other,
    }
}

/// Creates a directory and its missing ancestors, durably. All ancestors are synced even if the directory already
/// exists, because an earlier process may have created it and died before the sync.
///
/// # Errors
/// The disk's error. If the directory already existed, an ancestor that this process isn't allowed or able to sync is
/// skipped without an error.
pub fn create_dir_durably(file_system: &dyn FileSystem, path: &Path) -> io::Result<()> {
    let existed = file_system.exists(path)?;
    file_system.create_dir_all(path)?;
    let mut ancestors: Vec<&Path> = path.ancestors().skip(1).collect();
    ancestors.reverse();
    for ancestor in ancestors {
        let ancestor = if ancestor.as_os_str().is_empty() {
            Path::new(".")
        } else {
            ancestor
        };
        match file_system.sync_dir(ancestor) {
            Err(error) if existed && is_foreign(&error) => {}
            synced => synced?,
        }
    }
    Ok(())
}

/// Whether a sync failed because this process can't sync that directory at all. This happens with a mount point, or
/// with a directory of the system or of another user.
fn is_foreign(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::PermissionDenied
            | io::ErrorKind::ReadOnlyFilesystem
            | io::ErrorKind::InvalidInput
            | io::ErrorKind::Unsupported
    )
}

/// Turns a `NotFound` error into success, for removing a file that may already be gone.
pub(crate) fn ignore_not_found(result: io::Result<()>) -> io::Result<()> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        other => other,
    }
}
