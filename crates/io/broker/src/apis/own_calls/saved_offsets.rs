//! The calls for saved offsets. They arrive in tagged fields of OffsetFetch and ListGroups, and need their permissions.

use access::{Operation, Resource};
use bytes::Bytes;
use coordinator::record::SaveCause;
use coordinator::{GroupRequest, GroupResponse};
use metadata::proto::{
    Message, SavedGroup, SavedGroupsCall, SavedGroupsReply, SavedOffset, SavedOffsetsCall, SavedOffsetsReply,
};
use metadata::record::{uuid_bytes, uuid_from};
use replicas::OFFSETS_TOPIC;
use types::{ErrorCode, PartitionIndex, TopicId};
use wire::OwnCall as _;
use wire::messages::{ListGroupsResponse, OffsetFetchResponse};

use crate::apis::access::RequestAccess;
use crate::apis::groups::group_answers::{ask, pick};
use crate::context::BrokerContext;

pub(crate) async fn of_group(broker: &BrokerContext, access: &RequestAccess<'_>, call: Bytes) -> OffsetFetchResponse {
    let mut reply = SavedOffsetsReply {
        keep_ms: broker.groups.undo_keep_ms(&broker.shared.image.load()),
        ..SavedOffsetsReply::default()
    };
    match read(broker, access, call).await {
        Ok(offsets) => reply.offsets = offsets,
        Err(error) => reply.error_code = error.code().into(),
    }
    SavedOffsetsCall::response(&reply)
}

pub(crate) async fn groups(broker: &BrokerContext, access: &RequestAccess<'_>, call: Bytes) -> ListGroupsResponse {
    let refusal = |error: ErrorCode| SavedGroupsReply {
        error_code: error.code().into(),
        ..SavedGroupsReply::default()
    };
    SavedGroupsCall::response(&list(broker, access, call).await.unwrap_or_else(refusal))
}

async fn read(broker: &BrokerContext, access: &RequestAccess<'_>, call: Bytes) -> Result<Vec<SavedOffset>, ErrorCode> {
    let SavedOffsetsCall { group } = Message::decode(call).map_err(|_| ErrorCode::InvalidRequest)?;
    access.check(Operation::Describe, Resource::group(&group))?;
    let answer = ask(
        broker,
        &group,
        GroupRequest::SavedOffsets(group.clone()),
        pick!(SavedOffsets),
    )
    .await?;
    let mut copies = answer.0.map_err(|refusal| refusal.error)?;
    // The start offsets of a deleted topic are still in the share group's states.
    let (mut ids, mut unread) = (Vec::new(), Vec::new());
    for (id, copy) in &mut copies {
        if copy.cause == SaveCause::TopicDeletion && copy.state_epoch.is_some() {
            ids.push(*id);
            unread.push(&mut copy.offset);
        }
    }
    for ((_, start), offset) in broker.share_groups.starts(&group, &ids).await?.into_iter().zip(unread) {
        *offset = start;
    }
    let image = broker.shared.image.load();
    let offsets = copies.into_iter().filter_map(|(id, copy)| {
        let mut lives = std::iter::successors(Some(id.topic_id), |id| image.undeleted_as(*id));
        let target = lives.find_map(|id| image.topic_by_id(id));
        let topic = target.map_or(&copy.topic, |topic| &topic.name).as_str().to_owned();
        access
            .may_see(Operation::Describe, Resource::topic(&topic))
            .then(|| SavedOffset {
                topic_id: uuid_bytes(id.topic_id.0),
                target_id: target.map(|topic| uuid_bytes(topic.id.0)).unwrap_or_default(),
                topic,
                partition: id.partition.0,
                offset: copy.offset.0,
                metadata: copy.metadata,
                cause: copy.cause as i32,
                saved_ms: copy.saved_at.0,
                deadline_ms: copy.deadline.0,
                is_share: copy.state_epoch.is_some(),
                returns_by_itself: copy.cause == SaveCause::TopicDeletion && image.successor(id.topic_id).is_some(),
                after: Some(copy.after.0),
                previous_ms: copy.previous_at.map(|at| at.0),
            })
    });
    Ok(offsets.collect())
}

