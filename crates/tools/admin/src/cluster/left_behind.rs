//! The set-aside logs of a broker that is drained. No drain moves them, and they may hold the only copy of some records.

use anyhow::Result;

use super::description::{LogDirState, NodeDescription};
use super::{AsideLog, ask_findings};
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
    /// The logs that wait for the check of the remaining replicas.
    pending: Vec<AsideLog>,
    has_replicas: bool,
    has_answered: bool,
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
        let (pending, logs): (Vec<_>, Vec<_>) = logs.partition(AsideLog::is_pending);
        Self {
            broker,
            logs,
            pending,
            has_answered: !node.log_dirs.is_empty(),
            has_replicas: node.log_dirs.iter().any(|it| it.stored_bytes > 0),
            is_known: !node.log_dirs.is_empty() && node.log_dirs.iter().all(|it| it.state != LogDirState::Offline),
        }
    }

    /// What a drain still waits for after its moves. With `needs_answer`, that includes a broker that is silent.
    pub fn awaited(&self, needs_answer: bool) -> Option<String> {
        let broker = self.broker;
        if self.has_replicas || !self.pending.is_empty() {
            let logs = lines(&self.pending);
            return Some(format!(
                "waits for broker {broker} to give up the logs of its moved replicas{logs}"
            ));
        }
        (needs_answer && !self.has_answered)
            .then(|| format!("waits for broker {broker} to tell whether it has logs that are set aside"))
    }

    /// Names the logs, if there are any.
    pub fn obstacle(&self) -> Option<String> {
        let kinds = [
            (
                &self.logs,
                "are set aside, and no drain moves them",
                "Rescue or discard them",
            ),
            (&self.pending, "may still be the last good copy", "Wait for their check"),
        ];
        let texts = kinds.iter().filter(|(logs, ..)| !logs.is_empty()).map(|(logs, state, advice)| {
            format!(
                "broker {} has {} log(s) that {state}:{}\n{advice} before you remove the broker: see `klamm log list`.",
                self.broker, logs.len(), lines(logs)
            )
        });
        Some(texts.collect::<Vec<_>>().join("\n")).filter(|text| !text.is_empty())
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

/// A line for each of the first logs, each after a line break.
fn lines(logs: &[AsideLog]) -> String {
    let mut text = String::new();
    for log in logs.iter().take(NAMED) {
        let line = format!("{}-{} in {}: {}", log.topic, log.partition, log.path, log.reason);
        text.push_str("\n  ");
        text.push_str(&printable(&line));
    }
    text
}

#[cfg(test)]
mod tests {
    use metadata::MOVE_UNCHECKED;
    use metadata::proto::{Finding, FindingKind};

    use super::super::description::ClusterDescription;
    use super::super::set_aside::care_for_set_aside;
    use super::*;

    #[test]
    fn a_removal_waits_for_a_silent_broker_and_a_plain_drain_warns() {
        let left = LeftBehind::of(4, &[]);
        assert!(left.awaited(true).is_some());
        assert!(left.awaited(false).is_none() && left.warning().is_some());
    }

    #[test]
    fn a_pending_log_is_named_with_its_peer_and_the_advice_is_to_wait() {
        let finding = Finding {
            kind: FindingKind::LogSetAside.into(),
            topic: "t".to_owned(),
            reason: format!("{MOVE_UNCHECKED} (waits for broker 1)"),
            ..Finding::default()
        };
        let nodes = vec![NodeDescription {
            findings: vec![finding],
            ..NodeDescription::default()
        }];
        let left = LeftBehind::of(0, &nodes);
        let care = care_for_set_aside(&ClusterDescription {
            nodes,
            ..ClusterDescription::default()
        });
        let described = care.first().map(|care| format!("{} {}", care.problem, care.next));
        for text in [left.awaited(false), left.obstacle(), left.warning(), described].map(Option::unwrap) {
            assert!(
                text.contains("t-0") && text.contains("waits for broker 1") && !text.contains("discard"),
                "{text}"
            );
        }
    }
}
