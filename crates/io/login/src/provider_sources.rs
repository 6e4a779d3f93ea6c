//! The files and environment variables to which dynamic secrets refer.

use std::fs::{self, File};
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};

use config::ProviderSources;

/// The size limit for a file with secrets. A client names the file, so it may be anything.
const FILE_BYTES_MAX: u64 = 1 << 20;

/// The node's own files and environment.
pub(crate) struct NodeSources;

impl ProviderSources for NodeSources {
    #[expect(
        clippy::disallowed_methods,
        reason = "a dynamic secret names its variable at run time"
    )]
    fn variable(&self, name: &str) -> Option<String> {
        std::env::var(name).ok()
    }

    fn real_path(&self, path: &Path) -> Option<PathBuf> {
        path.canonicalize().ok()
    }

    fn bytes(&self, path: &Path) -> Result<Vec<u8>, String> {
        read(path).map_err(|error| error.to_string())
    }
}

/// Reads a regular file. A pipe or a device could block for ever.
fn read(path: &Path) -> io::Result<Vec<u8>> {
    let found = fs::metadata(path)?;
    if !found.is_file() || found.len() > FILE_BYTES_MAX {
        return Err(io::Error::other("it isn't a regular file of at most 1 MiB"));
    }
    let mut bytes = Vec::new();
    File::open(path)?.take(FILE_BYTES_MAX).read_to_end(&mut bytes)?;
    Ok(bytes)
}
