//! The page of each type of group, from answers without a cluster.

use std::sync::Arc;

use admin::groups::{
    ACQUIRED, Cause, CauseKind, GroupDescription, GroupMember, GroupPartition, InFlight, Progress, Queue,
    QueuePartition, RecordPlace, Streams, StreamsMember,
};
use maud::html;

use super::answer::{GroupAnswer, partitions};
use super::page::render;
use crate::sampler::groups::Group;
use crate::ui::{Page, Patch};
use crate::visit::Visit;

/// A group with one member. Each partition's log starts at offset 100, and has a lag.
fn answer(progress: Progress) -> GroupAnswer {
    let description = GroupDescription {
        group: "billing".to_owned(),
        kind: String::new(),
        state: String::new(),
        coordinator: 1,
        members: vec![GroupMember {
            member: "m1".to_owned(),
            client: "<client>".to_owned(),
            host: "/10.0.0.7".to_owned(),
            ..GroupMember::default()
        }],
        progress,
    };
    let mut partitions = partitions(&description);
    for partition in &mut partitions {
        (partition.log_start, partition.lag.records) = (Some(100), 1);
    }
    GroupAnswer {
        sampled: Group::default(),
        description,
        partitions,
    }
}

fn page(answer: Option<&GroupAnswer>) -> Page {
    render(&Visit::of("/group?name=billing"), "billing", answer, html! {})
}

/// The markup of all parts, with single quotes.
fn shown(progress: Progress) -> String {
    let parts = page(Some(&answer(progress))).into_parts();
    String::from_iter(parts.iter().map(Patch::to_json)).replace("\\\"", "'")
}

fn committed(offset: i64, streams: Option<Streams>) -> Progress {
    let partition = GroupPartition {
        topic: "orders".to_owned(),
        partition: 3,
        committed: Some(offset),
        end: Some(500),
        member: Some("m1".to_owned()),
        ..GroupPartition::default()
    };
    Progress::Committed {
        partitions: vec![partition],
        streams,
    }
}

fn queue(in_flight: Option<Vec<InFlight>>) -> Progress {
    let mut queue = Queue::default();
    queue.settings.delivery_limit = Some(5);
    queue.settings.dead_letter_topic = Some("dlq.jobs".to_owned());
    queue.partitions.push(QueuePartition {
        topic: "jobs".to_owned(),
        start: Some(120),
        end: Some(500),
        in_flight,
        ..QueuePartition::default()
    });
    Progress::Queue(queue)
}

fn assert_has(shown: &str, pieces: &[&str]) {
    for piece in pieces {
        assert!(shown.contains(piece), "no {piece} in {shown}");
    }
}

#[tokio::test]
async fn a_partition_has_its_bar_its_member_and_a_link_to_the_next_record() {
    let shown = shown(committed(400, None));
    assert_has(
        &shown,
        &[
            "x='75.0%' width='25.0%'",
            "record=3-400",
            "&lt;client&gt;",
            ">10.0.0.7<",
        ],
    );
    assert!(!shown.contains("<client>") && !shown.contains("deleted"));
}

#[tokio::test]
async fn a_stuck_partition_is_marked_and_its_cause_leads_to_the_record() {
    let mut answer = answer(committed(400, None));
    let place = RecordPlace {
        topic: "orders".to_owned(),
        partition: 3,
        offset: 400,
    };
    Arc::make_mut(&mut answer.sampled.diagnosis).causes.push(Cause {
        kind: CauseKind::StuckPartition,
        problem: "Its member is <b>.".to_owned(),
        next: String::new(),
        partitions: vec![place],
        catch_up_ms: None,
    });
    let shown = String::from_iter(page(Some(&answer)).into_parts().iter().map(Patch::to_json));
    assert_has(&shown, &["is &lt;b&gt;.", "record=3-400\\\">Show the record", "stuck<"]);
}

#[tokio::test]
async fn an_offset_below_the_log_start_is_marked_and_leads_to_the_oldest_record() {
    assert_has(
        &shown(committed(40, None)),
        &["60 unread records left the log", "record=3-100"],
    );
}

#[tokio::test]
async fn a_queue_names_the_holder_of_a_record_and_the_way_back_for_dead_letters() {
    let held = InFlight {
        first_offset: 120,
        last_offset: 122,
        state: ACQUIRED,
        delivery_count: 2,
        member: Some("m1".to_owned()),
        time_left_ms: Some(12_000),
    };
    let pieces = [
        "120–122",
        "3 acquired",
        " of 5",
        "12 s",
        "/topic?name=dlq.jobs",
        "klamm group redrive billing",
    ];
    assert_has(&shown(queue(Some(vec![held]))), &pieces);
}

#[tokio::test]
async fn a_cluster_that_reports_no_window_differs_from_an_empty_window() {
    assert_has(&shown(queue(None)), &["No leader has reported"]);
    assert_has(&shown(queue(Some(Vec::new()))), &["No member holds a record"]);
}

#[tokio::test]
async fn settings_that_the_user_may_not_see_name_their_acl() {
    let shown = shown(Progress::Queue(Queue::default()));
    assert_has(&shown, &["DescribeConfigs on group billing"]);
    assert!(!shown.contains("no dead-letter topic"));
}

#[tokio::test]
async fn a_streams_group_has_its_tasks_and_says_what_it_waits_for() {
    let streams = Streams {
        status: vec!["source topics are missing: in".to_owned()],
        members: vec![StreamsMember {
            active: vec!["0_1".to_owned(), "1_1".to_owned()],
            ..StreamsMember::default()
        }],
        ..Streams::default()
    };
    assert_has(
        &shown(committed(400, Some(streams))),
        &[">0_1 1_1<", "topics are missing: in"],
    );
}

#[tokio::test]
async fn a_page_that_is_loading_has_the_parts_that_the_stream_fills() {
    let parts = |answer| page(answer).into_parts().len();
    assert_eq!(parts(None), parts(Some(&answer(queue(None)))));
}
