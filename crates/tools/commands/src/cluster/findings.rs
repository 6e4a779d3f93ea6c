//! Reads what brokers have found in their logs.

use metadata::proto::{Finding, Findings, Message};
use wire::FINDINGS_TAG;
use wire::messages::DescribeLogDirsResponse;

/// The findings in a broker's response. Apache Kafka and releases before 0.3 send none.
pub(crate) fn findings_in(response: &DescribeLogDirsResponse) -> Vec<Finding> {
    let bytes = response.unknown_tagged_fields.get(&FINDINGS_TAG);
    let decoded = bytes.and_then(|bytes| Findings::decode(bytes.clone()).ok());
    decoded.unwrap_or_default().findings
}
