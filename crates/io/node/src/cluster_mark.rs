//! The file `klamm.cluster.mark.file`, which tells a controller's first start from a start without its disks.
//!
//! DIR-2: a controller whose mark names a cluster takes no part in creating a cluster, unless the operator has accepted
//! the loss. It still joins a running cluster, so a replaced disk needs no operator. A volume that `/etc/fstab` lists, and that
//! isn't mounted, counts as a mark.

use std::io;
use std::path::Path;
use std::sync::Arc;

use config::ServerConfig;
use controller::raft::MetadataQuorum;
use storage::FileSystem;
use types::ClusterId;

use crate::environment::NodeEnvironment;

/// Why this node must not create a cluster if it has no metadata. `None` if it may.
pub(crate) fn refusal(config: &ServerConfig, environment: &NodeEnvironment) -> Option<String> {
    let restores = config.bucket.as_ref().is_some_and(|bucket| bucket.restore.is_some());
    if config.accepts_metadata_loss || restores {
        return None;
    }
    if let Some(point) = &environment.missing_mount {
        return Some(format!(
            "node {} has no metadata in {}, and the volume that /etc/fstab lists for {} isn't mounted. Mount it and \
             restart the node. To create an empty cluster without that volume, remove its line from /etc/fstab",
            config.node_id,
            config.metadata_log_dir.display(),
            point.display()
        ));
    }
    let path = config.cluster_mark_file.as_ref()?;
    let finding = match read(environment.file_system.as_ref(), path) {
        Ok(cluster) => format!("has been in cluster {}", cluster?),
        Err(error) => format!("can't read whether it has been in a cluster ({error})"),
    };
    let logs = config.log_dirs.iter().filter(|_| config.roles.broker);
    let others = logs.filter(|directory| **directory != config.metadata_log_dir);
    let directories: Vec<String> = std::iter::once(&config.metadata_log_dir)
        .chain(others)
        .map(|directory| directory.display().to_string())
        .collect();
    Some(format!(
        "node {} {finding}, but has no data of it in {}. Mount the disks and restart the node. To accept the loss and \
         create an empty cluster, delete {} on all controllers and restart them",
        config.node_id,
        directories.join(", "),
        path.display()
    ))
}

/// Writes the mark once the metadata has a cluster id. The quorum knows the id earlier, but a mark from before the
/// first commit would block a first start that was interrupted.
pub(crate) fn write_when_known(config: &ServerConfig, files: &Arc<dyn FileSystem>, quorum: &MetadataQuorum) {
    let Some(path) = config.cluster_mark_file.clone() else {
        return;
    };
    let (files, mut images) = (Arc::clone(files), quorum.images());
    tokio::spawn(async move {
        let known = images.wait_for(|applied| applied.image.cluster_id().is_some()).await;
        let Some(cluster) = known.ok().and_then(|applied| applied.image.cluster_id().cloned()) else {
            return;
        };
        if let Err(error) = write(files.as_ref(), &path, &cluster) {
            tracing::warn!(
                path = %path.display(),
                %error,
                effect = "a start without the disks may create a new cluster",
                hint = "set klamm.cluster.mark.file to a writable place outside the data volumes",
                "failed to write the cluster mark"
            );
        }
    });
}

fn read(files: &dyn FileSystem, path: &Path) -> io::Result<Option<ClusterId>> {
    let text = storage::read_text(files, path)?.unwrap_or_default();
    Ok(Some(ClusterId(text.trim().to_owned())).filter(|cluster| !cluster.0.is_empty()))
}

fn write(files: &dyn FileSystem, path: &Path, cluster: &ClusterId) -> io::Result<()> {
    if read(files, path).is_ok_and(|found| found.as_ref() == Some(cluster)) {
        return Ok(());
    }
    // A bare file name has no directory to sync.
    let path = Path::new(".").join(path);
    if let Some(directory) = path.parent() {
        storage::create_dir_durably(files, directory)?;
    }
    storage::write_file_atomically(files, &path, format!("{cluster}\n").as_bytes())
}
