//! Moves the metadata log when the operator points `metadata.log.dir` at another volume.
//!
//! Strimzi's own image deletes the log, which loses a voter's acknowledged records. Here one whole copy exists at each
//! moment, and the next start finishes an interrupted move. The quorum then checks the log like any copy (RAFT-11).

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use ::node::METADATA_LOG;
use anyhow::{Context as _, Result, anyhow};
use storage::{FileSystem as _, MetaProperties, RealFileSystem};
use types::{DirectoryId, random_uuid};

/// The whole log on its old volume, while it is copied.
const LEAVING: &str = "klamm.metadata.leaving";
/// A copy that is being written or deleted.
const PARTIAL: &str = "klamm.metadata.partial";

/// Brings the metadata log from one of `directories` to `wanted`.
pub(super) fn follow(directories: &[PathBuf], wanted: &Path) -> Result<()> {
    let failed = |old: &Path| format!("can't move the metadata log out of {}", old.display());
    if let Some(old) = holder(directories, LEAVING)? {
        let new = holder(directories, METADATA_LOG)?.unwrap_or(wanted);
        arrive(old, new).with_context(|| failed(old))?;
    }
    if let Some(old) = holder(directories, METADATA_LOG)?.filter(|old| *old != wanted) {
        leave(old)
            .and_then(|()| arrive(old, wanted))
            .with_context(|| failed(old))?;
    }
    for directory in directories {
        remove_partial(directory).with_context(|| format!("can't delete {PARTIAL} in {}", directory.display()))?;
    }
    Ok(())
}

/// The directory that has a log under this name. Kafka's logs lack the file `identity`, and the node refuses them later.
fn holder<'a>(directories: &'a [PathBuf], name: &str) -> Result<Option<&'a Path>> {
    let mut found: Option<&Path> = None;
    for directory in directories {
        let holds = directory.join(name).join("identity").try_exists();
        if holds.with_context(|| format!("can't read {}", directory.display()))?
            && let Some(other) = found.replace(directory.as_path())
        {
            return Err(two_logs(other, directory));
        }
    }
    Ok(found)
}

fn two_logs(one: &Path, other: &Path) -> anyhow::Error {
    let (one, other) = (one.display(), other.display());
    anyhow!("both {one} and {other} hold a metadata log: remove the volume with the older one from the KafkaNodePool")
}

fn leave(old: &Path) -> Result<()> {
    // After a forced deletion of the pod, its node may still run.
    let _lock = RealFileSystem
        .lock(&old.join(METADATA_LOG).join("lock"))
        .context("can't lock it")?;
    // The directory's id is the voter's, and moves with the log.
    if let Some(mut ids) = MetaProperties::read(&RealFileSystem, old)? {
        ids.directory_id = Some(DirectoryId(random_uuid(rand::random)));
        ids.write(&RealFileSystem, old)?;
    }
    Ok(rename(old, METADATA_LOG, LEAVING)?)
}

fn arrive(old: &Path, new: &Path) -> Result<()> {
    let identity = new.join(METADATA_LOG).join("identity");
    if !identity.try_exists()? {
        remove_partial(new)?;
        copy(&old.join(LEAVING), &new.join(PARTIAL))?;
        rename(new, PARTIAL, METADATA_LOG)?;
    }
    // A start without the old volume has made a new log, which is no copy (promise KEEP).
    if fs::read(identity)? != fs::read(old.join(LEAVING).join("identity"))? {
        return Err(two_logs(old, new));
    }
    remove_partial(old)?;
    rename(old, LEAVING, PARTIAL)?;
    tracing::info!(from = %old.display(), to = %new.display(), "moved the metadata log");
    Ok(())
}

fn copy(from: &Path, to: &Path) -> io::Result<()> {
    let found = fs::metadata(from)?;
    if found.is_dir() {
        fs::create_dir(to)?;
        fs::set_permissions(to, found.permissions())?;
        for entry in fs::read_dir(from)? {
            let name = entry?.file_name();
            copy(&from.join(&name), &to.join(&name))?;
        }
    } else {
        fs::copy(from, to)?;
    }
    File::open(to)?.sync_all()
}

fn rename(directory: &Path, from: &str, to: &str) -> io::Result<()> {
    fs::rename(directory.join(from), directory.join(to))?;
    File::open(directory)?.sync_all()
}

fn remove_partial(directory: &Path) -> io::Result<()> {
    let partial = directory.join(PARTIAL);
    if partial.exists() {
        fs::remove_dir_all(partial)
    } else {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Two volumes with logs, each given by its volume, its name and its content.
    fn volumes(logs: &[(usize, &str, &str)]) -> (tempfile::TempDir, [PathBuf; 2]) {
        let folder = tempfile::tempdir().unwrap();
        let volumes = ["0", "1"].map(|name| folder.path().join(name));
        for volume in &volumes {
            fs::create_dir(volume).unwrap();
        }
        for (volume, name, content) in logs {
            let log = volumes[*volume].join(name);
            fs::create_dir_all(log.join("inner")).unwrap();
            fs::write(log.join("identity"), content).unwrap();
            fs::write(log.join("inner/records"), content).unwrap();
        }
        (folder, volumes)
    }

    fn records(volume: &Path) -> String {
        fs::read_to_string(volume.join(METADATA_LOG).join("inner/records")).unwrap()
    }

    #[test]
    fn a_move_is_finished_or_taken_back_after_each_step() {
        for step in [
            vec![(0, METADATA_LOG, "whole")],
            vec![(0, LEAVING, "whole"), (1, PARTIAL, "wh")],
            vec![(0, LEAVING, "whole"), (1, METADATA_LOG, "whole")],
            vec![(0, PARTIAL, "wh"), (1, METADATA_LOG, "whole")],
        ] {
            for wanted in [0, 1] {
                let (_folder, volumes) = volumes(&step);
                follow(&volumes, &volumes[wanted]).unwrap();
                assert_eq!(records(&volumes[wanted]), "whole", "{step:?}");
                let left = volumes.iter().flat_map(|volume| fs::read_dir(volume).unwrap());
                assert_eq!(left.count(), 1, "{step:?}");
            }
        }
    }

    #[test]
    fn of_two_logs_none_is_chosen() {
        for name in [METADATA_LOG, LEAVING] {
            let (_folder, volumes) = volumes(&[(0, name, "one"), (1, METADATA_LOG, "other")]);
            let error = follow(&volumes, &volumes[1]).unwrap_err();
            assert!(error.root_cause().to_string().starts_with("both"), "{error:#}");
            assert!(volumes[0].join(name).exists());
            assert_eq!(records(&volumes[1]), "other");
        }
    }
}
