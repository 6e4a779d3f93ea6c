//! The list of all metrics. It is used to generate `docs/reference/metrics.md`, and to test that dashboards, alerts and
//! docs refer only to existing metrics.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use broker::{ApiLabels, BrokerMetrics};
use login::LoginMetrics;
use prometheus_client::encoding::text::encode;
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::Registry;

use super::MetricsFormat;
use super::options::MeterNames;
use super::quorum_gauges::GAUGES;
use super::row::{Origin, Row, Source};
use super::table::TABLE;

/// The description of a metric.
pub(crate) struct MetricEntry {
    pub(crate) origin: Origin,
    /// The metric's name, followed by its labels in braces.
    pub(crate) series: String,
    pub(crate) kind: String,
    pub(crate) reporter: &'static str,
    pub(crate) help: String,
}

/// All metrics, ordered by name.
pub(crate) fn catalog() -> Vec<MetricEntry> {
    let broker = BrokerMetrics::default();
    // A metric with labels is encoded only if it has a series, so add a sample series to each.
    let api = ApiLabels { api: "Produce" };
    broker.requests.get_or_create(&api).inc();
    broker.request_seconds.get_or_create(&api).observe(Duration::ZERO);
    let mut entries = registered("broker", |registry| broker.register(registry));
    entries.extend(registered("controller", |registry| {
        for (name, help, _) in GAUGES {
            registry.register(name, help, ConstGauge::new(0_i64));
        }
    }));
    let logins = LoginMetrics::default();
    logins.count_login("A", "PLAIN", "success");
    logins.count_ended_session("A");
    logins.waiting("A").set(0);
    logins.set_certificate_expiry("A", 0);
    entries.extend(registered("secured node", |registry| logins.register(registry)));
    for (origin, rows) in TABLE {
        entries.extend(rows.iter().map(|row| entry(origin, row)));
    }
    entries.sort_by(|left, right| left.series.cmp(&right.series));
    entries
}

fn registered(reporter: &'static str, register: impl FnOnce(&mut Registry)) -> Vec<MetricEntry> {
    let (mut registry, mut text) = (Registry::default(), String::new());
    register(&mut registry);
    encode(&mut text, &registry).unwrap();
    let text = MetricsFormat::Prometheus.convert(text);
    let entries = text.split("# HELP ").skip(1).map(|family| {
        let mut lines = family.lines();
        let (name, help) = lines.next().unwrap().split_once(' ').unwrap();
        let (_, kind) = lines.next().unwrap().rsplit_once(' ').unwrap();
        let labels = ["api", "kind", "listener", "mechanism", "result"]
            .into_iter()
            .filter(|label| family.contains(&format!("{label}=\"")));
        let labels = labels.collect::<Vec<_>>().join(",");
        MetricEntry {
            origin: Origin::Klamm,
            series: format!("{name}{{{labels}}}").replace("{}", ""),
            kind: kind.to_owned(),
            reporter,
            help: help.trim_end_matches('.').to_owned(),
        }
    });
    entries.collect()
}

