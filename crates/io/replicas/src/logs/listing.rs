//! The partition directories that startup finds in a data directory. All steps of the startup share one listing,
//! because it reads a file of each partition.

use storage::{DirectoryError, LogDirectory, PartitionDirectory};

use super::on_threads;

/// The partitions of one data directory.
#[derive(Debug, Default)]
pub(super) struct Listing {
    /// The directories that have a topic id, and aren't marked as moved.
    pub(super) regular: Vec<PartitionDirectory>,
    /// The names of the others. Startup may rename or change them, so each step reads them again.
    irregular: Vec<String>,
}

impl Listing {
    /// Lists the partitions on `threads` threads.
    pub(super) fn read(directory: &LogDirectory, threads: usize) -> Result<Self, DirectoryError> {
        let names = directory.names()?;
        let places = on_threads(threads, &names, |name| {
            let Some(place) = directory.partition_named(name)? else {
                return Ok(None);
            };
            let is_regular = place.topic_id.is_some() && !directory.is_left(&place.partition)?;
            Ok::<_, DirectoryError>(Some((place, is_regular)))
        })?;
        let mut listing = Self::default();
        for (name, place) in names.into_iter().zip(places) {
            match place {
                Some((place, true)) => listing.regular.push(place),
                Some((_, false)) => listing.irregular.push(name),
                None => {}
            }
        }
        Ok(listing)
    }

    /// The directories that lacked a topic id or were marked as moved, as they are now.
    pub(super) fn irregular(&self, directory: &LogDirectory) -> Result<Vec<PartitionDirectory>, DirectoryError> {
        let names = self.irregular.iter();
        names
            .filter_map(|name| directory.partition_named(name).transpose())
            .collect()
    }
}
