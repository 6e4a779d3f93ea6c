//! `klamm verify` with faults, and its check of manipulated histories.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::path::Path;
use std::process::{Command, Output};
use std::sync::{Mutex, PoisonError};

use cluster::{can_cut_power, klamm_binary};
use history::{AckOutcome, AckType, Delivery, Entry, Event, QueueEvent, Receipt, TransactionEvent};

/// Runs take turns. Each has a cluster under load, which must recover within a time limit.
static TURN: Mutex<()> = Mutex::new(());

fn klamm_verify(arguments: &[&str]) -> Output {
    let _turn = TURN.lock().unwrap_or_else(PoisonError::into_inner);
    let mut command = Command::new(klamm_binary().unwrap());
    command.arg("verify").args(arguments).output().unwrap()
}

fn text(output: &Output) -> String {
    String::from_utf8_lossy(&[output.stdout.as_slice(), output.stderr.as_slice()].concat()).into_owned()
}

/// Falsifies a history: applies `change` to the last event for which it returns true.
fn falsify(history: &Path, change: impl Fn(&mut Event) -> bool) -> String {
    let lines = Command::new("gzip").arg("-dc").arg(history).output().unwrap().stdout;
    let lines = String::from_utf8(lines).unwrap();
    let mut changed = false;
    let falsified = lines.lines().rev().map(|line| {
        let mut entry: Entry = serde_json::from_str(line).unwrap();
        changed = changed || change(&mut entry.event);
        serde_json::to_string(&entry).unwrap() + "\n"
    });
    let falsified: Vec<String> = falsified.collect();
    assert!(changed, "there is no such event");
    falsified.into_iter().rev().collect()
}

#[test]
fn verify_passes_through_kills_pauses_and_stops_and_sees_what_is_falsified() {
    let folder = tempfile::tempdir().unwrap();
    let out = folder.path().join("out");
    let faults = [
        "--chaos",
        "kill,pause,stop",
        "--nodes",
        "3",
        "--faults",
        "6",
        "--every",
        "1s",
    ];
    let load = [
        "--seed",
        "4",
        "--overlap",
        "--share-members",
        "2",
        "--rate",
        "1500",
        "--out",
        out.to_str().unwrap(),
    ];
    let run = klamm_verify(&[faults.as_slice(), load.as_slice()].concat());
    assert!(run.status.success(), "{}", text(&run));
    assert!(text(&run).contains("PASSED"), "{}", text(&run));

    let summary: serde_json::Value = serde_json::from_slice(&std::fs::read(out.join("summary.json")).unwrap()).unwrap();
    assert_eq!(summary["passed"], true);
    assert_eq!(summary["faults"].as_array().unwrap().len(), 6);
    assert!(summary["totals"]["acked"].as_u64().unwrap() > 1_000, "{summary}");
    assert_eq!(summary["totals"]["acked"], summary["totals"]["in_the_log"]);
    assert!(
        summary["totals"]["transactions"]["copies"].as_u64() > Some(0),
        "{summary}"
    );
    assert!(
        summary["totals"]["queue"]["accepted"].as_u64() > Some(1_000),
        "{summary}"
    );
    assert!(
        summary["totals"]["queue"]["dead_letters"].as_u64() > Some(0),
        "{summary}"
    );
    let page = std::fs::read_to_string(out.join("report.html")).unwrap();
    assert!(page.contains("PASSED") && page.contains("<svg"));

    let again = klamm_verify(&["--check", out.to_str().unwrap()]);
    assert!(again.status.success(), "{}", text(&again));

    let falsified = folder.path().join("falsified.jsonl");
    let history = out.join("history.jsonl.gz");
    let check = |lines: String, property: &str| {
        std::fs::write(&falsified, lines).unwrap();
        let output = klamm_verify(&["--check", falsified.to_str().unwrap()]);
        assert!(!output.status.success(), "{property}: {}", text(&output));
        assert!(
            text(&output).contains(&format!("FAILED: {property}")),
            "{property}: {}",
            text(&output)
        );
    };
    // Falsify the history so that a record was acknowledged at a wrong offset.
    let elsewhere = falsify(&history, |event| match event {
        Event::Acked {
            records,
            offset: Some(offset),
        } if records.count == 1 => {
            *offset += 1;
            true
        }
        _ => false,
    });
    check(elsewhere, "ACK-2");
    // Falsify the history so that a log ends before its last acknowledged record.
    let shorter = falsify(&history, |event| match event {
        Event::End { offset, .. } if *offset > 10 => {
            *offset -= 1;
            true
        }
        _ => false,
    });
    check(shorter, "VIS-3");
    // Falsify the history so that the group has lost a committed offset.
    let forgotten = falsify(&history, |event| match event {
        Event::Committed { offset, .. } if offset.is_some_and(|offset| offset > 0) => {
            *offset = None;
            true
        }
        _ => false,
    });
    check(forgotten, "GRP-1");
    // Falsify the history so that a consume-transform-produce transaction committed its records, but not its consumer
    // offsets.
    let torn = falsify(&history, |event| match event {
        Event::Transaction(TransactionEvent::OffsetsFetched(_, offsets)) => {
            offsets.fill(0);
            true
        }
        _ => false,
    });
    check(torn, "TXN-1");
    // Falsify the history so that the share group has passed a record that no member got.
    let skipped = falsify(&history, |event| match event {
        Event::Queue(QueueEvent::Passed { offset, .. }) => {
            *offset += 1;
            true
        }
        _ => false,
    });
    check(skipped, "SHR-1");
}

