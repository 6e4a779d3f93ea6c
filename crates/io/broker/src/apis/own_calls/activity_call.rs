//! The call for the activity of groups, and for throttled consumers. It arrives in a tagged field of DescribeCluster.

use std::collections::BTreeSet;

use access::{Operation, Resource};
use bytes::Bytes;
use coordinator::GroupRequest;
use futures::future::join_all;
use metadata::proto::{
    ActivityCall, ActivityReply, GroupActivity, Message, ReadPace, StandingOffset, ThrottledReader, TopicReader,
};
use types::ErrorCode;
use wire::OwnCall as _;
use wire::messages::DescribeClusterResponse;

use crate::apis::access::RequestAccess;
use crate::apis::groups::group_answers::{ask, pick};
use crate::context::BrokerContext;

/// The limits of `proto/group_activity.proto`. They bound the decoded call, and the work ahead of commits.
const CALL_BYTES_MAX: usize = 256 * 1024;
const ENTRIES_MAX: usize = 250;

pub(crate) async fn handle(broker: &BrokerContext, access: &RequestAccess<'_>, call: Bytes) -> DescribeClusterResponse {
    let Some(call) = decoded(call) else {
        return ActivityCall::response(&ActivityReply {
            error_code: ErrorCode::InvalidRequest.code().into(),
            ..ActivityReply::default()
        });
    };
    let mut asked = Vec::new();
    for group in BTreeSet::from_iter(call.groups) {
        asked.push(activity(broker, access, group, call.with_partitions));
    }
    let groups = join_all(asked).await;
    let readers = call.readers.into_iter();
    ActivityCall::response(&ActivityReply {
        error_code: 0,
        groups: groups.into_iter().flatten().collect(),
        throttled: readers.filter_map(|reader| throttled(broker, access, reader)).collect(),
    })
}

fn decoded(call: Bytes) -> Option<ActivityCall> {
    let call = ActivityCall::decode(Some(call).filter(|call| call.len() <= CALL_BYTES_MAX)?).ok()?;
    (call.groups.len().max(call.readers.len()) <= ENTRIES_MAX).then_some(call)
}

async fn activity(
    broker: &BrokerContext,
    access: &RequestAccess<'_>,
    group: String,
    with_partitions: bool,
) -> Option<GroupActivity> {
    access.check(Operation::Describe, Resource::group(&group)).ok()?;
    let request = GroupRequest::GroupActivity(group.clone());
    let mut found = ask(broker, &group, request, pick!(GroupActivity)).await.ok()?.0.ok()?;
    let count = found.offsets.len();
    found
        .offsets
        .retain(|it| with_partitions && access.may_see(Operation::Describe, Resource::topic(it.topic.as_str())));
    // The pace is a sum over all topics, so it would tell of hidden ones.
    let pace = found.pace.filter(|_| found.offsets.len() == count);
    let offsets = found.offsets.into_iter().map(|it| StandingOffset {
        topic: it.topic.as_str().to_owned(),
        partition: it.partition.0,
        offset: it.offset.0,
        for_ms: it.for_ms,
    });
    Some(GroupActivity {
        group,
        rebalances_ago_ms: found.rebalances_ago_ms,
        pace: pace.map(|pace| ReadPace {
            offsets: pace.offsets,
            from_ago_ms: pace.from_ago_ms,
            to_ago_ms: pace.to_ago_ms,
        }),
        offsets: offsets.collect(),
    })
}

fn throttled(broker: &BrokerContext, access: &RequestAccess<'_>, reader: TopicReader) -> Option<ThrottledReader> {
    access.check(Operation::Describe, Resource::topic(&reader.topic)).ok()?;
    let topic = broker.shared.image.load().topic(&reader.topic)?.id;
    let key = (reader.client_id.as_str(), reader.host.parse().ok()?, topic);
    let kind = broker
        .apis
        .throttled_readers
        .quota_of(key, broker.shared.steady.now())?;
    Some(ThrottledReader {
        reader: Some(reader),
        quota: kind.key().to_owned(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_call_beyond_the_limits_is_refused() {
        let is_accepted = |count, length| {
            let call = ActivityCall {
                groups: vec!["g".repeat(length); count],
                ..ActivityCall::default()
            };
            decoded(call.encode_to_vec().into()).is_some()
        };
        assert!(is_accepted(ENTRIES_MAX, 1_000));
        assert!(!is_accepted(ENTRIES_MAX + 1, 1) && !is_accepted(1, CALL_BYTES_MAX));
    }
}
