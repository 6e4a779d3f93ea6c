//! Logs that belong to no replica, but may hold the only copy of some records (promise KEEP in
//! `docs/reference/promises.md`).
//!
//! Such a log's directory gets Kafka's name `<topic>-<partition>.<unique id>-stray`, which no release loads or deletes.
//! The file `klamm.stray` in it has the reason, and the offsets that the checkpoint files had for the log.
//!
//! ASIDE-1: the file is optional, because a full disk may have no room for it. A log without it is still listed.

use std::io;
use std::path::{Path, PathBuf};

use partition::MovedLog;
use types::{LeaderEpoch, Offset, TimestampMs, TopicId, TopicName, TopicPartition, Uuid};

use crate::atomic_file::{ignore_not_found, read_text_leniently, write_file_atomically};
use crate::directory::directory_error::DirectoryContext;
use crate::directory::{DirectoryError, LogDirectory, PartitionDirectory, partition_directory};
use crate::file_names::{DAMAGED_BYTES, LEFT, LOG, PARTITION_METADATA, parse_segment_file};
use crate::file_system::OpenMode;
use crate::log::{read_topic_id, topic_id_text};

const NOTE: &str = "klamm.stray";

/// The offsets of a log that its own files don't hold.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct CheckpointedOffsets {
    /// All records below this offset were synced.
    pub recovery_point: Offset,
    /// The records below this offset were deleted.
    pub log_start_offset: Offset,
    /// The records below this offset were committed.
    pub high_watermark: Offset,
}

/// What is stored beside a log that is set aside.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SetAsideNote {
    /// The log's topic and partition. A long topic name is truncated in the directory's name.
    pub partition: TopicPartition,
    /// The log's topic id. `None` if `partition.metadata` was missing or invalid.
    pub topic_id: Option<TopicId>,
    /// Why the log was set aside, as one line for the operator.
    pub reason: String,
    /// `None` if the offsets are unknown.
    pub offsets: Option<CheckpointedOffsets>,
    /// The id of the topic that a rescue creates from this log.
    pub rescue_id: Option<TopicId>,
    /// Set while the log only waits for the remaining replicas to check their copies (MOVED-1 of `partition`).
    pub moved: Option<MovedLog>,
    /// Set while the log is kept for an undelete.
    pub kept: Option<KeptNote>,
}

/// What is known about the log of a kept topic.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct KeptNote {
    /// The log end offset at the deletion. `None` if the log may have lost records before it was noted.
    pub end: Option<Offset>,
    /// Whether the records and the note survive a power cut.
    pub is_synced: bool,
    /// Whether they must survive one from the deletion on, because the topic syncs its writes. This isn't stored.
    pub is_promised: bool,
}

/// A log that is set aside.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SetAsideLog {
    /// The log's directory.
    pub path: PathBuf,
    /// The total size of its segments.
    pub size_bytes: u64,
    /// The number of its files, and one for the directory.
    pub inodes: u64,
    /// When this broker got the log, if the file system tells.
    pub created: Option<TimestampMs>,
    /// The log's name, and why it was set aside.
    pub note: SetAsideNote,
}

impl SetAsideNote {
    /// A note without offsets.
    #[must_use]
    pub fn new(partition: TopicPartition, topic_id: Option<TopicId>, reason: &str) -> Self {
        Self {
            partition,
            topic_id,
            reason: reason.replace(['\r', '\n'], " "),
            offsets: None,
            rescue_id: None,
            moved: None,
            kept: None,
        }
    }

    /// The same note with these offsets.
    #[must_use]
    pub fn with_offsets(mut self, offsets: CheckpointedOffsets) -> Self {
        self.offsets = Some(offsets);
        self
    }

    /// Whether the log is kept for an undelete that hasn't begun. It needs no operator.
    #[must_use]
    pub fn is_only_kept(&self) -> bool {
        self.kept.is_some() && self.rescue_id.is_none()
    }

