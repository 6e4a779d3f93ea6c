//! The active controller's first work in a cluster from an earlier release (LEVEL-1).
//!
//! Below `Level::OLDEST` the controller accepts no session and writes nothing, so the old release can still open all
//! data. It raises the level once no older node runs. A running node shows itself within a session timeout: a broker asks
//! for a session, and a controller answers or campaigns. A silent node doesn't prevent the raise. It can't do harm when it
//! returns, because it is refused (LEVEL-3), and it rejoins with its data when it gets a newer release.

use std::collections::BTreeMap;
use std::time::Duration;

use metadata::levels::{Level, Release};
use metadata::proto::AdoptClusterRequest;
use metadata::proto::control_request::Request;
use parking_lot::Mutex;
use rpc::LevelWait;
use rpc::proto::PeerHeader;
use tokio::time::{Instant, sleep};

use crate::service::Controller;

/// Pause between two looks for older nodes, and before a failed write is repeated.
const PAUSE: Duration = Duration::from_millis(100);

/// The nodes that have shown themselves with a release that lacks `Level::OLDEST`, by node id.
#[derive(Debug, Default)]
pub(crate) struct OldNodes(Mutex<BTreeMap<i32, Sighting>>);

#[derive(Debug)]
struct Sighting {
    release: String,
    at: Instant,
}

impl OldNodes {
    fn note(&self, node: i32, release: Release) {
        if release.newest < Level::OLDEST {
            let sighting = Sighting {
                release: release.name,
                at: Instant::now(),
            };
            self.0.lock().insert(node, sighting);
        }
    }

    /// Names the nodes that were seen within `timeout`. `None` if there is none.
    fn running(&self, timeout: Duration) -> Option<String> {
        let mut nodes = self.0.lock();
        nodes.retain(|_, seen| seen.at.elapsed() < timeout);
        let names = nodes
            .iter()
            .map(|(node, seen)| format!("node {node} runs release {}", seen.release));
        (!nodes.is_empty()).then(|| Vec::from_iter(names).join(", "))
    }
}

impl Controller {
    /// Notes a caller of this cluster, while its release could prevent the raise.
    pub(crate) fn note_caller(&self, header: Option<&PeerHeader>) {
        if self.image().has_old_level()
            && let Ok(header) = self.identity.check_cluster(header)
        {
            self.old_nodes
                .note(header.node_id, Release::from_message(header.release.as_ref()));
        }
    }

    /// Why this controller serves nothing while the level is old.
    pub(crate) fn adoption_obstacle(&self) -> String {
        let running = self.old_nodes.running(self.config.session_timeout);
        running.unwrap_or_else(|| "the active controller checks that no node older than release 0.5 runs".to_owned())
    }

    /// Returns when the cluster is adopted, or at once if it needn't be.
    pub(crate) async fn adopt_cluster(&self) {
        let level = self.image().level();
        while self.image().needs_adoption() {
            match self.submit(Request::AdoptCluster(AdoptClusterRequest {})).await {
                Ok(response) if response.error_code == 0 => {
                    tracing::info!(old_level = %level, level = %self.image().level(), "adopted a cluster from an earlier release");
                }
                Ok(_) | Err(_) => sleep(PAUSE).await,
            }
        }
    }

    /// Returns when no node is running that is too old for the raise, or at once if the level isn't old.
    pub(crate) async fn await_end_of_old_nodes(&self) {
        let (began, timeout, wait) = (Instant::now(), self.config.session_timeout, LevelWait::default());
        while let image = self.image()
            && image.has_old_level()
        {
            let mut may_hide = image
                .brokers()
                .any(|broker| Release::from_features(&broker.features).newest < Level::OLDEST);
            for member in self.member_releases().await {
                match member.release {
                    Some(release) => self
                        .old_nodes
                        .note(member.node_id, Release::from_message(Some(&release))),
                    None => may_hide = true,
                }
            }
            match self.old_nodes.running(timeout) {
                Some(obstacle) => wait.warn(image.level(), &obstacle),
                None if may_hide && began.elapsed() < timeout => {}
                None => return,
            }
            sleep(PAUSE).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn an_old_node_counts_as_running_until_it_has_been_silent_for_the_timeout() {
        let (nodes, timeout) = (OldNodes::default(), Duration::from_secs(2));
        nodes.note(1, Release::current());
        nodes.note(2, Release::previous());
        assert_eq!(nodes.running(timeout), None);
        for _ in 0..3 {
            nodes.note(3, Release::from_message(None));
            sleep(timeout / 2).await;
            assert_eq!(nodes.running(timeout).unwrap(), "node 3 runs release 0.1.0");
        }
        sleep(timeout / 2).await;
        assert_eq!(nodes.running(timeout), None);
    }
}
