//! The part of a group's description for streams groups: the tasks of each member, and what the group waits for.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use wire::messages::streams_group_describe_response::{DescribedGroup, Member, TaskIds};

use super::offsets::TopicPartition;
use crate::connection::host_port;
use crate::words::or_dash;

/// What only a streams group has.
#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Streams {
    /// It rises when members or topics change.
    pub group_epoch: i32,
    /// The group epoch for which the target assignment was computed.
    pub assignment_epoch: i32,
    /// The epoch of the group's topology, if it has one.
    pub topology_epoch: Option<i32>,
    /// What the group waits for. It is empty if every member runs its tasks.
    pub status: Vec<String>,
    /// The members with their tasks.
    pub members: Vec<StreamsMember>,
}

/// A member with its tasks. A task is named as in Kafka Streams: `SUBTOPOLOGY_PARTITION`.
#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct StreamsMember {
    /// The member id.
    pub member: String,
    /// The id of the application's instance, which its threads share.
    pub process: String,
    /// The member epoch.
    pub epoch: i32,
    /// The address for interactive queries.
    pub endpoint: Option<String>,
    /// The tasks that the member runs.
    pub active: Vec<String>,
    /// The tasks whose state the member copies.
    pub standby: Vec<String>,
    /// The active tasks after the rebalance.
    pub target_active: Vec<String>,
    /// The standby tasks after the rebalance.
    pub target_standby: Vec<String>,
}

impl Streams {
    /// Whether the group waits for a topic.
    pub(super) fn is_not_ready(group: &DescribedGroup) -> bool {
        group.group_state.as_str() == "NotReady"
    }

    /// If the group is not ready, `leaders` must have all partitions of the cluster.
    pub(super) fn of(group: &DescribedGroup, leaders: &BTreeMap<TopicPartition, i32>) -> Self {
        let members: Vec<StreamsMember> = group.members.iter().map(StreamsMember::of).collect();
        let topology_epoch = group.topology.as_ref().map(|topology| topology.epoch);
        let mut status = Vec::new();
        if Self::is_not_ready(group) {
            status.push(why_not_ready(group, leaders));
        }
        for (member, described) in members.iter().zip(&group.members) {
            let id = &member.member;
            if topology_epoch.is_some_and(|epoch| described.topology_epoch < epoch) {
                status.push(format!("member {id} runs an older topology"));
            }
            if (&member.active, &member.standby) != (&member.target_active, &member.target_standby) {
                status.push(format!(
                    "member {id} changes to the active tasks {} and the standby tasks {}",
                    task_list(&member.target_active),
                    task_list(&member.target_standby)
                ));
            }
        }
        Self {
            group_epoch: group.group_epoch,
            assignment_epoch: group.assignment_epoch,
            topology_epoch,
            status,
            members,
        }
    }
}

impl StreamsMember {
    fn of(member: &Member) -> Self {
        let endpoint = member.user_endpoint.as_ref();
        Self {
            member: member.member_id.to_string(),
            process: member.process_id.to_string(),
            epoch: member.member_epoch,
            endpoint: endpoint.map(|endpoint| host_port(&endpoint.host, i32::from(endpoint.port))),
            active: task_names(&member.assignment.active_tasks),
            standby: task_names(&member.assignment.standby_tasks),
            target_active: task_names(&member.target_assignment.active_tasks),
            target_standby: task_names(&member.target_assignment.standby_tasks),
        }
    }
}

/// The coordinator sends its reason only to members. So this compares the topology with the cluster's topics.
fn why_not_ready(group: &DescribedGroup, leaders: &BTreeMap<TopicPartition, i32>) -> String {
    let topology = group.topology.as_ref();
    let parts = topology.and_then(|it| it.subtopologies.as_deref()).unwrap_or_default();
    let sources = parts.iter().flat_map(|part| &part.source_topics);
    let internal = parts.iter().flat_map(|part| {
        part.repartition_source_topics
            .iter()
            .chain(&part.state_changelog_topics)
    });
    let missing = |mut names: BTreeSet<String>| {
        names.retain(|name| !leaders.contains_key(&(name.clone(), 0)));
        Some(Vec::from_iter(names).join(", ")).filter(|names| !names.is_empty())
    };
    if let Some(names) = missing(sources.map(|name| name.to_string()).collect()) {
        format!("source topics are missing: {names}")
    } else if let Some(names) = missing(internal.map(|topic| topic.name.to_string()).collect()) {
        format!("internal topics are missing: {names}; the application's log says why they aren't created")
    } else {
        "a topic is missing or has the wrong number of partitions: the application's log names it".to_owned()
    }
}

fn task_names(tasks: &[TaskIds]) -> Vec<String> {
    let mut sorted = BTreeSet::new();
    for ids in tasks {
        sorted.extend(ids.partitions.iter().map(|index| (ids.subtopology_id.as_str(), *index)));
    }
    sorted.iter().map(|(part, index)| format!("{part}_{index}")).collect()
}

/// Joins the names of tasks with commas. Returns `-` for none.
pub fn task_list(tasks: &[String]) -> String {
    or_dash(Some(tasks.join(",")).filter(|text| !text.is_empty()))
}

#[cfg(test)]
mod tests {
    use wire::messages::streams_group_describe_response::{Assignment, Subtopology, TopicInfo, Topology};

    use super::*;
    use crate::message_fields::{str_bytes, topic_name};

    fn active(partitions: &[i32]) -> Assignment {
        let tasks = TaskIds::default().with_subtopology_id(str_bytes("0"));
        Assignment::default().with_active_tasks(vec![tasks.with_partitions(partitions.to_vec())])
    }

    #[test]
    fn a_member_that_has_other_tasks_than_its_target_is_named() {
        let member = |id, now: &[i32], target: &[i32]| {
            let member = Member::default().with_member_id(str_bytes(id));
            member
                .with_assignment(active(now))
                .with_target_assignment(active(target))
        };
        let members = vec![member("a", &[10, 2], &[2, 10]), member("b", &[], &[1])];
        let streams = Streams::of(&DescribedGroup::default().with_members(members), &BTreeMap::new());
        assert_eq!(streams.members[0].active, ["0_2", "0_10"]);
        let expected = "member b changes to the active tasks 0_1 and the standby tasks -";
        assert_eq!(streams.status, [expected]);
    }

    #[test]
    fn a_group_that_is_not_ready_names_its_missing_topics() {
        let part = Subtopology::default()
            .with_source_topics(vec![topic_name("in")])
            .with_state_changelog_topics(vec![TopicInfo::default().with_name(topic_name("log"))]);
        let group = DescribedGroup::default()
            .with_group_state(str_bytes("NotReady"))
            .with_topology(Some(Topology::default().with_subtopologies(Some(vec![part]))));
        let status = |topics: &[&str]| {
            let leaders = topics.iter().map(|topic| (((*topic).to_owned(), 0), 1));
            Streams::of(&group, &leaders.collect()).status.concat()
        };
        assert_eq!(status(&[]), "source topics are missing: in");
        assert!(status(&["in"]).starts_with("internal topics are missing: log;"));
        assert!(status(&["in", "log"]).contains("wrong number of partitions"));
    }
}
