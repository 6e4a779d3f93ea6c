//! `klamm dev --bucket`: a directory as the cluster's bucket.

use std::fs;
use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use processes::LocalCluster;
use terminal::output::note;
use types::shell;

/// The active controller's log line, which has the point's time.
const RESTORING: &str = "restoring the cluster from the bucket";

/// Creates the directory, and returns the properties that make it the bucket. Blank nodes return to its latest point.
pub(super) fn properties(directory: &Path, data: &Path, nodes: u16) -> Result<Vec<String>> {
    let absolute = fs::create_dir_all(directory).and_then(|()| fs::canonicalize(directory));
    let absolute = absolute.with_context(|| format!("can't create {}", directory.display()))?;
    let data = fs::canonicalize(data)?;
    ensure!(
        !absolute.starts_with(&data) && !data.starts_with(&absolute),
        "--bucket needs a directory of its own, beside {}",
        data.display()
    );
    Ok(vec![
        format!("klamm.bucket.url=file://{}", absolute.display()),
        "klamm.bucket.copy=true".to_owned(),
        // Each run may have other ports.
        "klamm.bucket.restore=latest,any-address".to_owned(),
        format!("klamm.bucket.restore.brokers={nodes}"),
        // Short intervals show each effect within seconds.
        "klamm.bucket.point.interval.ms=2000".to_owned(),
        "remote.log.manager.task.interval.ms=1000".to_owned(),
        "log.retention.check.interval.ms=5000".to_owned(),
    ])
}

/// The commands to try, for the startup message.
pub(super) fn hints(directory: &Path, data: &Path, is_ephemeral: bool) -> String {
    let absolute = std::path::absolute(directory).unwrap_or_else(|_| directory.to_owned());
    let delete = if is_ephemeral {
        String::new()
    } else {
        format!(" delete {},", data.display())
    };
    format!(
        "  klamm bucket describe --override {}\n\n\
         Try a restore: press Ctrl-C,{delete} and repeat this command. There is a restore point every 2 s, and one at the stop.",
        shell::word(&format!("klamm.bucket.url=file://{}", absolute.display()))
    )
}

/// Says to which time a cluster that began without data was restored, if it was.
pub(super) fn note_restore(cluster: &LocalCluster) {
    let time_in = |id| {
        let log = fs::read_to_string(cluster.log_file(id)).ok()?;
        let (_, rest) = log
            .lines()
            .rfind(|line| line.contains(RESTORING))?
            .split_once(" time=")?;
        Some(rest.split(' ').next()?.trim_matches('"').to_owned())
    };
    if let Some(time) = (1..=cluster.nodes().len()).filter_map(time_in).max() {
        note(&format!("restored to {time} from the bucket"));
    }
}
