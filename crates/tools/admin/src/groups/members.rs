//! The members of a group and their assigned partitions, for groups of all types.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result};
use bytes::{Buf as _, Bytes};
use client::by_topic;
use serde::Serialize;
use wire::messages::{
    ConsumerGroupDescribeRequest, DescribeGroupsRequest, ShareGroupDescribeRequest, StreamsGroupDescribeRequest,
    consumer_group_describe_response, describe_groups_response, share_group_describe_response,
    streams_group_describe_response,
};

use super::coordinator::group_coordinator;
use super::listing::{CONSUMER, ListedGroup, SHARE, STREAMS};
use super::offsets::TopicPartition;
use super::retry::Retry;
use super::streams::active_partitions;
use crate::brokers::Brokers;
use crate::error_advice::accepted;
use crate::message_fields::group_id;

/// A member of a group, with its assigned partitions.
#[derive(Debug, Clone, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct GroupMember {
    /// The member id that the coordinator assigned.
    pub member: String,
    /// Its `group.instance.id`, for static members.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub instance: Option<String>,
    /// Its `client.id`.
    pub client: String,
    /// The address that it connects from.
    pub host: String,
    /// The assigned partitions, by topic.
    pub partitions: BTreeMap<String, Vec<i32>>,
}

impl GroupMember {
    /// The assigned partitions.
    pub fn places(&self) -> impl Iterator<Item = TopicPartition> {
        let topics = self.partitions.iter();
        topics.flat_map(|(topic, indexes)| indexes.iter().map(|index| (topic.clone(), *index)))
    }
}

/// The members of each group in a response, or the group's error.
pub(super) type MembersByGroup = BTreeMap<String, Result<Vec<GroupMember>>>;

/// The members of a group, from its coordinator.
pub async fn members_of(brokers: &mut Brokers, group: &ListedGroup) -> Result<Vec<GroupMember>> {
    let retry = Retry::new(brokers);
    loop {
        match members_once(brokers, group).await {
            Err(error) if retry.allows(&error) => retry.pause(brokers).await,
            result => return result,
        }
    }
}

async fn members_once(brokers: &mut Brokers, group: &ListedGroup) -> Result<Vec<GroupMember>> {
    let name = group.group.as_str();
    let coordinator = group_coordinator(brokers, name).await?;
    let found = members_at(brokers, coordinator, &group.kind, &[name])
        .await?
        .remove(name);
    found.with_context(|| format!("the response doesn't contain group {name}"))?
}

/// Describes groups of one type with one request.
pub(super) async fn members_at(
    brokers: &mut Brokers,
    coordinator: i32,
    kind: &str,
    groups: &[&str],
) -> Result<MembersByGroup> {
    let ids = groups.iter().map(|group| group_id(group)).collect();
    Ok(match kind {
        CONSUMER => {
            let request = ConsumerGroupDescribeRequest::default().with_group_ids(ids);
            let found = brokers.call(coordinator, &request).await?.groups;
            found.into_iter().map(consumer_members).collect()
        }
        SHARE => {
            let request = ShareGroupDescribeRequest::default().with_group_ids(ids);
            let found = brokers.call(coordinator, &request).await?.groups;
            found.into_iter().map(share_members).collect()
        }
        STREAMS => {
            let request = StreamsGroupDescribeRequest::default().with_group_ids(ids);
            let found = brokers.call(coordinator, &request).await?.groups;
            found.iter().map(streams_members).collect()
        }
        _ => {
            let request = DescribeGroupsRequest::default().with_groups(ids);
            let found = brokers.call(coordinator, &request).await?.groups;
            found.into_iter().map(classic_members).collect()
        }
    })
}

/// An entry of [`MembersByGroup`].
type Entry = (String, Result<Vec<GroupMember>>);

fn entry(group: &str, code: i16, message: Option<&str>, members: impl Iterator<Item = GroupMember>) -> Entry {
    let checked = accepted(&format!("describing group {group}"), code, message);
    (group.to_owned(), checked.map(|()| members.collect()))
}