    /// The file's text. It ends with a checksum, because a wrong log start offset would delete records in a rescue.
    fn encode(&self) -> String {
        let mut lines = vec![
            format!("topic={}", self.partition.topic),
            format!("reason={}", self.reason),
        ];
        lines.extend(self.topic_id.map(|id| format!("topic.id={id}")));
        lines.extend(self.rescue_id.map(|id| format!("rescue.id={id}")));
        if let Some(offsets) = self.offsets {
            lines.push(format!("recovery.point={}", offsets.recovery_point));
            lines.push(format!("log.start.offset={}", offsets.log_start_offset));
            lines.push(format!("high.watermark={}", offsets.high_watermark));
        }
        if let Some(moved) = self.moved {
            lines.push(format!("moved.committed={}", moved.committed));
            lines.push(format!("moved.epoch={}", moved.epoch.0));
            lines.push(format!("moved.end={}", moved.end));
            lines.push(format!("moved.last.epoch={}", moved.last_epoch.0));
        }
        if let Some(kept) = self.kept {
            lines.push(format!("kept.synced={}", kept.is_synced));
            lines.extend(kept.end.map(|end| format!("kept.end={end}")));
        }
        with_checksum(&(lines.join("\n") + "\n"))
    }

    fn decode(text: &str, named: &TopicPartition) -> Option<Self> {
        let text = without_checksum(text)?;
        let value = |key: &str| text.lines().find_map(|line| line.strip_prefix(key)?.strip_prefix('='));
        let offset = |key: &str| value(key)?.parse().ok().map(Offset);
        let offsets = || {
            Some(CheckpointedOffsets {
                recovery_point: offset("recovery.point")?,
                log_start_offset: offset("log.start.offset")?,
                high_watermark: offset("high.watermark")?,
            })
        };
        let moved = || {
            Some(MovedLog {
                committed: offset("moved.committed")?,
                epoch: LeaderEpoch(value("moved.epoch")?.parse().ok()?),
                end: offset("moved.end")?,
                last_epoch: LeaderEpoch(value("moved.last.epoch")?.parse().ok()?),
            })
        };
        Some(Self {
            partition: TopicPartition {
                topic: TopicName::new(value("topic")?),
                partition: named.partition,
            },
            topic_id: value("topic.id").and_then(TopicId::parse),
            reason: value("reason")?.to_owned(),
            offsets: offsets(),
            moved: moved(),
            kept: value("kept.synced").map(|synced| KeptNote {
                end: offset("kept.end"),
                is_synced: synced == "true",
                is_promised: false,
            }),
            rescue_id: value("rescue.id").and_then(TopicId::parse),
        })
    }
}

/// Appends a line with the checksum of `text`.
pub(super) fn with_checksum(text: &str) -> String {
    format!("{text}crc={:08x}\n", types::crc32c(text.as_bytes()))
}

/// The reverse of [`with_checksum`]. `None` if the checksum is missing or wrong.
pub(super) fn without_checksum(whole: &str) -> Option<&str> {
    let (text, _) = whole.rsplit_once("crc=")?;
    (with_checksum(text) == whole).then_some(text)
}

impl LogDirectory {
    /// Sets the log in the directory `from` aside. The caller first stops using its `Log`, and afterwards calls
    /// [`LogDirectory::sync_names`]. With `sync`, the note survives a power cut.
    ///
    /// # Errors
    /// `Storage` if the directory can't be renamed. It then keeps its name.
    pub fn set_aside(&self, from: &Path, note: SetAsideNote, sync: bool) -> Result<SetAsideLog, DirectoryError> {
        let mut log = self.measure(from.to_owned(), note)?;
        let note = &log.note;
        let file = from.join(NOTE);
        let written = if sync {
            write_file_atomically(self.file_system(), &file, note.encode().as_bytes())
        } else {
            self.write_unsynced(&file, &note.encode())
        };
        match written {
            // An earlier note would describe the log wrongly (ASIDE-1).
            Err(error) if crate::room::is_full(&error) => {
                ignore_not_found(self.file_system().remove_file(&file)).during("remove", &file)?;
            }
            written => written.during("write", &file)?,
        }
        let unique = note.topic_id.map_or(Uuid::nil(), |id| id.0);
        let name_of = if note.kept.is_some() {
            partition_directory::kept_name
        } else {
            partition_directory::stray_name
        };
        log.path = self.free_name(&note.partition, unique, name_of)?;
        self.file_system().rename(from, &log.path).during("rename", from)?;
        Ok(log)
    }

