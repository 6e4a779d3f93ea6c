//! The set-aside logs of a broker that is drained. No drain moves them, and they may hold the only copy of some records.

use anyhow::Result;
use metadata::MOVE_UNCHECKED;

use super::description::{LogDirState, NodeDescription};
use super::findings::{AsideLog, ask_findings};
use crate::connection::{Cluster, Connection};
use crate::printable::printable;

/// The maximum number of logs to name.
const NAMED: usize = 10;

/// What stays on a broker's disks without its replicas.
#[derive(Debug)]
pub struct LeftBehind {
    broker: i32,
    /// The logs that wait for the operator.
    pub logs: Vec<AsideLog>,
    /// Whether the broker has records that it gives up by itself: those of replicas, also of moved ones.
    pub is_unsettled: bool,
    /// Whether the broker has answered for all its log directories.
    is_known: bool,
}

impl LeftBehind {
    /// Asks the broker.
    pub async fn ask(connection: &Connection, cluster: &mut Cluster, broker: i32) -> Result<Self> {
        Ok(Self::of(
            broker,
            &ask_findings(connection, cluster, |id| id == broker).await?,
        ))
    }

    /// Reads the broker's entry in `nodes`.
    pub fn of(broker: i32, nodes: &[NodeDescription]) -> Self {
        let unknown = NodeDescription::default();
        let node = nodes.iter().find(|node| node.id == broker).unwrap_or(&unknown);
        let logs = node.findings.iter().filter_map(|finding| AsideLog::of(broker, finding));
        let (moved, logs): (Vec<_>, Vec<_>) = logs.partition(|log| log.reason == MOVE_UNCHECKED);
        Self {
            broker,
            logs,
            is_unsettled: !moved.is_empty() || node.log_dirs.iter().any(|it| it.stored_bytes > 0),
            is_known: !node.log_dirs.is_empty() && node.log_dirs.iter().all(|it| it.state != LogDirState::Offline),
        }
    }

    /// Names the logs, if there are any.
    pub fn obstacle(&self) -> Option<String> {
        let (broker, count) = (self.broker, self.logs.len());
        let mut lines = vec![format!(
            "broker {broker} has {count} log(s) that are set aside, and no drain moves them:"
        )];
        for log in self.logs.iter().take(NAMED) {
            let line = format!("  {}-{} in {}: {}", log.topic, log.partition, log.path, log.reason);
            lines.push(printable(&line).into_owned());
        }
        lines.push("Rescue or discard them before you remove the broker: see `klamm log list`.".to_owned());
        (count > 0).then(|| lines.join("\n"))
    }

    /// Why the broker's disks may still be needed.
    pub fn warning(&self) -> Option<String> {
        let unknown = format!(
            "It is unknown whether broker {} has logs that are set aside. Look for `*-stray` before you discard its disks.",
            self.broker
        );
        self.obstacle().or((!self.is_known).then_some(unknown))
    }
}
