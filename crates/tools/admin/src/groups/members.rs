//! The members of a group and their assigned partitions, for groups of all types.

use std::collections::BTreeMap;

use anyhow::Result;
use bytes::{Buf as _, Bytes};
use serde::Serialize;
use wire::messages::{ConsumerGroupDescribeRequest, DescribeGroupsRequest};

use super::coordinator::at_coordinator;
use super::listing::{ListedGroup, SHARE, STREAMS};
use super::share::describe_share_group;
use super::streams::{active_partitions, describe_streams_group};
use crate::brokers::Brokers;
use crate::error_advice::accepted;
use crate::message_fields::{by_topic, group_id};

/// A member of a group, with its assigned partitions.
#[derive(Debug, Clone, Serialize)]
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

/// The members of a group, from its coordinator.
pub async fn members_of(brokers: &mut Brokers, group: &ListedGroup) -> Result<Vec<GroupMember>> {
    match group.kind.as_str() {
        SHARE => share_members(brokers, &group.group).await,
        STREAMS => streams_members(brokers, &group.group).await,
        _ => {
            at_coordinator(brokers, &group.group, async |brokers, coordinator| {
                describe(brokers, coordinator, group).await
            })
            .await
        }
    }
}

async fn share_members(brokers: &mut Brokers, group: &str) -> Result<Vec<GroupMember>> {
    let members = describe_share_group(brokers, group).await?.members.into_iter();
    let members = members.map(|member| {
        let topics = member.assignment.topic_partitions.into_iter();
        GroupMember {
            member: member.member_id.to_string(),
            instance: None,
            client: member.client_id.to_string(),
            host: member.client_host.to_string(),
            partitions: topics
                .map(|topic| (topic.topic_name.to_string(), topic.partitions))
                .collect(),
        }
    });
    Ok(members.collect())
}

/// A member's partitions are those that its active tasks read.
async fn streams_members(brokers: &mut Brokers, group: &str) -> Result<Vec<GroupMember>> {
    let group = describe_streams_group(brokers, group).await?;
    let members = group.members.iter().map(|member| {
        let places = active_partitions(&group, member);
        let topics = by_topic(places.iter().map(|place| (place, place.1))).into_iter();
        GroupMember {
            member: member.member_id.to_string(),
            instance: member.instance_id.as_ref().map(ToString::to_string),
            client: member.client_id.to_string(),
            host: member.client_host.to_string(),
            partitions: topics.map(|(topic, indexes)| (topic.to_owned(), indexes)).collect(),
        }
    });
    Ok(members.collect())
}

async fn describe(brokers: &mut Brokers, coordinator: i32, group: &ListedGroup) -> Result<Vec<GroupMember>> {
    let id = group_id(&group.group);
    let what = format!("describing group {}", group.group);
    if group.kind == "consumer" {
        let request = ConsumerGroupDescribeRequest::default().with_group_ids(vec![id]);
        let response = brokers.call(coordinator, &request).await?;
        let mut members = Vec::new();
        for group in response.groups {
            accepted(&what, group.error_code, group.error_message.as_deref())?;
            members.extend(group.members.into_iter().map(|member| {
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
            }));
        }
        return Ok(members);
    }
    let is_consumer = group.protocol == "consumer";
    let request = DescribeGroupsRequest::default().with_groups(vec![id]);
    let response = brokers.call(coordinator, &request).await?;
    let mut members = Vec::new();
    for group in response.groups {
        accepted(&what, group.error_code, group.error_message.as_deref())?;
        members.extend(group.members.into_iter().map(|member| GroupMember {
            member: member.member_id.to_string(),
            instance: member.group_instance_id.map(|id| id.to_string()),
            client: member.client_id.to_string(),
            host: member.client_host.to_string(),
            partitions: if is_consumer {
                classic_assignment(member.member_assignment)
            } else {
                BTreeMap::new()
            },
        }));
    }
    Ok(members)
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
