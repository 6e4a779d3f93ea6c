//! Reads what brokers have found in their logs, and which of their logins to other nodes fail.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::Result;
use metadata::MOVE_UNCHECKED;
use metadata::proto::{Finding, FindingKind, Findings, Message};
use serde::Serialize;
use wire::messages::DescribeLogDirsResponse;
use wire::{FAILED_LOGINS_TAG, FINDINGS_TAG};

use super::description::{NodeDescription, describe_brokers};
use crate::connection::{Cluster, Connection};

/// A broker that hangs delays a check before another command by at most this time.
const ANSWER_WITHIN: Duration = Duration::from_secs(3);

/// The `wanted` brokers with their findings. A broker that is down, or doesn't tell them, has no log directories.
pub async fn ask_findings(
    connection: &Connection,
    cluster: &mut Cluster,
    wanted: impl Fn(i32) -> bool,
) -> Result<Vec<NodeDescription>> {
    let mut description = describe_brokers(cluster).await?;
    description.nodes.retain(|node| wanted(node.id));
    let hasty = connection.redirected(connection.bootstrap(), connection.timeout().min(ANSWER_WITHIN));
    description.add_log_dirs(&hasty).await;
    Ok(description.nodes)
}

/// The findings in a broker's response. Apache Kafka and releases before 0.3 send none.
pub fn findings_in(response: &DescribeLogDirsResponse) -> Vec<Finding> {
    report_in(response).findings
}

/// The findings, and the broker's progress with the bucket.
pub(super) fn report_in(response: &DescribeLogDirsResponse) -> Findings {
    let bytes = response.unknown_tagged_fields.get(&FINDINGS_TAG);
    let decoded = bytes.and_then(|bytes| Findings::decode(bytes.clone()).ok());
    decoded.unwrap_or_default()
}

/// The address and the reason for each node that refuses the broker's login.
pub(super) fn failed_logins_in(response: &DescribeLogDirsResponse) -> Vec<String> {
    let bytes = response.unknown_tagged_fields.get(&FAILED_LOGINS_TAG);
    let text = bytes.map(|bytes| String::from_utf8_lossy(bytes)).unwrap_or_default();
    text.lines().map(str::to_owned).collect()
}

/// A log that a broker has set aside.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct AsideLog {
    /// The topic's name.
    pub topic: String,
    /// `None` if the log's `partition.metadata` was missing or invalid.
    pub topic_id: Option<String>,
    /// The partition's number.
    pub partition: i32,
    /// The broker that holds the log.
    pub broker: i32,
    /// The log's directory.
    pub path: String,
    /// The log's size.
    pub size_bytes: u64,
    /// Why the broker has set the log aside.
    pub reason: String,
}

impl AsideLog {
    /// `None` for a finding of another kind.
    pub fn of(broker: i32, finding: &Finding) -> Option<Self> {
        (finding.kind() == FindingKind::LogSetAside).then(|| Self {
            topic: finding.topic.clone(),
            topic_id: Some(finding.topic_id.clone()).filter(|id| !id.is_empty()),
            partition: finding.partition,
            broker,
            path: finding.path.clone(),
            size_bytes: finding.size_bytes,
            reason: finding.reason.clone(),
        })
    }

    /// Whether the log only waits for the remaining replicas to check their copies.
    pub fn is_pending(&self) -> bool {
        self.reason.starts_with(MOVE_UNCHECKED)
    }

    /// The topic id as `--id` takes it.
    pub fn id_text(&self) -> &str {
        self.topic_id.as_deref().unwrap_or("unknown")
    }
}

/// The distinct values of one field of the logs, in order.
pub fn distinct<'a, T: Ord>(logs: &[&'a AsideLog], field: impl Fn(&'a AsideLog) -> T) -> Vec<T> {
    let values: BTreeSet<T> = logs.iter().map(|log| field(log)).collect();
    values.into_iter().collect()
}
