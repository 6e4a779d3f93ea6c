//! Tests of the page's markup.

use std::sync::Arc;

use admin::mirrors::{Finding, MirrorError, MirrorStatus, Severity, State, TopicStatus, Totals};
use types::ErrorCode;

use super::page::{content, problem_of};
use crate::visit::Visit;

const CAUGHT_UP: Totals = Totals {
    bytes_copied: 1_000_000,
    bytes_left: 0,
    lag_records: Some(0),
    lag_seconds: 0.0,
    is_caught_up: true,
    records_after_stop: 0,
};
const BEHIND: Totals = Totals {
    bytes_left: 3_000_000,
    lag_records: Some(3_000),
    lag_seconds: 42.0,
    is_caught_up: false,
    ..CAUGHT_UP
};

fn topic(name: &str, state: State, totals: Totals) -> TopicStatus {
    TopicStatus {
        name: name.to_owned(),
        state,
        partition_count: 0,
        totals,
        partitions: Vec::new(),
    }
}

fn mirror(state: State, totals: Totals) -> MirrorStatus {
    MirrorStatus {
        name: "old".to_owned(),
        state,
        source: "kafka-1:9092".to_owned(),
        source_cluster_id: "id".to_owned(),
        totals,
        bytes_per_second: 10_000,
        seconds_left: Some(300.0),
        settings: [].into(),
        findings: Vec::new(),
        check: types::Check::default(),
        topics: vec![topic("orders", state, totals)],
    }
}

fn shown(url: &str, mirrors: &[MirrorStatus]) -> String {
    let (above, below) = content(&Visit::of(url), Some(Ok(Arc::new(Some(mirrors.to_vec())))));
    above.0 + &below.0
}

#[track_caller]
fn assert_in_order(page: &str, texts: &[&str]) {
    let mut rest = page;
    for text in texts {
        rest = rest.split_once(text).unwrap_or_else(|| panic!("{text} in {page}")).1;
    }
}

#[test]
fn a_first_copy_shows_bytes_and_time_left_and_then_the_lag() {
    let page = shown("/mirrors", &[mirror(State::Mirroring, BEHIND)]);
    assert_in_order(
        &page,
        &[
            "is catching up",
            "1 MB",
            "of ≈ 4 MB",
            "25 %",
            "≈ 5 min",
            "10 kB/s",
            "42 s",
            "3,000 records",
        ],
    );
    assert!(!page.contains("mirror stop"));
}

#[test]
fn each_state_has_its_sentence_and_its_next_command() {
    let late = Totals {
        records_after_stop: 7,
        ..CAUGHT_UP
    };
    for (state, totals, sentence, verb) in [
        (State::Empty, CAUGHT_UP, "has no topics", "start"),
        (State::Mirroring, CAUGHT_UP, "has caught up", "stop"),
        (State::Paused, BEHIND, "is paused for 1 topic", "resume"),
        (State::Stopping, CAUGHT_UP, "is stopping 1 topic", "resume"),
        (State::Stopped, CAUGHT_UP, "has stopped", "delete"),
        (State::Stopped, late, "has left records behind", "describe"),
        (State::Failed, BEHIND, "has failed for 1 topic", "check"),
    ] {
        let page = shown("/mirrors", &[mirror(state, totals)]);
        assert_in_order(&page, &[sentence, &format!("klamm mirror {verb} old")]);
    }
}

#[test]
fn a_silent_source_is_one_problem_and_never_looks_complete() {
    let mut silent = mirror(
        State::Mirroring,
        Totals {
            is_caught_up: false,
            ..CAUGHT_UP
        },
    );
    let finding = |index| Finding::new(Severity::Waiting, format!("partition orders-{index}"), "no answer", "");
    silent.findings = (0..500).map(finding).collect();
    let page = shown("/mirrors", &[silent]);
    assert_in_order(&page, &["is held up", "records unknown", "500 partitions"]);
    assert_eq!(page.matches("no answer").count(), 1);
    assert!(!page.contains("% copied"));
}

#[test]
fn a_stop_whose_source_does_not_answer_is_not_shown_as_complete() {
    let mut stopped = mirror(State::Stopped, CAUGHT_UP);
    stopped.check.miss("partition orders-0", "no answer");
    let page = shown("/mirrors", &[stopped]);
    assert_in_order(
        &page,
        &[
            "has stopped",
            "unknown",
            "Left behind",
            "not checked",
            "klamm mirror check old",
        ],
    );
}

#[test]
fn a_failed_topic_leads_the_table_and_its_command_names_this_cluster() {
    let mut failed = mirror(State::Failed, BEHIND);
    failed.topics = (0..300)
        .map(|index| topic(&format!("t{index}"), State::Mirroring, CAUGHT_UP))
        .collect();
    failed.topics.push(topic("zoo", State::Failed, BEHIND));
    failed.findings = vec![Finding::new(
        Severity::Blocking,
        "topic zoo",
        "gone",
        "run `klamm topic delete zoo`",
    )];
    let all = [failed];
    assert_in_order(
        &shown("/mirrors", &all),
        &["klamm topic delete zoo -b 127.0.0.1:1", ">zoo<", ">t0<", "1–100 of 301"],
    );
    assert_eq!(shown("/mirrors?q=t299", &all).matches("row-link").count(), 1);
}

#[test]
fn hostile_text_stays_text() {
    let text = "<img src=x>\u{202e}`klamm a b c; <img>`";
    let hostile = MirrorStatus {
        name: text.to_owned(),
        source: text.to_owned(),
        source_cluster_id: text.to_owned(),
        settings: [(text.to_owned(), text.to_owned())].into(),
        findings: vec![Finding::new(Severity::Blocking, text, text, text)],
        topics: vec![topic(text, State::Failed, BEHIND)],
        ..mirror(State::Failed, BEHIND)
    };
    let all = [hostile.clone(), hostile];
    for page in [shown("/mirrors", &all), shown("/mirrors?name=<img>", &all)] {
        assert!(page.contains("&lt;img src=x&gt;"), "{page}");
        for forbidden in ["<img", "\u{202e}", "data-copy=\"klamm a"] {
            assert!(!page.contains(forbidden), "{forbidden} in {page}");
        }
    }
}

#[test]
fn the_url_chooses_among_several_mirrors() {
    let site = MirrorStatus {
        name: "site".to_owned(),
        ..mirror(State::Paused, BEHIND)
    };
    let all = [mirror(State::Mirroring, CAUGHT_UP), site];
    assert_in_order(&shown("/mirrors", &all), &["/mirrors?name=site", "has caught up"]);
    assert_in_order(&shown("/mirrors?name=site", &all), &["/mirrors?name=old", "is paused"]);
    assert_in_order(
        &shown("/mirrors?name=gone", &all),
        &["/mirrors?name=old", "no mirror gone"],
    );
}

#[test]
fn a_page_without_mirrors_says_why() {
    let page = |answer| content(&Visit::of("/mirrors"), Some(answer)).0.into_string();
    assert_in_order(&shown("/mirrors", &[]), &["No mirrors", "klamm mirror create old"]);
    assert_in_order(&page(Ok(Arc::new(None))), &["Apache Kafka", "--from 127.0.0.1:1"]);
    let denied = MirrorError::Refused(ErrorCode::ClusterAuthorizationFailed, String::new());
    assert_in_order(
        &page(Err(problem_of(denied.into()))),
        &["Not allowed", "Describe on the cluster"],
    );
}
