//! `partition.metadata`: the id of the topic that a partition's directory belongs to (KIP-516).

use std::io;
use std::path::Path;

use types::TopicId;

use crate::atomic_file::read_text_leniently;
use crate::file_names::PARTITION_METADATA;
use crate::file_system::{FileSystem, OpenMode};
use crate::log_error::{LogError, StorageContext};
use crate::rewrite::drop_small_file;

/// The topic id of a partition's directory. `None` when the file is missing, or invalid after a power cut.
pub(crate) fn read_topic_id(file_system: &dyn FileSystem, directory: &Path) -> io::Result<Option<TopicId>> {
    let text = read_text_leniently(file_system, &directory.join(PARTITION_METADATA))?;
    Ok(text.as_deref().and_then(parse))
}

fn parse(text: &str) -> Option<TopicId> {
    let mut lines = text.lines();
    if lines.next()?.trim() != "version: 0" {
        return None;
    }
    TopicId::parse(lines.next()?.strip_prefix("topic_id:")?.trim())
}

/// Writes `partition.metadata`. The log's first flush makes it durable.
pub(crate) fn write(file_system: &dyn FileSystem, directory: &Path, topic_id: TopicId) -> Result<(), LogError> {
    let path = directory.join(PARTITION_METADATA);
    let file = file_system.open(&path, OpenMode::CREATE).during("create", &path)?;
    // ext4 writes a truncated file to the disk as soon as it is closed, which slows the creation of many partitions.
    if !file.is_empty().during("stat", &path)? {
        file.set_len(0).during("truncate", &path)?;
    }
    file.write_all_at(text(topic_id).as_bytes(), 0).during("write", &path)
}

/// Rewrites `partition.metadata` with the same content after a failed sync, so that the next flush syncs it (REC-4).
/// The file is overwritten in place. If it were truncated first, a crash before the write would lose the topic id.
pub(crate) fn write_again(file_system: &dyn FileSystem, directory: &Path, topic_id: TopicId) -> Result<(), LogError> {
    let path = directory.join(PARTITION_METADATA);
    let file = file_system.open(&path, OpenMode::READ_WRITE).during("open", &path)?;
    drop_small_file(&*file).during("read", &path)?;
    file.write_all_at(text(topic_id).as_bytes(), 0).during("write", &path)
}

pub(crate) fn text(topic_id: TopicId) -> String {
    format!("version: 0\ntopic_id: {topic_id}\n")
}
