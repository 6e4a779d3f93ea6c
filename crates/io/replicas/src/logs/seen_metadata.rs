//! Reads and writes how much of the cluster's metadata each data directory has seen (promise KEEP).

use storage::SeenMetadata;

use super::{LogManager, LogManagerError};

impl LogManager {
    /// The metadata that earlier processes have acted on, one entry for each data directory that knows it. Blocks on the
    /// disk.
    ///
    /// # Errors
    /// See [`Self::check_usable`].
    pub fn seen_metadata(&self) -> Result<Vec<SeenMetadata>, LogManagerError> {
        let mut all = Vec::new();
        self.in_each(|_, directory, _| {
            // Releases before 0.3 stored only the broker epoch, which is the offset of the broker's registration.
            let registered = directory.read_incarnation()?.map(|incarnation| SeenMetadata {
                offset: incarnation.broker_epoch.0.saturating_add(1),
                ..SeenMetadata::default()
            });
            all.extend(directory.read_seen_metadata()?.or(registered));
            Ok(())
        })?;
        Ok(all)
    }

    /// Stores the metadata's position in one directory. A failure needs no handling: a disk error takes the directory
    /// offline, and an older position only weakens the check.
    pub(crate) fn write_seen_metadata(&self, at: usize, seen: SeenMetadata) {
        if let Ok(directory) = self.open_directory(at) {
            let _ = directory.write_seen_metadata(seen);
        }
    }
}