async fn list(broker: &BrokerContext, access: &RequestAccess<'_>, call: Bytes) -> Result<SavedGroupsReply, ErrorCode> {
    let SavedGroupsCall { topic_id } = Message::decode(call).map_err(|_| ErrorCode::InvalidRequest)?;
    let topic = (!topic_id.is_empty()).then(|| uuid_from(&topic_id).map(TopicId));
    let topic = topic.transpose().map_err(|_| ErrorCode::InvalidRequest)?;
    let image = broker.shared.image.load_full();
    if topic.is_some_and(|id| image.kept_topic(id).is_none()) {
        return Err(ErrorCode::UnknownTopicId);
    }
    let mut reply = SavedGroupsReply {
        shard_count: image.topic(OFFSETS_TOPIC).map_or(0, |topic| topic.partition_count()),
        ..SavedGroupsReply::default()
    };
    for shard in 0..reply.shard_count {
        let partition = image
            .topic(OFFSETS_TOPIC)
            .and_then(|topic| topic.partition(PartitionIndex(shard)));
        if partition.is_none_or(|partition| partition.leader != Some(broker.shared.local)) {
            continue;
        }
        let groups = match broker
            .groups
            .ask_partition(PartitionIndex(shard), GroupRequest::SavedGroups(topic))
            .await
        {
            Ok(GroupResponse::SavedGroups(answer)) => answer.0.map_err(|refusal| refusal.error)?,
            Ok(_) | Err(_) => continue,
        };
        reply.shards.push(shard);
        let visible = groups
            .into_iter()
            .filter(|(group, _)| access.may_see(Operation::Describe, Resource::group(group)));
        reply
            .groups
            .extend(visible.map(|(group, at)| SavedGroup { group, saved_ms: at.0 }));
    }
    Ok(reply)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use access::Permission;
    use metadata::proto;
    use wire::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
    use wire::messages::{OffsetCommitRequest, TopicName};

    use super::*;
    use crate::apis::exchange::text;
    use crate::apis::fixture::{LoneBroker, topic_id_of};
    use crate::apis::groups::group_answers::wire_group;
    use crate::apis::permission_tests::member;

    fn id(name: &str) -> Bytes {
        uuid_bytes(topic_id_of(name).0)
    }

    async fn commit(lone: &LoneBroker, offset: i64) {
        let partition = OffsetCommitRequestPartition::default().with_committed_offset(offset);
        let topic = OffsetCommitRequestTopic::default()
            .with_name(TopicName(text("a")))
            .with_partitions(vec![partition]);
        let request = OffsetCommitRequest::default()
            .with_group_id(wire_group("g"))
            .with_topics(vec![topic]);
        assert_eq!(lone.ask(9, &request).await.topics[0].partitions[0].error_code, 0);
    }

    /// The group `g` has committed 7 in topic `a`. The image has a new topic of that name, and no listener knows it.
    async fn replaced(hidden: Option<Resource<'_>>) -> LoneBroker {
        let lone = member().await;
        // Otherwise the commits would count as resets, and have copies of their own.
        let no_undo = proto::Config {
            resource_type: proto::ConfigResourceType::Broker.into(),
            key: metadata::undo::KEEP_MS.to_owned(),
            value: Some("0".to_owned()),
            ..Default::default()
        };
        lone.replay(no_undo.into()).await;
        commit(&lone, 7).await;
        if let Some(resource) = hidden {
            lone.add_acl(Permission::Deny, Operation::Describe, resource).await;
        }
        let mut image = (*lone.context().shared.image.load_full()).clone();
        let kept = proto::KeptTopic {
            topic_id: id("a"),
            name: "a".to_owned(),
            successor_id: id("x"),
            ..Default::default()
        };
        let partition = proto::Partition {
            topic_id: id("y"),
            replicas: vec![2],
            isr: vec![2],
            leader: 2,
            ..Default::default()
        };
        let topic = proto::Topic {
            topic_id: id("y"),
            name: "a".to_owned(),
        };
        for record in [kept.into(), topic.into(), partition.into()] {
            image.replay(&record).unwrap();
        }
        lone.context().shared.image.store(Arc::new(image));
        lone
    }

    async fn saved(lone: &LoneBroker) -> SavedOffsetsReply {
        let request = SavedOffsetsCall { group: "g".to_owned() }.request();
        SavedOffsetsCall::reply_in(&lone.ask(9, &request).await)
            .unwrap()
            .unwrap()
    }

    #[tokio::test(start_paused = true)]
    async fn a_commit_for_the_next_topic_of_a_name_does_not_overtake_the_copy() {
        let lone = replaced(None).await;
        commit(&lone, 1).await;
        let copy = saved(&lone).await.offsets.remove(0);
        assert_eq!((copy.offset, copy.topic_id, copy.target_id), (7, id("a"), Bytes::new()));
    }

    #[tokio::test(start_paused = true)]
    async fn hidden_groups_and_topics_stay_hidden() {
        let refused = i32::from(ErrorCode::GroupAuthorizationFailed.code());
        for (hidden, expected) in [
            (None, (0, 1, 1)),
            (Some(Resource::topic("a")), (0, 0, 1)),
            (Some(Resource::group("g")), (refused, 0, 0)),
        ] {
            let lone = replaced(hidden).await;
            let response = lone.ask(4, &SavedGroupsCall { topic_id: id("a") }.request()).await;
            let (listed, saved) = (
                SavedGroupsCall::reply_in(&response).unwrap().unwrap(),
                saved(&lone).await,
            );
            assert_eq!((saved.error_code, saved.offsets.len(), listed.groups.len()), expected);
        }
    }
}
