//! The call for a topic's latest failures of the schema check. It arrives in a tagged field of DescribeCluster.

use access::{Operation, Resource};
use bytes::Bytes;
use metadata::proto::{Message, MisfitsCall, MisfitsReply, RecentMisfit};
use types::ErrorCode;
use wire::OwnCall as _;
use wire::messages::DescribeClusterResponse;

use crate::apis::access::RequestAccess;
use crate::context::BrokerContext;

pub(crate) fn handle(broker: &BrokerContext, access: &RequestAccess<'_>, call: Bytes) -> DescribeClusterResponse {
    let misfits = recent(broker, access, call);
    MisfitsCall::response(&MisfitsReply {
        error_code: misfits.as_ref().err().map_or(0, |error| error.code().into()),
        misfits: misfits.unwrap_or_default(),
    })
}

fn recent(broker: &BrokerContext, access: &RequestAccess<'_>, call: Bytes) -> Result<Vec<RecentMisfit>, ErrorCode> {
    let call = MisfitsCall::decode(call).map_err(|_| ErrorCode::InvalidRequest)?;
    access.check(Operation::Describe, Resource::topic(&call.topic))?;
    let image = broker.shared.image.load();
    let topic = image.topic(&call.topic).ok_or(ErrorCode::UnknownTopicOrPartition)?;
    let mut misfits = broker.apis.misfits.recent(topic.id);
    if !access.may_see(Operation::DescribeConfigs, Resource::topic(&call.topic)) {
        for misfit in &mut misfits {
            misfit.principal.clear();
            misfit.host.clear();
        }
    }
    Ok(misfits)
}
