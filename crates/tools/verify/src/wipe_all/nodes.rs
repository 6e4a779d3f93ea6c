//! The test cluster of a run with wipes.
//!
//! Nothing else can be harmed: the nodes' folder must be empty at the start, and the run has a new folder in the bucket.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use commands::is_ready;
use history::Property;
use processes::{LocalCluster, NodeProcess};
use rustix::process::Signal;
use serde::Deserialize;
use terminal::progress::Progress;
use terminal::stop_signal::StopSignal;

use super::notes::now_ms;
use crate::chaos_args::ChaosArgs;
use crate::probe::{Violation, until};
use crate::test_cluster::{TestCluster, lock, make_folder};

const URL: &str = "klamm.bucket.url";
const POINT_INTERVAL: &str = "klamm.bucket.point.interval.ms";
/// The user may change these. Uploads are frequent, so that each restore needs both pieces and journals.
const DEFAULTS: [&str; 2] = [
    "klamm.bucket.point.interval.ms=10000",
    "remote.log.manager.task.interval.ms=1000",
];
/// With these keys, the nodes would have files that the run doesn't own, or wouldn't return to the newest point.
const RESERVED: [&str; 5] = [
    "log.dirs",
    "log.dir",
    "metadata.log.dir",
    "klamm.bucket.copy",
    "klamm.bucket.restore",
];

/// The nodes that this command has started.
pub(crate) struct Nodes {
    pub(crate) own: TestCluster,
    pub(super) point_interval: Duration,
    cluster: Arc<Mutex<LocalCluster>>,
    overrides: Vec<String>,
    /// The run's folder in a bucket of the user.
    foreign_url: Option<String>,
}

/// A part of the output of `klamm bucket describe`.
#[derive(Deserialize)]
struct Described {
    generations: Vec<Generation>,
}

#[derive(Deserialize)]
struct Generation {
    points: Vec<Point>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Point {
    time_ms: i64,
    complete: bool,
}

impl Nodes {
    /// Starts the nodes with their files in `data`.
    pub(crate) fn start(
        data: &Path,
        run: u64,
        chaos: &ChaosArgs,
        stop: &StopSignal,
        progress: &mut Progress,
    ) -> Result<Self> {
        let overrides = prepare(data, run, &chaos.overrides)?;
        let interval = value_of(&overrides, POINT_INTERVAL).and_then(|text| text.parse().ok());
        let interval = interval.with_context(|| format!("{POINT_INTERVAL} must be a number of milliseconds"))?;
        bucket_command("check --access-only", &overrides)?;
        let own = TestCluster::start(data, chaos, &overrides, false, stop, progress)?;
        Ok(Self {
            cluster: own.cluster.clone().context("there is no test cluster")?,
            own,
            point_interval: Duration::from_millis(interval),
            foreign_url: value_of(&chaos.overrides, URL)
                .and(value_of(&overrides, URL))
                .map(str::to_owned),
            overrides,
        })
    }

    pub(super) fn count(&self) -> usize {
        lock(&self.cluster).nodes().len()
    }

    /// Freezes all nodes first, so that none reacts to the death of another. Returns that moment.
    pub(super) fn kill(&self) -> Result<i64> {
        self.ensure_none_exited()?;
        self.each(|node| node.signal(Signal::STOP))?;
        let frozen_ms = now_ms();
        self.each(NodeProcess::kill).map(|()| frozen_ms)
    }

    pub(super) fn wipe(&self) -> Result<()> {
        self.each(|node| node.wipe())
    }

    pub(super) fn restart(&self, within: Duration, stop: impl Fn() -> bool) -> Result<()> {
        self.each(NodeProcess::start)?;
        until(within, stop, || {
            self.ensure_none_exited()?;
            self.each(|node| {
                ensure!(is_ready(node.http_address()), "node {} isn't ready", node.id());
                Ok(())
            })
        })
    }

    pub(super) fn ensure_none_exited(&self) -> Result<()> {
        match lock(&self.cluster).ended()? {
            Some((id, status)) => bail!(Violation(Property::Live1, format!("node {id} exited with {status}"))),
            None => Ok(()),
        }
    }

    /// The time of the newest complete point.
    pub(super) fn newest_point(&self) -> Result<i64> {
        let described: Described = serde_json::from_slice(&bucket_command("describe", &self.overrides)?)?;
        let points = described.generations.iter().flat_map(|generation| &generation.points);
        let newest = points.filter(|point| point.complete).map(|point| point.time_ms).max();
        newest.context("the bucket has no complete point")
    }