fn consumer_members(group: consumer_group_describe_response::DescribedGroup) -> Entry {
    let members = group.members.into_iter().map(|member| {
        let topics = member.assignment.topic_partitions.into_iter();
        GroupMember {
            member: member.member_id.to_string(),
            instance: member.instance_id.map(|id| id.to_string()),
            client: member.client_id.to_string(),
            host: member.client_host.to_string(),
            partitions: topics
                .map(|topic| (topic.topic_name.to_string(), topic.partitions))
                .collect(),
        }
    });
    entry(
        &group.group_id,
        group.error_code,
        group.error_message.as_deref(),
        members,
    )
}

fn share_members(group: share_group_describe_response::DescribedGroup) -> Entry {
    let members = group.members.into_iter().map(|member| {
        let topics = member.assignment.topic_partitions.into_iter();
        let topics = topics.map(|topic| (topic.topic_name.to_string(), topic.partitions));
        GroupMember {
            member: member.member_id.to_string(),
            instance: None,
            client: member.client_id.to_string(),
            host: member.client_host.to_string(),
            partitions: topics.collect(),
        }
    });
    entry(
        &group.group_id,
        group.error_code,
        group.error_message.as_deref(),
        members,
    )
}

/// A member's partitions are those that its active tasks read.
fn streams_members(group: &streams_group_describe_response::DescribedGroup) -> Entry {
    let members = group.members.iter().map(|member| {
        let places = active_partitions(group, member);
        let topics = by_topic(places.iter().map(|place| (place.0.as_str(), place.1)));
        GroupMember {
            member: member.member_id.to_string(),
            instance: member.instance_id.as_ref().map(ToString::to_string),
            client: member.client_id.to_string(),
            host: member.client_host.to_string(),
            partitions: topics.map(|(topic, indexes)| (topic.to_string(), indexes)).collect(),
        }
    });
    entry(
        &group.group_id,
        group.error_code,
        group.error_message.as_deref(),
        members,
    )
}

fn classic_members(group: describe_groups_response::DescribedGroup) -> Entry {
    let is_consumer = group.protocol_type.as_str() == "consumer";
    let members = group.members.into_iter().map(|member| GroupMember {
        member: member.member_id.to_string(),
        instance: member.group_instance_id.map(|id| id.to_string()),
        client: member.client_id.to_string(),
        host: member.client_host.to_string(),
        partitions: if is_consumer {
            classic_assignment(member.member_assignment)
        } else {
            BTreeMap::new()
        },
    });
    entry(
        &group.group_id,
        group.error_code,
        group.error_message.as_deref(),
        members,
    )
}

/// Decodes the assignment of a classic group's member (`ConsumerProtocolAssignment`). A client wrote these bytes, so
/// they may be invalid. Invalid bytes give an empty assignment.
pub fn classic_assignment(mut bytes: Bytes) -> BTreeMap<String, Vec<i32>> {
    let mut read = || {
        let _version = bytes.try_get_i16().ok()?;
        let mut topics = BTreeMap::new();
        for _ in 0..bytes.try_get_i32().ok()? {
            let length = usize::try_from(bytes.try_get_i16().ok()?).ok()?;
            if bytes.len() < length {
                return None;
            }
            let name = String::from_utf8(bytes.split_to(length).to_vec()).ok()?;
            let mut partitions = Vec::new();
            for _ in 0..bytes.try_get_i32().ok()? {
                partitions.push(bytes.try_get_i32().ok()?);
            }
            topics.insert(name, partitions);
        }
        Some(topics)
    };
    read().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_assignment_is_decoded_and_invalid_bytes_give_none() {
        let good = b"\0\x01\0\0\0\x01\0\x01t\0\0\0\x02\0\0\0\0\0\0\0\x03\xff\xff\xff\xff";
        let expected = BTreeMap::from([("t".to_owned(), vec![0, 3])]);
        assert_eq!(classic_assignment(Bytes::from_static(good)), expected);
        for bad in [&b""[..], b"\0\0\x7f\xff\xff\xff", b"\0\0\0\0\0\x01\x7f\xff", b"hello"] {
            assert!(classic_assignment(Bytes::copy_from_slice(bad)).is_empty());
        }
    }
}