    fn measure(&self, path: PathBuf, note: SetAsideNote) -> Result<SetAsideLog, DirectoryError> {
        let names = self.file_system().read_dir(&path).during("list", &path)?;
        let label = self.file_system().file_stat(&path.join(PARTITION_METADATA));
        Ok(SetAsideLog {
            size_bytes: self.bytes_of_segments(&path, &names)?,
            // The note counts whether or not it is written yet.
            inodes: names.iter().filter(|name| *name != NOTE).count() as u64 + 2,
            created: label.ok().and_then(|label| label.changed),
            path,
            note,
        })
    }

    fn write_unsynced(&self, path: &Path, text: &str) -> io::Result<()> {
        let file = self.file_system().open(path, OpenMode::CREATE)?;
        file.set_len(0)?;
        file.write_all_at(text.as_bytes(), 0)
    }

    /// The logs that are set aside in this directory, including those that Apache Kafka has set aside.
    ///
    /// # Errors
    /// `Storage` if a directory or a note can't be read.
    pub fn set_aside_logs(&self) -> Result<Vec<SetAsideLog>, DirectoryError> {
        let (files, mut logs) = (self.file_system(), Vec::new());
        for name in files.read_dir(self.path()).during("list", self.path())? {
            let Some(named) = partition_directory::parse_stray(&name) else {
                continue;
            };
            let kept_id = partition_directory::parse_kept(&name);
            let path = self.path().join(name);
            if !files.is_dir(&path).during("stat", &path)? {
                continue;
            }
            let text = read_text_leniently(files, &path.join(NOTE)).during("read", &path)?;
            let note = match text.and_then(|text| SetAsideNote::decode(&text, &named)) {
                // A power cut can bring back the note with which the log was claimed for the topic that is now kept.
                Some(note) if kept_id.is_none() || note.rescue_id != kept_id => note,
                _ => {
                    let topic_id = read_topic_id(files, &path).during("read", &path)?.or(kept_id);
                    SetAsideNote {
                        // A log with another id was claimed.
                        kept: kept_id.filter(|_| topic_id == kept_id).map(|_| KeptNote::default()),
                        ..SetAsideNote::new(named, topic_id, "the reason is unknown")
                    }
                }
            };
            logs.push(self.measure(path, note)?);
        }
        Ok(logs)
    }

    /// The offsets with which a set-aside log is opened. If the note has none, all segments before the last one count as
    /// synced. Recovery would otherwise remove the segments after a gap that compaction has left (REC-2).
    ///
    /// # Errors
    /// `Storage` if the directory can't be listed.
    pub fn offsets_of(&self, log: &SetAsideLog) -> Result<CheckpointedOffsets, DirectoryError> {
        if let Some(offsets) = log.note.offsets {
            return Ok(offsets);
        }
        let names = self.file_system().read_dir(&log.path).during("list", &log.path)?;
        let last = names.iter().filter_map(|name| parse_segment_file(name, LOG)).max();
        Ok(CheckpointedOffsets {
            recovery_point: last.unwrap_or(Offset::ZERO),
            ..CheckpointedOffsets::default()
        })
    }

    /// Durably replaces the note of a set-aside log, and the topic id in its `partition.metadata`. The note comes first,
    /// because it keeps the original topic id.
    ///
    /// # Errors
    /// `Storage` if a file can't be written or synced.
    pub fn relabel(&self, log: &SetAsideLog, topic_id: TopicId) -> Result<(), DirectoryError> {
        self.write_note(log)?;
        let path = log.path.join(PARTITION_METADATA);
        write_file_atomically(self.file_system(), &path, topic_id_text(topic_id).as_bytes()).during("write", &path)
    }

    /// Durably replaces the note of a set-aside log.
    ///
    /// # Errors
    /// `Storage` if the file can't be written or synced.
    pub fn write_note(&self, log: &SetAsideLog) -> Result<(), DirectoryError> {
        let path = log.path.join(NOTE);
        write_file_atomically(self.file_system(), &path, log.note.encode().as_bytes()).during("write", &path)
    }

    /// The id in the `partition.metadata` of a log's directory. `None` if that file is missing or invalid.
    ///
    /// # Errors
    /// `Storage` if the file can't be read.
    pub fn topic_id_in(&self, log: &Path) -> Result<Option<TopicId>, DirectoryError> {
        read_topic_id(self.file_system(), log).during("read", &log.join(PARTITION_METADATA))
    }

