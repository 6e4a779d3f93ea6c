//! Turns mirrors with failed partitions into problems for `klamm cluster describe`.

use super::care::{Care, CareKind};
use crate::connection::Cluster;
use crate::mirrors::{Call, MirrorStatus, NoArguments, State, reply_in, request_for, some_names};

/// There are none if the cluster can't mirror, or doesn't show its mirrors to this user.
pub(super) async fn failed_mirrors(cluster: &mut Cluster, bootstrap: &str) -> Vec<Care> {
    let response = cluster.call(&request_for("", "", Call::Describe(NoArguments {}))).await;
    let reply = response.and_then(|response| reply_in(&response)).unwrap_or_default();
    let mirrors = reply.mirrors.into_iter().map(MirrorStatus::from);
    let problems = mirrors.filter(|mirror| mirror.state == State::Failed).map(|mirror| {
        let failed = mirror.topics.iter().filter(|topic| topic.state == State::Failed);
        let topics = some_names(&Vec::from_iter(failed.map(|topic| &topic.name)));
        Care {
            kind: CareKind::MirrorFailed,
            problem: format!("mirror {} no longer follows its source in {topics}", mirror.name),
            next: format!("`klamm mirror describe {} -b {bootstrap}` shows the cause", mirror.name),
        }
    });
    problems.collect()
}
