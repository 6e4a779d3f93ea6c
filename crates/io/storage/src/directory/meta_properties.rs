//! `meta.properties`: the cluster and the node that a directory belongs to, in version 1 of Kafka's format.
//!
//! One wrong byte can turn an id into another valid one, so the file has a checked copy. A file that differs from its
//! copy in exactly one byte is refused as damaged. Larger differences come from an operator or from another release.

use std::path::Path;

use types::{BrokerId, ClusterId, DirectoryId};

use crate::FileSystem;
use crate::atomic_file::{read_file, read_text};
use crate::checked_copy::{StoredCopy, copy_path, write_copy, write_with_copy};
use crate::directory::directory_error::DirectoryContext;
use crate::directory::{DirectoryError, LogDirectory};

const FILE_NAME: &str = "meta.properties";

/// The content of a directory's `meta.properties`. Until the node has joined a cluster, only the directory id is set.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct MetaProperties {
    /// `cluster.id`.
    pub cluster_id: Option<ClusterId>,
    /// `node.id`.
    pub node_id: Option<BrokerId>,
    /// `directory.id`.
    pub directory_id: Option<DirectoryId>,
}

impl MetaProperties {
    fn encode(&self) -> String {
        let mut lines = vec!["#".to_owned()];
        lines.extend(self.cluster_id.as_ref().map(|id| format!("cluster.id={id}")));
        lines.extend(self.directory_id.map(|id| format!("directory.id={id}")));
        lines.extend(self.node_id.map(|id| format!("node.id={id}")));
        lines.push("version=1\n".to_owned());
        lines.join("\n")
    }

    fn decode(text: &str) -> Result<Self, String> {
        let mut found = Self::default();
        let mut version = None;
        for line in text
            .lines()
            .map(str::trim)
            .filter(|line| !line.is_empty() && !line.starts_with(['#', '!']))
        {
            let Some((key, value)) = line.split_once('=') else {
                return Err(format!("expected key=value, found {line:?}"));
            };
            let (key, value) = (key.trim(), value.trim().replace('\\', ""));
            let invalid = || format!("{key} has the invalid value {value:?}");
            match key {
                "version" => version = Some(value),
                "cluster.id" => found.cluster_id = Some(ClusterId(value)),
                "node.id" | "broker.id" => {
                    found.node_id = Some(BrokerId(value.parse().map_err(|_| invalid())?));
                }
                "directory.id" => found.directory_id = Some(DirectoryId::parse(&value).ok_or_else(invalid)?),
                _ => {}
            }
        }
        match version.as_deref() {
            // Brokers with ZooKeeper wrote version 0, with the same keys.
            Some("0" | "1") => Ok(found),
            Some(other) => Err(format!("its version is {other:?}, expected 0 or 1")),
            None => Err("it has no version".to_owned()),
        }
    }

    /// Reads `meta.properties` without opening the log directory. `None` when the directory is new.
    ///
    /// # Errors
    /// `Invalid` if the file can't be parsed, because the directory's identity must not be guessed. `Storage` if the
    /// file can't be read.
    pub fn read(file_system: &dyn FileSystem, directory: &Path) -> Result<Option<Self>, DirectoryError> {
        let path = directory.join(FILE_NAME);
        let Some(content) = read_file(file_system, &path).during("read", &path)? else {
            return Ok(None);
        };
        let copy = StoredCopy::read(file_system, &path).during("read", &copy_path(&path))?;
        let is_damaged = copy.text().is_some_and(|text| {
            let differences = text.bytes().zip(&content).filter(|(right, found)| right != *found);
            text.len() == content.len() && differences.count() == 1
        });
        let decoded = match std::str::from_utf8(&content) {
            _ if is_damaged => Err("one byte differs from what this node wrote".to_owned()),
            Ok(text) => Self::decode(text),
            Err(_) => Err("it isn't text".to_owned()),
        };
        decoded.map(Some).map_err(|mut reason| {
            if copy.text().is_some() {
                let copy = copy_path(&path);
                reason = format!(
                    "{reason}. Restore it from {}, or delete that copy to keep an edit",
                    copy.display()
                );
            }
            DirectoryError::Invalid { path, reason }
        })
    }

    /// Whether `meta.properties` was written by something other than a Klamm node, such as `kafka-storage.sh format` or
    /// an editor.
    #[must_use]
    pub fn is_foreign(file_system: &dyn FileSystem, directory: &Path) -> bool {
        let text = read_text(file_system, &directory.join(FILE_NAME)).ok().flatten();
        // The file may have been restored from its copy.
        let text = text.map(|text| StoredCopy::parse(&text).text().map_or(text.clone(), str::to_owned));
        text.is_some_and(|text| Self::decode(&text).is_ok_and(|found| found.encode() != text))
    }

    /// Durably replaces a directory's `meta.properties`. This function takes no lock, so only the process that uses the
    /// directory may call it.
    ///
    /// # Errors
    /// `Storage` if the file can't be written or synced.
    pub fn write(&self, file_system: &dyn FileSystem, directory: &Path) -> Result<(), DirectoryError> {
        let path = directory.join(FILE_NAME);
        write_with_copy(file_system, &path, &self.encode()).during("write", &path)
    }
}

impl LogDirectory {
    /// Reads `meta.properties`. `None` when the directory is new.
    ///
    /// # Errors
    /// `Invalid` if the file can't be parsed, because the directory's identity must not be guessed. `Storage` if the
    /// file can't be read.
    pub fn meta_properties(&self) -> Result<Option<MetaProperties>, DirectoryError> {
        let (fs, path) = (self.file_system(), self.path().join(FILE_NAME));
        let found = MetaProperties::read(fs, self.path())?;
        // Kafka and earlier releases write no copy.
        if let Some(text) = read_text(fs, &path).during("read", &path)?
            && StoredCopy::read(fs, &path).during("read", &path)? == StoredCopy::Missing
        {
            match write_copy(fs, &path, &text).during("write", &copy_path(&path)) {
                Err(error) if error.is_passing() => {}
                written => written?,
            }
        }
        Ok(found)
    }

    /// Replaces `meta.properties`, durably.
    ///
    /// # Errors
    /// `Storage` if the file can't be written or synced.
    pub fn write_meta_properties(&self, properties: &MetaProperties) -> Result<(), DirectoryError> {
        properties.write(self.file_system(), self.path())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kafkas_file_is_read() {
        let text = "#\n#Mon Jan 01 00:00:00 UTC 2026\nnode.id=1\ndirectory.id=AAAAAAAAAAAAAAAAAAAAAQ\nversion=1\ncluster.id=MkU3OEVBNTcwNTJENDM2Qg\n";
        let read = MetaProperties::decode(text).unwrap();
        assert_eq!(read.node_id, Some(BrokerId(1)));
        assert_eq!(MetaProperties::decode(&read.encode()), Ok(read));
        assert!(MetaProperties::decode("version=9\n").is_err());
        assert!(MetaProperties::decode("version=1\nnode.id=x\n").is_err());
    }
}
