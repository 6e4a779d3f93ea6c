//! The file in the metadata directory where `kafka-storage format` stores the `metadata.version` of a new cluster.

use std::collections::BTreeMap;
use std::path::Path;

use admin::text_files::read_text;
use anyhow::{Context as _, Result};
use config::metadata_version;
use metadata::features::KAFKA_FEATURES;
use storage::{RealFileSystem, write_file_atomically};

const NAME: &str = "klamm.bootstrap.version";

/// Stores `level`. Without one, deletes the file of an earlier format.
pub(crate) fn write(directory: &Path, level: Option<u16>) -> Result<()> {
    let path = directory.join(NAME);
    let failed = || format!("can't write {}", path.display());
    match level {
        Some(level) => {
            write_file_atomically(&RealFileSystem, &path, format!("{level}\n").as_bytes()).with_context(failed)
        }
        None if path.exists() => std::fs::remove_file(&path).with_context(failed),
        None => Ok(()),
    }
}

/// The feature levels of a new cluster, if the file exists. The other features have their defaults.
pub(crate) fn read(directory: &Path) -> Result<Option<BTreeMap<String, u16>>> {
    let path = directory.join(NAME);
    if !path.is_file() {
        return Ok(None);
    }
    let level = read_text(&path)?.trim().parse::<u16>();
    let level = level.with_context(|| format!("{} is damaged: delete it", path.display()))?;
    let defaults = KAFKA_FEATURES.iter().map(|it| (it.name.to_owned(), it.default_level()));
    let mut levels: BTreeMap<String, u16> = defaults.collect();
    levels.insert(metadata_version::FEATURE.to_owned(), level);
    Ok(Some(levels))
}
