//! An empty file that says that a node last started without `klamm.bucket.copy`.
//!
//! `klamm bucket check` reads settings that may have been edited since. With this file, it knows that no restore point
//! can be expected yet. Without it, an empty bucket fails the check, so a lost file can't hide a missing backup.

use std::fs;
use std::path::PathBuf;

use config::ServerConfig;

fn path(config: &ServerConfig) -> PathBuf {
    let first = config.log_dirs.first().filter(|_| config.roles.broker);
    first.unwrap_or(&config.metadata_log_dir).join("klamm.no.backup")
}

/// Creates or deletes the file. The node must hold the lock on its directories.
pub(crate) fn update(config: &ServerConfig) {
    // A full or failed directory is reported elsewhere, and must not prevent the start.
    let _ = if config.bucket.as_ref().is_some_and(|bucket| bucket.copy) {
        fs::remove_file(path(config))
    } else {
        fs::write(path(config), "")
    };
}

pub(crate) fn exists(config: &ServerConfig) -> bool {
    path(config).exists()
}
