//! The partition directories that startup finds in a data directory. All steps of the startup share one listing,
//! because it reads a file of each partition.

use std::collections::{HashMap, HashSet};

use storage::{DirectoryError, LogDirectory, LogSummary, PartitionDirectory};
use types::{Offset, TopicIdPartition, TopicName, TopicPartition};

use super::data_directory::OpenDirectory;
use super::{RecoveryThreads, on_threads};

/// The partitions of one data directory.
#[derive(Debug, Default)]
pub(super) struct Listing {
    /// The directories that have a topic id, and aren't marked as moved.
    pub(super) regular: Vec<PartitionDirectory>,
    /// The names of the others. Startup may rename or change them, so each step reads them again.
    irregular: Vec<String>,
    /// The current summaries of regular directories.
    pub(super) summaries: HashMap<TopicPartition, LogSummary>,
    /// The logs that only the journal has, because the disk is too full for their directory.
    pub(super) unmade: Vec<(TopicIdPartition, TopicPartition)>,
}

enum Kind {
    Regular(Option<LogSummary>),
    Irregular,
}

impl Listing {
    /// Lists the partitions. Of those with a current summary, no file is read.
    pub(super) fn read(open: &OpenDirectory, threads: RecoveryThreads) -> Result<Self, DirectoryError> {
        let directory = &open.directory;
        let (names, summaries) = (directory.names()?, directory.summaries());
        open.summaries.lock().entries = summaries.entries;
        let places = on_threads(threads.at_start(names.len()), &names, |name| {
            let summary = summaries.get(name);
            if let Some(place) = summary.and_then(|summary| directory.summarised_partition(name, summary)) {
                return Ok(Some((place, Kind::Regular(summary.cloned()))));
            }
            let Some(place) = directory.partition_named(name)? else {
                return Ok(None);
            };
            let is_regular = place.topic_id.is_some() && !directory.is_left(&place.partition)?;
            Ok::<_, DirectoryError>(Some((
                place,
                if is_regular {
                    Kind::Regular(None)
                } else {
                    Kind::Irregular
                },
            )))
        })?;
        let mut listing = Self::default();
        for (name, place) in names.into_iter().zip(places) {
            match place {
                Some((place, Kind::Regular(summary))) => {
                    listing
                        .summaries
                        .extend(summary.map(|it| (place.partition.clone(), it)));
                    listing.regular.push(place);
                }
                Some((_, Kind::Irregular)) => listing.irregular.push(name),
                None => {}
            }
        }
        Ok(listing)
    }

    /// Gives a checkpoint's entries the listed names, for a disk that lists all names in lower case. A log without its
    /// entries would bring deleted records back, and recovery would cut it at a gap that compaction has left.
    pub(super) fn respell(
        &self,
        directory: &LogDirectory,
        mut offsets: HashMap<TopicPartition, Offset>,
    ) -> HashMap<TopicPartition, Offset> {
        if !directory.ignores_case() {
            return offsets;
        }
        let regular = self.regular.iter().map(|place| place.partition.to_string());
        let listed: HashSet<String> = regular.chain(self.irregular.iter().cloned()).collect();
        let is_lowered = |name: String| !listed.contains(&name) && listed.contains(&name.to_ascii_lowercase());
        let lowered: Vec<_> = offsets.extract_if(|name, _| is_lowered(name.to_string())).collect();
        for (mut name, offset) in lowered {
            name.topic = TopicName::new(&name.topic.as_str().to_ascii_lowercase());
            offsets.entry(name).or_insert(offset);
        }
        offsets
    }

    /// The directories that lacked a topic id or were marked as moved, as they are now.
    pub(super) fn irregular(&self, directory: &LogDirectory) -> Result<Vec<PartitionDirectory>, DirectoryError> {
        let names = self.irregular.iter();
        names
            .filter_map(|name| directory.partition_named(name).transpose())
            .collect()
    }
}
