//! Turns mirrors with failed partitions into problems for `klamm cluster describe`.

use anyhow::Result;

use super::care::{Care, CareKind};
use crate::connection::Cluster;
use crate::mirrors::{Call, MirrorError, MirrorStatus, NoArguments, State, reply_in, request_for, some_names};

/// There are none if the cluster can't mirror.
pub(super) async fn failed_mirrors(cluster: &mut Cluster) -> Result<Vec<Care>> {
    let response = cluster.call(&request_for("", "", Call::Describe(NoArguments {}))).await;
    let cannot_mirror = |error: &MirrorError| matches!(error, MirrorError::Unsupported);
    let reply = match reply_in(&response?) {
        Err(error) if error.downcast_ref().is_some_and(cannot_mirror) => return Ok(Vec::new()),
        reply => reply?,
    };
    let mirrors = reply.mirrors.into_iter().map(MirrorStatus::from);
    let problems = mirrors.filter(|mirror| mirror.state == State::Failed).map(|mirror| {
        let failed = mirror.topics.iter().filter(|topic| topic.state == State::Failed);
        let topics = some_names(&Vec::from_iter(failed.map(|topic| &topic.name)));
        Care {
            kind: CareKind::MirrorFailed,
            problem: format!("mirror {} no longer follows its source in {topics}", mirror.name),
            next: format!("`klamm mirror describe {}` shows the cause", mirror.name),
        }
    });
    Ok(problems.collect())
}
