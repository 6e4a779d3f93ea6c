//! The application: one subtopology repartitions the topic for a second one. Both have a state store.

use std::collections::BTreeSet;

use wire::messages::TopicName;
use wire::messages::streams_group_heartbeat_request::{Subtopology, TaskIds, TopicInfo, Topology};
use wire::protocol::StrBytes;

use crate::clients::TOPIC;

const SUBTOPOLOGIES: [&str; 2] = ["0", "1"];
const CHANGELOGS: [&str; 2] = ["readers-first-changelog", "readers-second-changelog"];
const REPARTITION: &str = "readers-repartition";

/// A subtopology and a partition.
pub(super) type Task = (String, i32);

/// The role in which a member holds a task.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Role {
    Active,
    Standby,
}

/// The tasks of a member.
pub(super) type Tasks = BTreeSet<(Task, Role)>;

pub(crate) fn topology() -> Topology {
    let info = |name: &'static str| vec![TopicInfo::default().with_name(TopicName(name.into()))];
    let [first, second] = [0, 1].map(|at| {
        Subtopology::default()
            .with_subtopology_id(SUBTOPOLOGIES[at].into())
            .with_state_changelog_topics(info(CHANGELOGS[at]))
    });
    let first = first
        .with_source_topics(vec![TopicName(TOPIC.into())])
        .with_repartition_sink_topics(vec![TopicName(REPARTITION.into())]);
    Topology::default().with_subtopologies(vec![first, second.with_repartition_source_topics(info(REPARTITION))])
}

/// All tasks, if the topic has this many partitions.
pub(super) fn all_tasks(partitions: i32) -> impl Iterator<Item = Task> {
    let of = move |subtopology: &'static str| (0..partitions).map(move |at| (subtopology.to_owned(), at));
    SUBTOPOLOGIES.into_iter().flat_map(of)
}

/// The tasks of one entry in a response.
pub(super) fn tasks_of(subtopology: &StrBytes, partitions: &[i32], role: Role) -> Tasks {
    partitions
        .iter()
        .map(|at| ((subtopology.to_string(), *at), role))
        .collect()
}

/// The tasks of one role, for a request.
pub(super) fn task_ids(tasks: &Tasks, role: Role) -> Vec<TaskIds> {
    let entries = SUBTOPOLOGIES.into_iter().map(|subtopology| {
        let own = tasks
            .iter()
            .filter(|((of, _), held_as)| of == subtopology && *held_as == role);
        TaskIds::default()
            .with_subtopology_id(subtopology.into())
            .with_partitions(own.map(|((_, partition), _)| *partition).collect())
    });
    entries.filter(|it| !it.partitions.is_empty()).collect()
}
