//! `klamm.summaries`: the summaries of a directory's idle logs, since level 5. See `log::summary`.
//!
//! ```text
//! entry:  size (4) | CRC-32C of the rest (4) | version (1) | size of the log's name (4) | name | summary
//! ```
//! Entries are appended, and a log's last one counts. The file only saves time, so it is never synced, and reading ends at damage.

use std::collections::HashMap;

use bytes::{BufMut, Bytes};
use types::{TopicPartition, crc32c};

use crate::atomic_file::{ignore_not_found, read_file};
use crate::directory::{LogDirectory, PartitionDirectory, partition_directory};
use crate::file_system::OpenMode;
use crate::log::LogSummary;
use crate::segment::summary::{get_sized, put_sized};

const FILE_NAME: &str = "klamm.summaries";
const VERSION: u8 = 0;
/// The file is read whole. This holds about 180,000 small logs, and further ones are opened as usual.
const FILE_BYTES_MAX: u64 = 60 << 20;

/// The content of `klamm.summaries`.
#[derive(Debug, Default)]
pub struct Summaries {
    /// By the name of the log's directory.
    by_name: HashMap<Bytes, LogSummary>,
    /// The number of entries, with the outdated ones. `None` if the file is damaged.
    pub entries: Option<usize>,
}

impl Summaries {
    /// The last summary of the log whose directory has this name.
    #[must_use]
    pub fn get(&self, name: &str) -> Option<&LogSummary> {
        self.by_name.get(name.as_bytes())
    }

    fn decode(file: &Bytes) -> Self {
        let (mut rest, mut by_name, mut entries) = (&file[..], HashMap::new(), Some(0));
        while let Some(count) = entries.filter(|_| !rest.is_empty()) {
            entries = get_sized(&mut rest).and_then(|entry| {
                let (crc, covered) = entry.split_first_chunk()?;
                let mut fields = covered.strip_prefix(&[VERSION])?;
                let name = get_sized(&mut fields).filter(|_| crc32c(covered) == u32::from_be_bytes(*crc))?;
                by_name.insert(file.slice_ref(name), LogSummary(file.slice_ref(fields)));
                Some(count + 1)
            });
        }
        Self { by_name, entries }
    }
}

impl LogDirectory {
    /// Reads the summaries. A file that can't be read counts as damaged.
    #[must_use]
    pub fn summaries(&self) -> Summaries {
        let file = read_file(&*self.unguarded, &self.path().join(FILE_NAME));
        file.map_or_else(
            |_| Summaries::default(),
            |it| Summaries::decode(&it.unwrap_or_default().into()),
        )
    }

    /// The partition whose directory has this name, if `summary` still describes it.
    #[must_use]
    pub fn summarised_partition(&self, name: &str, summary: &LogSummary) -> Option<PartitionDirectory> {
        let path = self.path().join(name);
        Some(PartitionDirectory {
            partition: partition_directory::parse(name)?,
            topic_id: Some(summary.topic_id_if_current(self.file_system(), &path)?),
            path,
        })
    }

    /// Removes all summaries. Returns whether that has worked.
    #[must_use]
    pub fn remove_summaries(&self) -> bool {
        ignore_not_found(self.unguarded.remove_file(&self.path().join(FILE_NAME))).is_ok()
    }

    /// Appends summaries, as far as the file has room. Returns false if the file may be damaged now.
    #[must_use]
    pub fn add_summaries(&self, summaries: &[(TopicPartition, LogSummary)]) -> bool {
        let mut bytes = Vec::new();
        for (name, summary) in summaries {
            let mut covered = vec![VERSION];
            put_sized(&mut covered, name.to_string().as_bytes());
            covered.put_slice(&summary.0);
            put_sized(&mut bytes, &[&crc32c(&covered).to_be_bytes()[..], &covered].concat());
        }
        let append = || {
            let file = self.unguarded.open(&self.path().join(FILE_NAME), OpenMode::CREATE)?;
            match file.len()? {
                length if length + bytes.len() as u64 > FILE_BYTES_MAX => Ok(()),
                length => file.write_all_at(&bytes, length),
            }
        };
        append().is_ok()
    }
}
