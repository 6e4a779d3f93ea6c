//! `klamm dev --ephemeral`: a cluster in a temporary directory.
//!
//! Its nodes make no syncs. A sync protects only against a power cut, which also ends the cluster. A killed node keeps
//! its records, because they stay in the page cache.

use std::path::{Component, Path, PathBuf};
use std::{fs, io};

use config::ServerConfig;
use storage::RealFileSystem;

/// With this property no record waits for the journal, and no topic is said to survive a power cut.
pub(super) const UNSYNCED: &str = "log.flush.interval.messages=9223372036854775807";

/// The path for a new cluster. Process ids repeat, for example in containers that share the temporary directory.
pub(super) fn new_directory() -> PathBuf {
    std::env::temp_dir().join(format!(
        "klamm-dev-{}-{:08x}",
        std::process::id(),
        rand::random::<u32>()
    ))
}

/// Whether all that the node stores is deleted with `data`. A bucket or an overridden directory outlives the cluster.
pub(super) fn keeps_nothing(config: &ServerConfig, data: &Path) -> bool {
    let Ok(data) = fs::canonicalize(data) else { return false };
    let is_inside = |path: &PathBuf| path.starts_with(&data) && !path.components().any(|it| it == Component::ParentDir);
    config.bucket.is_none() && config.log_dirs.iter().all(is_inside) && is_inside(&config.metadata_log_dir)
}

/// Makes this process a node of the ephemeral cluster that the process `dev` runs. `properties` is in its directory.
pub(crate) fn join_ephemeral(dev: u32, config: &ServerConfig, properties: &Path) -> io::Result<()> {
    if properties.parent().is_some_and(|data| keeps_nothing(config, data)) {
        tracing::info!("this node is ephemeral, and doesn't sync its files");
        RealFileSystem::skip_syncs_in_this_process();
    }
    platform::end_with_parent(dev)
}
