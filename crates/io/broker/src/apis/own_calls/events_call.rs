//! The call for the cluster's recent events. It arrives in a tagged field of DescribeCluster.

use bytes::Bytes;
use metadata::proto::{EventsCall, EventsReply, Message};
use types::ErrorCode;
use wire::OwnCall as _;
use wire::messages::DescribeClusterResponse;

use crate::apis::access::RequestAccess;
use crate::clients::ClientConnection;
use crate::context::BrokerContext;

/// It bounds the decoded list of kinds.
const CALL_BYTES_MAX: usize = 1_024;

pub(crate) fn handle(
    broker: &BrokerContext,
    client: &ClientConnection,
    access: &RequestAccess<'_>,
    call: Bytes,
) -> DescribeClusterResponse {
    let Some(Ok(call)) = (call.len() <= CALL_BYTES_MAX).then(|| EventsCall::decode(call)) else {
        return EventsCall::response(&EventsReply {
            error_code: ErrorCode::InvalidRequest.code().into(),
            ..EventsReply::default()
        });
    };
    let (image, principal) = (broker.shared.image.load(), format!("User:{}", client.principal.name));
    let mut reply = image.events().reply(&call, &principal, |operation, resource| {
        access.may_see(operation, resource)
    });
    reply.is_stale = !broker.session.borrow().open || broker.shared.lease.is_over();
    EventsCall::response(&reply)
}

#[cfg(test)]
mod tests {
    use access::{Operation, Resource};
    use metadata::proto::{ClusterEvent, EventKind};

    use super::*;
    use crate::apis::fixture::LoneBroker;

    async fn texts(lone: &LoneBroker) -> String {
        let response = lone.ask(1, &EventsCall::default().request()).await;
        let reply = EventsCall::reply_in(&response).unwrap().unwrap();
        reply.events.into_iter().map(|event| event.text).collect()
    }

    #[tokio::test]
    async fn each_permission_shows_its_own_events() {
        let lone = LoneBroker::secured(&[]).await;
        let event = |kind: EventKind, text: &str| ClusterEvent::new(kind, text);
        let steps = [
            (
                event(EventKind::Deletion, "a").of_topic("t"),
                Operation::Describe,
                Resource::topic("t"),
            ),
            (
                event(EventKind::Config, "b").of_topic("t"),
                Operation::DescribeConfigs,
                Resource::topic("t"),
            ),
            (
                event(EventKind::Group, "c").of_topic("t").of_group("g"),
                Operation::Describe,
                Resource::group("g"),
            ),
            (
                event(EventKind::Config, "d").of_group("g"),
                Operation::DescribeConfigs,
                Resource::group("g"),
            ),
            (event(EventKind::Access, "e"), Operation::Describe, Resource::CLUSTER),
            (
                event(EventKind::Config, "f"),
                Operation::DescribeConfigs,
                Resource::CLUSTER,
            ),
        ];
        for (offset, (event, ..)) in (0..).zip(steps.clone()) {
            lone.replay(ClusterEvent { offset, ..event }.into()).await;
        }
        let mut expected = String::new();
        for (event, operation, resource) in steps {
            lone.allow(operation, resource).await;
            expected.push_str(&event.text);
            assert_eq!(texts(&lone).await, expected);
        }
    }
}
