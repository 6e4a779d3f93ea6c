//! A log directory, one entry of `log.dirs`: its identity, its lock, its checkpoints, and its partitions.

mod checkpoints;
mod clean_shutdown;
#[cfg(test)]
mod damage_tests;
mod directory_error;
mod incarnation;
mod leftovers;
mod log_directory;
mod meta_properties;
mod neighbours;
mod partition_directory;
mod scrub_position;
mod seen_metadata;
mod set_aside;
mod shared_names;
mod summaries;
#[cfg(test)]
mod tests;

pub use checkpoints::{Checkpoint, CheckpointEntry};
pub use directory_error::DirectoryError;
pub use incarnation::Incarnation;
pub use log_directory::{DirectoryRemoval, LogDirectory, RetiredPartition};
pub use meta_properties::MetaProperties;
pub use partition_directory::PartitionDirectory;
pub use scrub_position::ScrubPosition;
pub use seen_metadata::SeenMetadata;
pub use set_aside::{CheckpointedOffsets, KeptNote, SetAsideLog, SetAsideNote};
pub use summaries::Summaries;