    /// Durably makes each set-aside log the log of its partition.
    ///
    /// # Errors
    /// `Storage` if the directory can't be renamed or synced.
    pub fn restore(&self, logs: &[(&Path, &TopicPartition)]) -> Result<(), DirectoryError> {
        let remove = |path: PathBuf| ignore_not_found(self.file_system().remove_file(&path)).during("remove", &path);
        let mut notes = Vec::new();
        for (log, partition) in logs {
            remove(log.join(LEFT))?;
            notes.push(self.adopt(log, partition)?.join(NOTE));
        }
        self.sync_names()?;
        notes.into_iter().try_for_each(remove)
    }

    /// Whether a log's directory has files with damaged bytes, which only the operator deletes (REPAIR-1).
    ///
    /// # Errors
    /// `Storage` if the directory can't be listed.
    pub fn has_damaged_bytes(&self, log: &Path) -> Result<bool, DirectoryError> {
        let names = match self.file_system().read_dir(log) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(false),
            names => names.during("list", log)?,
        };
        Ok(names
            .iter()
            .any(|name| parse_segment_file(name, DAMAGED_BYTES).is_some()))
    }

    /// Deletes a set-aside log's records, but keeps its files with damaged bytes.
    ///
    /// # Errors
    /// `Storage` if a file can't be removed.
    pub fn keep_only_damaged_bytes(&self, log: &Path) -> Result<(), DirectoryError> {
        for name in self.file_system().read_dir(log).during("list", log)? {
            if parse_segment_file(&name, DAMAGED_BYTES).is_none()
                && ![NOTE, PARTITION_METADATA].contains(&name.as_str())
            {
                self.file_system().remove_file(&log.join(name)).during("remove", log)?;
            }
        }
        Ok(())
    }

    /// Deletes a set-aside log.
    ///
    /// # Errors
    /// `Storage` if the directory can't be removed.
    pub fn discard(&self, log: &Path) -> Result<(), DirectoryError> {
        ignore_not_found(self.file_system().remove_dir_all(log)).during("remove", log)?;
        self.sync_names()
    }

    /// The unfinished copies of logs that were moving to this directory. A long topic name is truncated.
    ///
    /// # Errors
    /// `Storage` if the directory can't be listed.
    pub fn future_copies(&self) -> Result<Vec<PartitionDirectory>, DirectoryError> {
        let mut copies = Vec::new();
        for name in self.file_system().read_dir(self.path()).during("list", self.path())? {
            if let Some(partition) = partition_directory::parse_future(&name) {
                let path = self.path().join(name);
                copies.push(PartitionDirectory {
                    partition,
                    topic_id: self.topic_id_in(&path)?,
                    path,
                });
            }
        }
        Ok(copies)
    }

    /// Whether this directory has the original of a future copy. The original may be renamed for its removal.
    ///
    /// # Errors
    /// `Storage` if the directory can't be listed.
    pub fn has_original_of(&self, copy: &TopicPartition) -> Result<bool, DirectoryError> {
        let truncated = |partition: &TopicPartition| partition_directory::future_name(partition, Uuid::nil());
        let names = self.file_system().read_dir(self.path()).during("list", self.path())?;
        let parse =
            |name: &String| partition_directory::parse(name).or_else(|| partition_directory::parse_deleted(name));
        let mut originals = names.iter().filter_map(parse);
        Ok(originals.any(|original| truncated(&original) == truncated(copy)))
    }

    /// The total size of the segments in a log's directory. A log of 0 bytes has no records.
    ///
    /// # Errors
    /// `Storage` if the directory can't be listed.
    pub fn segment_bytes(&self, log: &Path) -> Result<u64, DirectoryError> {
        self.bytes_of_segments(log, &self.file_system().read_dir(log).during("list", log)?)
    }

    fn bytes_of_segments(&self, log: &Path, names: &[String]) -> Result<u64, DirectoryError> {
        let (files, mut bytes) = (self.file_system(), 0);
        for name in names {
            if parse_segment_file(name.strip_suffix(".swap").unwrap_or(name), LOG).is_some() {
                let path = log.join(name);
                bytes += files.file_len(&path).during("stat", &path)?;
            }
        }
        Ok(bytes)
    }
}
