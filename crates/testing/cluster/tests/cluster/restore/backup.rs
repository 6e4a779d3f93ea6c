//! A bucket that several clusters use one after the other.

use std::fs;
use std::path::PathBuf;
use std::time::UNIX_EPOCH;

use cluster::{Cluster, ClusterBuilder, wait_until};
use tempfile::TempDir;

use crate::mirrors::sites::Site;

pub(super) const RESTORE: &str = "klamm.bucket.restore";

pub(super) struct Backup(TempDir);

impl Backup {
    pub(super) fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    pub(super) fn url(&self) -> String {
        format!("file://{}", self.0.path().display())
    }

    /// Nodes that copy everything to this bucket.
    pub(super) fn behind(&self, nodes: ClusterBuilder) -> ClusterBuilder {
        nodes
            .property("klamm.bucket.url", &self.url())
            .property("klamm.bucket.copy", "true")
            .property("klamm.bucket.point.interval.ms", "100")
            .property("remote.log.manager.task.interval.ms", "50")
            .property("share.coordinator.state.topic.num.partitions", "1")
            .property("log.retention.ms", "-1")
    }

    /// The objects of one kind in all generations, without unfinished uploads.
    pub(super) fn objects(&self, kind: &str) -> impl Iterator<Item = PathBuf> {
        let generations = fs::read_dir(&self.0).unwrap().flatten();
        let files = generations.flat_map(move |generation| fs::read_dir(generation.path().join(kind)));
        let finished = files
            .flatten()
            .flatten()
            .filter(|file| !file.file_name().to_string_lossy().contains('#'));
        finished.map(|file| file.path())
    }

    /// Waits for an object of one kind that contains `text`, and returns all of them.
    pub(super) fn objects_with(&self, kind: &str, text: &str) -> Vec<PathBuf> {
        let has_text = |path: &PathBuf| String::from_utf8_lossy(&fs::read(path).unwrap()).contains(text);
        let found = || Ok(Some(Vec::from_iter(self.objects(kind).filter(has_text))).filter(|all| !all.is_empty()));
        wait_until(text, 60, found).unwrap()
    }

    /// Waits for a point with all that has happened so far. Returns its time and its generation.
    pub(super) fn next_point(&self) -> (u128, String) {
        self.next_point_of(|_| true)
    }

    pub(super) fn next_point_of(&self, is_generation: impl Fn(&str) -> bool) -> (u128, String) {
        let now = UNIX_EPOCH.elapsed().unwrap().as_millis();
        let if_new = |path: PathBuf| {
            let (name, _) = path.file_name()?.to_str()?.split_once("_complete_")?;
            let time = name.split_once('_')?.1.parse().ok().filter(|time| *time > now)?;
            Some((
                time,
                path.iter()
                    .nth_back(2)?
                    .to_str()
                    .filter(|name| is_generation(name))?
                    .to_owned(),
            ))
        };
        wait_until("a point", 60, || Ok(self.objects("points").find_map(if_new))).unwrap()
    }

    /// Loses all disks after the next point.
    pub(super) fn lose(&self, site: &mut Site) {
        self.next_point();
        site.0.kill9_all().unwrap();
        site.0.nodes().iter().for_each(|node| node.wipe().unwrap());
    }
}

/// Kills the nodes that run, and starts all with one more setting.
pub(super) fn restart_with(cluster: &mut Cluster, key: &str, value: &str) {
    cluster.kill9_all().unwrap();
    cluster
        .nodes()
        .iter()
        .for_each(|node| node.set_property(key, value).unwrap());
    cluster.start_all().unwrap();
}

/// Waits until any node has logged `text`.
#[track_caller]
pub(super) fn comes_to_log(cluster: &Cluster, text: &str) {
    let logged = || {
        Ok(cluster
            .nodes()
            .iter()
            .any(|node| node.log().contains(text))
            .then_some(()))
    };
    wait_until(text, 60, logged).unwrap();
}
