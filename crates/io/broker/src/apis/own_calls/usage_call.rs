//! The call for the recent usage of this broker's clients. It arrives in a tagged field of DescribeCluster.

use access::{Operation, Resource};
use bytes::Bytes;
use metadata::proto::{Message, UsageCall, UsageReply, UsageView};
use types::ErrorCode;
use wire::OwnCall as _;
use wire::messages::DescribeClusterResponse;

use crate::apis::access::RequestAccess;
use crate::context::BrokerContext;

pub(crate) fn handle(broker: &BrokerContext, access: &RequestAccess<'_>, call: Bytes) -> DescribeClusterResponse {
    UsageCall::response(&reply(broker, access, call).unwrap_or_else(|error| UsageReply {
        error_code: error.code().into(),
        ..UsageReply::default()
    }))
}

fn reply(broker: &BrokerContext, access: &RequestAccess<'_>, call: Bytes) -> Result<UsageReply, ErrorCode> {
    access.check(Operation::Describe, Resource::CLUSTER)?;
    let call = UsageCall::decode(call).map_err(|_| ErrorCode::InvalidRequest)?;
    let view = UsageView::try_from(call.view).map_err(|_| ErrorCode::InvalidRequest)?;
    let (image, mut rates) = (broker.shared.image.load(), broker.usage.rates(view));
    let visible_name = |id| {
        let name = image.topic_by_id(id)?.name.as_str();
        access
            .may_see(Operation::Describe, Resource::topic(name))
            .then_some(name)
    };
    let mut rows = Vec::new();
    for (key, usage) in rates.rows {
        match key.topic.map(visible_name) {
            Some(None) => rates.others += usage,
            topic => rows.push(key.row(topic.flatten(), usage)),
        }
    }
    Ok(UsageReply {
        error_code: 0,
        rows,
        others: Some(rates.others),
        brokers: image.brokers().map(|registration| registration.id.0).collect(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::apis::fixture::{LoneBroker, topic_id_of};

    async fn ask(lone: &LoneBroker, view: i32) -> UsageReply {
        let response = lone.ask(1, &UsageCall { view }.request()).await;
        UsageCall::reply_in(&response).unwrap().unwrap()
    }

    #[tokio::test]
    async fn it_needs_describe_on_the_cluster_and_names_only_visible_topics() {
        let lone = LoneBroker::secured(&["open", "secret"]).await;
        let usage = &lone.context().usage;
        usage.on_request(&lone.client, "app");
        for topic in ["open", "secret", "deleted"] {
            usage.on_fetch(&lone.client, topic_id_of(topic), 100);
        }
        usage.on_connection_end(&lone.client);
        let refused = |error: ErrorCode| UsageReply {
            error_code: error.code().into(),
            ..UsageReply::default()
        };
        assert_eq!(ask(&lone, 0).await, refused(ErrorCode::ClusterAuthorizationFailed));

        lone.allow(Operation::Describe, Resource::CLUSTER).await;
        lone.allow(Operation::Describe, Resource::topic("open")).await;
        for view in [UsageView::Topic, UsageView::ClientTopic] {
            let reply = ask(&lone, view.into()).await;
            assert_eq!(Vec::from_iter(reply.rows.iter().map(|row| row.topic())), ["open"]);
            assert_eq!(reply.others.unwrap().bytes_out, 200.0);
        }
        let row = ask(&lone, 0).await.rows.remove(0);
        assert_eq!(
            [row.user(), row.client_id(), row.address()],
            ["ann", "app", "127.0.0.1"]
        );
        assert_eq!(ask(&lone, 99).await, refused(ErrorCode::InvalidRequest));
    }
}