    /// Says what the run leaves behind.
    pub(super) fn finish(&self, has_passed: bool, progress: &mut Progress) {
        if !has_passed {
            self.own.keep();
            progress.say(&format!(
                "the nodes' data and logs: {}",
                lock(&self.cluster).data().display()
            ));
        }
        if let Some(url) = &self.foreign_url {
            progress.say(&format!("the run's objects stay in {url} until you delete them"));
        }
    }

    fn each(&self, act: impl Fn(&mut NodeProcess) -> Result<()>) -> Result<()> {
        let count = i32::try_from(self.count())?;
        (1..=count).try_for_each(|id| act(lock(&self.cluster).node(id)?))
    }
}

/// Creates the run's folders, and returns the properties of every node. Later ones win.
fn prepare(data: &Path, run: u64, given: &[String]) -> Result<Vec<String>> {
    for key in RESERVED {
        let variable = format!("KAFKA_{}", key.to_uppercase().replace('.', "_"));
        ensure!(
            value_of(given, key).is_none() && std::env::var_os(&variable).is_none(),
            "--chaos wipe-all chooses {key} itself: remove it from --override, and unset {variable}"
        );
    }
    make_folder(data)?;
    ensure!(
        fs::read_dir(data)?.next().is_none(),
        "--chaos wipe-all deletes files in {}, so it must be empty: choose another --out or --data",
        data.display()
    );
    let url = match value_of(given, URL) {
        Some(url) => format!("{}/klamm-verify-{run:x}", url.trim_end_matches('/')),
        None => format!("file://{}/bucket", fs::canonicalize(data)?.display()),
    };
    if let Some(folder) = url.strip_prefix("file://").filter(|folder| folder.starts_with('/')) {
        fs::create_dir(folder).with_context(|| format!("can't create {folder}"))?;
    }
    let mut all = Vec::from(DEFAULTS.map(str::to_owned));
    // Without a seal, the users of a secured cluster wouldn't be restored.
    all.push(format!("klamm.bucket.seal.key={:032x}", rand::random::<u128>()));
    all.extend_from_slice(given);
    all.extend(["klamm.bucket.copy=true", "klamm.bucket.restore=latest"].map(str::to_owned));
    all.push(format!("{URL}={url}"));
    Ok(all)
}

fn value_of<'a>(properties: &'a [String], key: &str) -> Option<&'a str> {
    let mut pairs = properties.iter().filter_map(|property| property.split_once('='));
    pairs
        .rfind(|(name, _)| name.trim() == key)
        .map(|(_, value)| value.trim())
}

/// Runs `klamm bucket`, and returns its JSON. An error omits the arguments, because they may hold keys.
fn bucket_command(name: &str, overrides: &[String]) -> Result<Vec<u8>> {
    let output = Command::new(std::env::current_exe()?)
        .arg("bucket")
        .args(name.split(' '))
        .args(["--output", "json"])
        .args(overrides.iter().flat_map(|property| ["--override", property]))
        .output()
        .with_context(|| format!("can't run `klamm bucket {name}`"))?;
    ensure!(
        output.status.success(),
        "`klamm bucket {name}` fails: {}",
        String::from_utf8_lossy(&output.stderr).trim()
    );
    Ok(output.stdout)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_run_has_a_folder_of_its_own_in_the_bucket() {
        let data = tempfile::tempdir().unwrap();
        let all = prepare(data.path(), 0xab, &[format!("{URL} = s3://backup/production/")]).unwrap();
        assert_eq!(value_of(&all, URL), Some("s3://backup/production/klamm-verify-ab"));
        let all = prepare(data.path(), 0xab, &[]).unwrap();
        let own = fs::canonicalize(data.path().join("bucket")).unwrap();
        assert_eq!(value_of(&all, URL).unwrap(), format!("file://{}", own.display()));
    }

    #[test]
    fn folders_that_the_run_does_not_own_are_refused() {
        let data = tempfile::tempdir().unwrap();
        let refusal = |given: &[String]| prepare(data.path(), 1, given).unwrap_err().to_string();
        for key in RESERVED {
            assert!(refusal(&[format!("{key}=other")]).contains(key));
        }
        fs::create_dir(data.path().join("node1")).unwrap();
        assert!(refusal(&[]).contains("must be empty"));
    }
}
