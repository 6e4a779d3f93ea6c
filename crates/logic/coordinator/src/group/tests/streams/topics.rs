//! A topology's topics: the partition counts of the internal ones, and why a topology can't run.

use types::ErrorCode;

use super::application::*;
use crate::group::tests::cluster::TestCluster;
use crate::streams::*;

fn configure(
    subtopologies: impl Into<Vec<Subtopology>>,
    topics: &[(&str, i32)],
) -> Result<ConfiguredTopology, Refusal> {
    let topology = topology(subtopologies);
    topology.validate()?;
    ConfiguredTopology::new(&topology, &TestCluster::with(topics))
}

fn missing(configured: &ConfiguredTopology) -> Vec<(&str, i32)> {
    let topics = configured.missing_topics.iter();
    topics.map(|topic| (topic.name.as_str(), topic.partitions)).collect()
}

fn writing(id: &str, sources: &[&str], sink: &str) -> Subtopology {
    Subtopology {
        repartition_sink_topics: names(&[sink]),
        ..reading(id, sources)
    }
}

/// A subtopology that joins the source topics with the repartition topic `re`.
fn joining(sources: &[&str], given_partitions: i32) -> Subtopology {
    Subtopology {
        repartition_source_topics: vec![internal("re", given_partitions)],
        changelog_topics: vec![internal("log", 0)],
        copartition_groups: vec![CopartitionGroup {
            source_topics: (0..).take(sources.len()).collect(),
            repartition_source_topics: vec![0],
            ..CopartitionGroup::default()
        }],
        ..reading("9", sources)
    }
}

#[test]
fn a_repartition_topic_is_as_wide_as_its_widest_writer_unless_its_count_is_given() {
    for (given, expected) in [(0, 5), (2, 2)] {
        let subtopologies = [
            joining(&[], given),
            writing("0", &["a"], "re"),
            writing("1", &["b"], "re"),
        ];
        let configured = configure(subtopologies, &[("a", 3), ("b", 5)]).unwrap();
        assert_eq!(missing(&configured), [("log", expected), ("re", expected)]);
    }
}

#[test]
fn a_joined_repartition_topic_takes_the_count_of_the_source_topic() {
    let topics = [("a", 3), ("b", 7)];
    let configured = configure([writing("0", &["a"], "re"), joining(&["b"], 0)], &topics).unwrap();
    assert_eq!(missing(&configured), [("log", 7), ("re", 7)]);
}

#[test]
fn the_two_sides_of_a_foreign_key_join_may_read_from_each_other() {
    let side = |id, source, sink, reads| Subtopology {
        repartition_source_topics: vec![internal(reads, 0)],
        ..writing(id, &[source], sink)
    };
    let sides = [side("0", "a", "ask", "tell"), side("1", "b", "tell", "ask")];
    let configured = configure(sides, &[("a", 2), ("b", 2)]).unwrap();
    assert_eq!(missing(&configured), [("ask", 2), ("tell", 2)]);
}

#[test]
fn partition_counts_that_contradict_the_topology_stop_it_and_create_nothing() {
    let cases: [(_, &[_]); 3] = [
        (joining(&["a", "b"], 0), &[("a", 3), ("b", 4)]),
        (joining(&["a"], 2), &[("a", 3)]),
        (joining(&["a"], 0), &[("a", 3), ("log", 2)]),
    ];
    for (joined, topics) in cases {
        let configured = configure([writing("0", &["a"], "re"), joined], topics).unwrap();
        assert_eq!(missing(&configured), []);
        assert_eq!(
            configured.obstacle.unwrap().code,
            StatusCode::IncorrectlyPartitionedTopics
        );
    }
}

#[test]
fn a_topology_that_can_never_run_is_refused() {
    let sized_changelog = Subtopology {
        changelog_topics: vec![internal("log", 3)],
        ..reading("0", &["a"])
    };
    let own_writer = Subtopology {
        repartition_sink_topics: names(&["re"]),
        ..joining(&[], 0)
    };
    let unlisted = Subtopology {
        source_topics: Vec::new(),
        ..joining(&["a"], 1)
    };
    let cases = [
        (vec![sized_changelog], "undefined partition count"),
        (vec![own_writer], "loops"),
        (vec![unlisted], "isn't listed"),
        (vec![joining(&["a"], 0)], "never used as a sink"),
        (vec![joining(&[], i32::MAX)], "at most 100000"),
        (vec![reading("0", &[])], "No source topics"),
        (vec![reading("0", &["a"]); 2], "listed twice"),
    ];
    for (subtopologies, expected) in cases {
        let (error, reason) = configure(subtopologies, &[("a", 3)]).unwrap_err();
        assert_eq!(error, ErrorCode::StreamsInvalidTopology);
        assert!(reason.contains(expected), "{reason}");
    }
}

#[test]
fn a_group_gets_tasks_only_while_all_its_topics_are_in_order() {
    let mut shell = with_tasks(2);
    shell.cluster = TestCluster::default();
    let mut thread = Thread::new("a", "p");
    let response = thread.beat(&mut shell);
    assert_eq!(codes(&response), [StatusCode::MissingSourceTopics]);
    assert_eq!(response.topics_to_create, []);

    shell.cluster.set("in", 2);
    let response = thread.beat(&mut shell);
    assert_eq!(codes(&response), [StatusCode::MissingInternalTopics]);
    assert_eq!(response.topics_to_create, [internal("log", 2)]);
    assert_eq!(state(&mut shell), StreamsGroupState::NotReady);

    shell.cluster.set("log", 2);
    assert_eq!(codes(&thread.beat(&mut shell)), []);
    assert_eq!(thread.tasks, tasks(&[0, 1], &[]));

    shell.cluster.set("in", 3);
    let response = thread.beat(&mut shell);
    assert_eq!(codes(&response), [StatusCode::IncorrectlyPartitionedTopics]);
    assert_eq!(thread.tasks, Tasks::new());

    shell.cluster.set("log", 3);
    settle(&mut shell, &mut [&mut thread]);
    assert_eq!(thread.tasks, tasks(&[0, 1, 2], &[]));
}

/// KAFKA-19162
#[test]
fn a_topology_in_another_order_is_the_same_and_any_other_is_refused() {
    let sending = |member_id, epoch, configs: [(&str, &str); 2]| {
        let mut sent = Topology { epoch, ..counting() };
        sent.subtopologies[0].changelog_topics[0].configs =
            configs.map(|(key, value)| (key.into(), value.into())).into();
        Thread::new(member_id, member_id).with(|request| request.topology = Some(sent))
    };
    let mut shell = with_tasks(2);
    sending("a", 1, [("k", "1"), ("l", "2")]).beat(&mut shell);
    let same = sending("b", 1, [("l", "2"), ("k", "1")]).beat(&mut shell);
    assert_eq!((same.error, codes(&same)), (ErrorCode::None, vec![]));
    let other = sending("c", 1, [("l", "2"), ("k", "3")]).beat(&mut shell);
    assert_eq!(other.error, ErrorCode::InvalidRequest);
    let older = sending("d", 0, [("l", "2"), ("k", "3")]).beat(&mut shell);
    assert_eq!(codes(&older), [StatusCode::StaleTopology]);
    assert_eq!(describe(&mut shell).unwrap().members.len(), 3);
}
