//! Reads what brokers have found in their logs, and which of their logins to other nodes fail.

use metadata::proto::{Finding, Findings, Message};
use wire::messages::DescribeLogDirsResponse;
use wire::{FAILED_LOGINS_TAG, FINDINGS_TAG};

/// The findings in a broker's response. Apache Kafka and releases before 0.3 send none.
pub(crate) fn findings_in(response: &DescribeLogDirsResponse) -> Vec<Finding> {
    let bytes = response.unknown_tagged_fields.get(&FINDINGS_TAG);
    let decoded = bytes.and_then(|bytes| Findings::decode(bytes.clone()).ok());
    decoded.unwrap_or_default().findings
}

/// The address and the reason for each node that refuses the broker's login.
pub(super) fn failed_logins_in(response: &DescribeLogDirsResponse) -> Vec<String> {
    let bytes = response.unknown_tagged_fields.get(&FAILED_LOGINS_TAG);
    let text = bytes.map(|bytes| String::from_utf8_lossy(bytes)).unwrap_or_default();
    text.lines().map(str::to_owned).collect()
}