fn entry(origin: Origin, row: &Row) -> MetricEntry {
    let Row(_, _, help, source) = row;
    let (mut series, kind) = match row.family(MeterNames::Total) {
        (name, MetricType::Counter) => (name + "_total", "counter"),
        (name, MetricType::Gauge) => (name, "gauge"),
        (name, _) => (name, "untyped"),
    };
    if !source.labels().is_empty() {
        series = format!("{series}{{{}}}", source.labels().join(","));
    }
    let reporter = match source {
        Source::Process(_) | Source::ScarceResources => "node",
        Source::HeaviestClients | Source::User(_) => "broker",
        Source::Broker(_) | Source::ReplicaCount(_) | Source::Volume(_) | Source::Topic(_) | Source::Mirror(_) => {
            "broker"
        }
        Source::Connections | Source::RequestCounts | Source::RequestQuantiles | Source::ShareAcknowledgements => {
            "broker"
        }
        Source::Bucket(_) | Source::BucketByTopic(_) => "broker with a bucket",
        Source::Controller(_) | Source::RaftState => "controller",
        Source::ActiveController(_) => "active controller",
        Source::Replica(_) | Source::ReplicaBytes => "replica",
        Source::Leader(_)
        | Source::ShareInFlight
        | Source::ShareBlocked
        | Source::MirrorTopic(_)
        | Source::MirrorStates
        | Source::SchemaMisfits => "leader",
        Source::Partition(_) => "leader, else first broker",
        Source::GroupPartition(_) | Source::GroupTopic(_) | Source::GroupMembers | Source::ShareLag => "coordinator",
        Source::BrokerCount | Source::BrokerAddresses | Source::PartitionCounts => "first broker",
    };
    MetricEntry {
        origin,
        series,
        kind: kind.to_owned(),
        reporter,
        help: (*help).to_owned(),
    }
}

fn in_repository(path: &str) -> PathBuf {
    Path::new("../..").join(path)
}

/// Compares the metrics with `names.txt`. That file is edited by hand, so this test fails if a released metric is
/// removed or renamed by accident.
#[test]
fn names_labels_and_types_are_the_golden_ones() {
    let golden = fs::read_to_string(in_repository("crates/klamm/src/metrics/names.txt")).unwrap();
    let golden: BTreeSet<String> = golden.lines().map(str::to_owned).collect();
    let entries = catalog();
    let found: BTreeSet<String> = entries
        .iter()
        .map(|entry| format!("{} {}", entry.series, entry.kind))
        .collect();
    assert_eq!(found.len(), entries.len(), "a metric is defined twice");
    let (gone, new) = (&golden - &found, &found - &golden);
    assert!(gone.is_empty(), "released metrics must stay: {gone:#?}");
    assert!(new.is_empty(), "add these lines to names.txt: {new:#?}");
}

#[test]
fn the_dashboard_the_alerts_and_the_manual_name_only_existing_metrics() {
    // Allow the word `kafka_exporter`. It is the name of a program, but this test would mistake it for a metric.
    let mut known = BTreeSet::from(["kafka_exporter".to_owned()]);
    for entry in catalog() {
        let name = entry.series.split('{').next().unwrap();
        if entry.kind == "histogram" {
            known.extend(["bucket", "sum", "count"].map(|ending| format!("{name}_{ending}")));
        } else {
            known.insert(name.to_owned());
        }
    }
    for file in [
        "deploy/monitoring/dashboard.json",
        "deploy/monitoring/alerts.yml",
        "docs/reference/alerts.md",
    ] {
        let text = fs::read_to_string(in_repository(file)).unwrap();
        let words = text.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_');
        let is_metric = |word: &&str| {
            let rest = ["kafka_", "klamm_", "process_", "jvm_"]
                .iter()
                .find_map(|prefix| word.strip_prefix(prefix));
            rest.is_some_and(|rest| rest.starts_with(|letter: char| letter.is_ascii_lowercase()))
        };
        let named: BTreeSet<String> = words.filter(is_metric).map(str::to_owned).collect();
        assert!(!named.is_empty(), "{file}");
        assert_eq!(&named - &known, BTreeSet::new(), "{file}");
    }
}

#[test]
fn every_alert_says_what_to_do_and_is_in_the_manual() {
    let rules = fs::read_to_string(in_repository("deploy/monitoring/alerts.yml")).unwrap();
    let manual = fs::read_to_string(in_repository("docs/reference/alerts.md")).unwrap();
    assert!(rules.contains("- alert: "));
    for alert in rules.split("- alert: ").skip(1) {
        let name = alert.lines().next().unwrap();
        assert!(alert.contains(" summary: ") && alert.contains(" action: "), "{name}");
        assert!(manual.contains(&format!("`{name}`")), "{name}");
    }
}
