//! Reads what brokers have found in their logs, and which of their logins to other nodes fail.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::Result;
use metadata::AsideLog;
use metadata::proto::{Finding, Findings, Message};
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

/// The findings in a broker's response. Apache Kafka sends none.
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

/// The distinct values of one field of the logs, in order.
pub fn distinct<'a, T: Ord>(logs: &[&'a AsideLog], field: impl Fn(&'a AsideLog) -> T) -> Vec<T> {
    let values: BTreeSet<T> = logs.iter().map(|log| field(log)).collect();
    values.into_iter().collect()
}