#[test]
fn verify_judges_an_ordered_queue_through_a_kill_and_sees_a_record_that_came_too_early() {
    let folder = tempfile::tempdir().unwrap();
    let out = folder.path().join("out");
    let options = "--chaos kill --faults 1 --every 3s --seed 1 --partitions 2 --rate 150 --groups 0 --no-transactions \
                   --share-members 3 --share-order --out";
    let arguments: Vec<&str> = options.split(' ').chain(out.to_str()).collect();
    let run = klamm_verify(&arguments);
    assert!(
        run.status.success() && text(&run).contains("ORD-1   kept"),
        "{}",
        text(&run)
    );

    // Replace an accept with a delivery of its key's next record, at the start of the run.
    let later = RefCell::new(BTreeMap::new());
    let lines = falsify(&out.join("history.jsonl.gz"), |event| {
        let Event::Queue(QueueEvent::Acknowledged(delivery, AckType::Accept, AckOutcome::Confirmed)) = *event else {
            return false;
        };
        let Some(receipt) = delivery.receipt.filter(|it| it.key.is_some()) else {
            return false;
        };
        let next = later
            .borrow_mut()
            .insert((delivery.partition, receipt.key), delivery.offset);
        let Some(offset) = next.filter(|next| *next > delivery.offset) else {
            return false;
        };
        let receipt = Some(Receipt { got_us: 0, ..receipt });
        *event = Event::Queue(QueueEvent::Acquired(Delivery {
            offset,
            receipt,
            ..delivery
        }));
        true
    });
    let falsified = folder.path().join("falsified.jsonl");
    std::fs::write(&falsified, lines).unwrap();
    let check = klamm_verify(&["--check", falsified.to_str().unwrap()]);
    assert!(
        !check.status.success() && text(&check).contains("ORD-1   BROKEN"),
        "{}",
        text(&check)
    );
}

/// Cuts the power of all nodes at once, under load, and does that `cuts` times.
fn power_cut_of_all(out: &Path, cuts: &str, more: &[&str]) -> (Output, serde_json::Value) {
    let faults = [
        "--chaos",
        "power-all",
        "--nodes",
        "3",
        "--faults",
        cuts,
        "--every",
        "2s",
    ];
    let load = [
        "--consumers",
        "0",
        "--groups",
        "0",
        "--seed",
        "1",
        "--out",
        out.to_str().unwrap(),
    ];
    let run = klamm_verify(&[faults.as_slice(), load.as_slice(), more].concat());
    let summary = serde_json::from_slice(&std::fs::read(out.join("summary.json")).unwrap()).unwrap();
    (run, summary)
}

#[test]
fn a_power_cut_of_all_nodes_costs_what_was_not_synced_and_nothing_that_was() {
    if !can_cut_power("a_power_cut_of_all_nodes_costs_what_was_not_synced_and_nothing_that_was") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    // For power cuts, `klamm verify` gives its topic `flush.messages=1` by default, so no record may be lost.
    let (run, summary) = power_cut_of_all(&folder.path().join("synced"), "1", &[]);
    assert!(run.status.success(), "{}", text(&run));
    assert_eq!(summary["kinds"][0]["kind"], "power-all");
    assert!(summary["totals"]["acked"].as_u64().unwrap() > 1_000, "{summary}");
    // Without syncs, records must be lost. This proves that the power cut and the check work.
    // The journal is still committed every second, and a single cut right after a commit would lose nothing.
    let never = ["--topic-config", "flush.messages=9223372036854775807"];
    let (run, summary) = power_cut_of_all(&folder.path().join("unsynced"), "5", &never);
    assert!(!run.status.success(), "{}", text(&run));
    let broken = |id: &str| {
        let properties = summary["properties"].as_array().unwrap();
        let property = properties.iter().find(|property| property["id"] == id).unwrap();
        property["violations"].as_u64().unwrap()
    };
    assert!(broken("ACK-1") > 0, "{}", text(&run));
    assert_eq!(broken("LIVE-1"), 0, "{}", text(&run));
    assert!(summary["withoutTransactions"].is_string(), "{summary}");
}
