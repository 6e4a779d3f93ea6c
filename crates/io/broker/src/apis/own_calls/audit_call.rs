//! The call for what the topic of the audit trail doesn't have yet. It arrives in a tagged field of DescribeCluster.

use access::{Operation, Resource};
use metadata::audit::AUDIT_TOPIC;
use metadata::proto::{AuditCall, AuditReply};
use wire::OwnCall as _;
use wire::messages::DescribeClusterResponse;

use crate::apis::access::RequestAccess;
use crate::context::BrokerContext;

pub(crate) fn handle(broker: &BrokerContext, access: &RequestAccess<'_>) -> DescribeClusterResponse {
    AuditCall::response(&match access.check(Operation::Describe, Resource::topic(AUDIT_TOPIC)) {
        Ok(()) => AuditReply {
            is_stale: !broker.session.borrow().open || broker.shared.lease.is_over(),
            ..broker.shared.image.load().audit_status()
        },
        Err(error) => AuditReply {
            error_code: error.code().into(),
            ..AuditReply::default()
        },
    })
}
