use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use access::{Action, Operation, Resource};
use metadata::proto::{AuditKind, AuditRecord, Origin};
use tokio::time::Instant;
use types::{Clock, TimestampMs};

use crate::collector::CHANGES_MAX;
use crate::{Collector, ConnectionUses, Use};

const HOUR_MS: i64 = 3_600_000;

#[derive(Debug)]
struct SetClock(AtomicI64);

impl Clock for SetClock {
    fn now(&self) -> TimestampMs {
        TimestampMs(self.0.load(Ordering::Relaxed))
    }
}

fn collector() -> (Collector, impl Fn(i64)) {
    let clock = Arc::new(SetClock(AtomicI64::new(1)));
    let collector = Collector::new(clock.clone(), Duration::from_secs(3_600));
    (collector, move |ms| clock.0.store(ms, Ordering::Relaxed))
}

fn origin(user: &str) -> Origin {
    Origin {
        user: user.to_owned(),
        host: "10.0.0.1".to_owned(),
        ..Origin::default()
    }
}

fn all_due(collector: &Collector) -> Vec<AuditRecord> {
    let reports = std::iter::from_fn(|| collector.take_report(true));
    reports.flat_map(|report| report.records).collect()
}

fn deny(collector: &Collector, user: &str, topic: &str) {
    let (operation, resource) = (Operation::Read, Resource::topic(topic));
    collector.count(|| AuditRecord::of_denial("Fetch", Action { operation, resource }).by(&origin(user)));
}

#[test]
fn the_first_use_is_due_at_once_and_the_others_when_the_interval_ends() {
    let (collector, set_time) = collector();
    let connections = [ConnectionUses::default(), ConnectionUses::default()];
    let read = |at: usize| connections[at].count(&collector, Use::Read, "t", 10, || origin("ann"));
    let due = || {
        Vec::from_iter(
            all_due(&collector)
                .iter()
                .map(|it| (it.count, it.bytes, it.start_ms, it.time_ms)),
        )
    };
    read(0);
    assert_eq!(due(), [(1, 10, 1, 1)]);
    for (ms, at) in [(5, 1), (7, 0), (9, 1)] {
        set_time(ms);
        read(at);
        assert_eq!(due(), []);
    }
    set_time(HOUR_MS);
    assert_eq!(due(), [(3, 30, 5, 9)]);
    set_time(3 * HOUR_MS);
    assert_eq!(due(), []);
    read(0);
    assert_eq!(due(), [(1, 10, 3 * HOUR_MS, 3 * HOUR_MS)], "a use after a pause");
}

#[test]
fn a_flood_of_denials_is_counted_in_few_records_and_hides_no_read() {
    let (collector, set_time) = collector();
    for index in 0..20_000 {
        deny(&collector, "eve", &format!("t{index}"));
        deny(&collector, &format!("user{index}"), "t");
    }
    ConnectionUses::default().count(&collector, Use::Read, "secret", 1, || origin("eve"));
    let (denials, reads): (Vec<_>, Vec<_>) = all_due(&collector)
        .into_iter()
        .partition(|it| it.kind() == AuditKind::Denial);
    assert_eq!(reads[0].text, "read topic secret");
    assert!(denials.len() < 1_000, "{}", denials.len());
    assert_eq!(denials.iter().map(|it| it.count).sum::<u64>(), 40_000);
    for principal in ["User:eve", "*"] {
        let is_rest = |it: &AuditRecord| it.principal == principal && it.resources[0].name == "*" && it.count > 10_000;
        assert!(denials.iter().any(is_rest), "{principal}");
    }
    set_time(HOUR_MS);
    assert_eq!(all_due(&collector), []);
    deny(&collector, "bob", "u");
    assert_eq!(all_due(&collector)[0].text, "was denied READ on topic u");
}

#[test]
fn sums_that_must_wait_lose_nothing_and_keep_the_report_incomplete() {
    let (collector, set_time) = collector();
    deny(&collector, "eve", "t");
    set_time(50);
    let report = collector.take_report(false).unwrap();
    assert_eq!((report.records.len(), report.complete_ms), (0, 1));
    deny(&collector, "eve", "t");
    let report = collector.take_report(true).unwrap();
    assert_eq!((report.records[0].count, report.complete_ms), (2, 50));
}

#[tokio::test(start_paused = true)]
async fn only_a_new_sum_hurries_the_next_report() {
    let (collector, _) = collector();
    for waits in [false, true] {
        let began = Instant::now();
        deny(&collector, "eve", "t");
        collector.news().await;
        assert_eq!(!began.elapsed().is_zero(), waits);
    }
}

#[test]
fn changes_beyond_the_queue_become_a_gap() {
    let (collector, _) = collector();
    for _ in 0..CHANGES_MAX + 3 {
        collector.change(AuditRecord::new(AuditKind::Change, "DeleteGroups", "deleted group g"));
    }
    let records = all_due(&collector);
    let gaps = Vec::from_iter(records.iter().filter(|it| it.kind() == AuditKind::Gap));
    assert!(records.len() == CHANGES_MAX + 1 && gaps[0].text.starts_with("3 changes"));
}

#[tokio::test(start_paused = true)]
async fn an_answer_and_a_stop_wait_for_their_report_but_not_for_ever() {
    let (collector, _) = collector();
    let change = || collector.change(AuditRecord::new(AuditKind::Change, "DeleteGroups", "deleted group g"));
    let store = async || {
        tokio::time::sleep(Duration::from_millis(30)).await;
        let report = collector.take_report(true).unwrap();
        collector.on_stored(&report);
        report
    };
    let began = Instant::now();
    change();
    deny(&collector, "eve", "t");
    let waited = async {
        collector.recorded().await;
        began.elapsed().as_millis()
    };
    assert_eq!(tokio::join!(waited, store()).0, 30);
    change();
    collector.recorded().await;
    assert_eq!(began.elapsed().as_millis(), 2_030);
    deny(&collector, "eve", "t");
    let ((), last) = tokio::join!(collector.close(), store());
    assert_eq!((last.is_last, last.records.len()), (true, 2));
    assert_eq!(began.elapsed().as_millis(), 2_060);
}
