//! The events that follow the controller's decisions.

use access::ResourceType;
use types::TimestampMs;

use super::cluster::Cluster;
use crate::events::{BATCH_EVENTS_MAX, EventBatch, EventList, KIND_EVENTS_MAX};
use crate::proto::control_request::Request;
use crate::proto::*;

/// Two brokers and the topic `t`. Only later changes have events.
fn watched() -> Cluster {
    let mut cluster = Cluster::with_brokers(2, 1);
    cluster.topic("t", &[1, 2]);
    cluster.defaults.keeps_events = true;
    cluster
}

fn texts(cluster: &Cluster) -> Vec<String> {
    let reply = cluster.image.events().reply(&EventsCall::default(), "", |_, _| true);
    reply.events.into_iter().map(|event| event.text).collect()
}

#[test]
fn a_broker_leaves_and_returns_with_its_causes() {
    let mut cluster = watched();
    cluster.fence(1);
    cluster.fence(1);
    cluster.start(1, true);
    cluster.shut_down(1);
    cluster.fence(1);
    let expected = [
        "broker 1 left: its session timed out, so it hangs, is cut off or is down",
        "1 partition got a new leader: broker 1 was fenced",
        "broker 1 started after an unclean shutdown",
        "broker 1 returned",
        "broker 1 is shutting down",
        "broker 1 left: it was shut down",
    ];
    assert_eq!(texts(&cluster), expected);
    for (may_see_topics, names) in [(true, "t-0"), (false, "")] {
        let reply = cluster.image.events().reply(&EventsCall::default(), "", |_, on| {
            may_see_topics || on.resource_type == ResourceType::Cluster
        });
        assert_eq!(reply.events[1].partitions.concat(), names);
        assert_eq!(reply.is_filtered, !may_see_topics);
    }
}

#[test]
fn a_deletion_names_its_user_in_the_log_and_to_those_who_may_know() {
    let mut cluster = watched();
    let mut deletion = DeleteTopicsRequest::default();
    deletion.topics.push(DeleteTopicItem {
        name: "t".to_owned(),
        ..DeleteTopicItem::default()
    });
    let (user, host) = ("ann".to_owned(), "10.0.0.1".to_owned());
    cluster.request_all(&[ControlRequest {
        origin: Some(Origin {
            user,
            host,
            ..Origin::default()
        }),
        ..Request::DeleteTopics(deletion).into()
    }]);
    let logged = &cluster.changes[0];
    assert_eq!(
        (logged.event, &*logged.subject, &*logged.principal),
        ("deleted a topic", "t", "User:ann")
    );
    assert_eq!(texts(&cluster), ["deleted topic t"]);
    for (reader, is_operator, shown) in [
        ("User:bob", true, "User:ann"),
        ("User:ann", false, "User:ann"),
        ("User:bob", false, ""),
    ] {
        let reply = cluster
            .image
            .events()
            .reply(&EventsCall::default(), reader, |_, on| is_operator || on.name == "t");
        assert_eq!(reply.events[0].principal, shown);
    }
}

#[test]
fn a_configuration_shows_its_old_value_unless_it_is_a_secret() {
    let mut cluster = watched();
    for value in [Some("7"), Some("7"), Some("8"), None] {
        cluster.set_config(ConfigResourceType::Topic, "t", "retention.ms", value);
        cluster.set_config(ConfigResourceType::Broker, "1", "ssl.key.password", value);
    }
    let expected = [
        "set retention.ms=7 of topic t",
        "set ssl.key.password=[hidden] of broker 1",
        "set retention.ms=8 of topic t (was 7)",
        "set ssl.key.password=[hidden] of broker 1",
        "removed retention.ms of topic t (was 8)",
        "removed ssl.key.password of broker 1",
    ];
    assert_eq!(texts(&cluster), expected);
}

#[test]
fn a_repeated_report_is_stored_once_and_is_shortened() {
    let mut cluster = watched();
    let events = vec![ClusterEvent::new(EventKind::Group, format!("a{}z", "€".repeat(9_000)))];
    let report = Request::ReportEvents(ReportEventsRequest { events });
    cluster.request(report.clone());
    cluster.request(report);
    let stored = texts(&cluster);
    assert!(stored.len() == 1 && stored[0].len() <= 512 && stored[0].ends_with("€z"));
}

#[test]
fn a_flood_of_one_kind_keeps_the_others_and_says_what_it_has_pushed_out() {
    let (mut list, mut batch) = (EventList::default(), EventBatch::default());
    list.add(&ClusterEvent::new(EventKind::Broker, "left").at(TimestampMs(1)));
    for time in 100..1_000 {
        let event = ClusterEvent::new(EventKind::Config, "set").at(TimestampMs(time));
        list.add(&event);
        batch.push(event);
    }
    let all = list.reply(&EventsCall::default(), "", |_, _| true);
    assert_eq!(
        (all.events.len(), &*all.events[0].text, all.start_ms),
        (KIND_EVENTS_MAX + 1, "left", Some(1))
    );
    assert_eq!(
        (all.full_kinds[0].kind(), all.full_kinds[0].complete_after_ms),
        (EventKind::Config, 500)
    );
    let call = EventsCall {
        since_ms: 990,
        kinds: Vec::new(),
        limit: 3,
    };
    let last = list.reply(&call, "", |_, _| true);
    assert_eq!(
        (last.events[0].time_ms, last.omitted, last.full_kinds.len()),
        (997, 7, 0)
    );
    assert!(batch.into_events()[BATCH_EVENTS_MAX].text.starts_with("800 more"));
}
