//! Turns what brokers have found in their logs into problems for `klamm cluster describe`.

use metadata::proto::{Finding, FindingKind, Findings, Message};
use wire::FINDINGS_TAG;
use wire::messages::DescribeLogDirsResponse;

use super::care::{Care, CareKind};

/// The findings in a broker's response. Apache Kafka and releases before 0.3 send none.
pub(crate) fn findings_in(response: &DescribeLogDirsResponse) -> Vec<Finding> {
    let bytes = response.unknown_tagged_fields.get(&FINDINGS_TAG);
    let decoded = bytes.and_then(|bytes| Findings::decode(bytes.clone()).ok());
    decoded.unwrap_or_default().findings
}

/// The problem for one finding of broker `id`.
pub(super) fn care_for(id: i32, finding: &Finding) -> Care {
    let Finding {
        topic,
        partition,
        reason,
        ..
    } = finding;
    let kind = match finding.kind() {
        FindingKind::LogSetAside => CareKind::LogSetAside,
        FindingKind::RecordsDamaged => CareKind::RecordsDamaged,
        FindingKind::ReplicaStuck | FindingKind::Unknown => CareKind::ReplicaStuck,
    };
    Care {
        kind,
        problem: format!("{topic}-{partition} on broker {id}: {reason}"),
        next: format!("see the log of node {id}"),
    }
}
