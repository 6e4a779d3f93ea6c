//! Generates `docs/reference/configuration.md`, `docs/reference/metrics.md` and `docs/reference/commands.md` from the
//! tables that the program uses.
//!
//! This module's test fails when one of the pages is out of date. `cargo xtask docs` runs that test with
//! `KLAMM_WRITE_DOCS=1`, which writes the pages.

use std::fmt::Write as _;
use std::path::Path;

use config::broker_keys::{BROKER_TABLES, all_broker_keys, broker_keys};
use config::group_keys::group_keys;
use config::security::needs_restart;
use config::topic_keys::{TOPIC_KEYS, broker_synonyms};
use config::topic_schema::SCHEMA_KEYS;
use config::{ConfigKey, ConfigType, DefaultValue, Support, UpdateMode, without_effect};

use crate::metrics::{MetricEntry, Origin, catalog};

/// The section titles for the tables of broker keys, in the order of `BROKER_TABLES`.
const SUBJECTS: &[&str] = &[
    "Nodes and the metadata quorum",
    "Listeners, connections and requests",
    "Logs",
    "Replication",
    "Balance",
    "Groups",
    "Transactions",
    "Security",
    "The bucket and tiered storage",
];

const CONFIGURATION: &str = "\
# Configuration

Klamm reads Kafka's `server.properties`, the `KAFKA_*` environment variables of Kafka's images, and `--override KEY=VALUE`.
Names, types, defaults and limits are Kafka's. [Differences](differences.md#defaults) lists the defaults that differ.
`klamm server --strict` refuses unknown settings. Without it, each unknown setting causes one warning with the nearest known name.

The column *changes* says when a new value takes effect: after a `restart`, on one running `broker`, or on the whole `cluster`.
`klamm config alter` and `kafka-configs.sh` change running brokers.
If Klamm caps or ignores a value, these commands warn when you set it and when you describe it. The console and the node's log also say what applies instead.

This page is generated. `cargo xtask docs` writes it.
";

const METRICS: &str = "\
# Metrics

Set `klamm.http.listener=127.0.0.1:9644`, and let Prometheus read `/metrics` at this address. [Alerts](alerts.md)
says what to watch, and [Dashboards](dashboards.md) says what Kafka's dashboards show. Metrics that clients push (KIP-714) appear as
`kafka_client_…`.

Scrape every node. The column *from* names the nodes that report a series. The *first broker* is the unfenced broker with the lowest id.
Standby controllers report 0 for the metrics of the *active controller*. So sums count nothing twice, except for
`klamm_controller_offline_partitions`, which every broker reports. *Recent* means since an earlier scrape, at least 30 s ago.

| parameter of `/metrics` | effect |
| --- | --- |
| `without=jmx` | leaves out the JMX exporter's names |
| `without=kafka-exporter` | leaves out kafka_exporter's names; use it while a kafka_exporter watches the same cluster |
| `partitions=all`, `partitions=none` | keeps or leaves out both exporters' series of each partition. By default a broker with more than 10,000 replicas leaves them out, those of groups only above 10,000 committed offsets. `kafka_log_log_size` then has one series for each topic |
| `meters=persec_total`, `meters=persec` | the JMX exporter's counters end like `bytesinpersec_total` or `bytesinpersec`, not `bytesin_total` |

This page is generated. `cargo xtask docs` writes it.
";

/// Escapes `|` in the text of a Markdown table cell, where it would end the cell.
fn cell(text: &str) -> String {
    text.replace('|', "\\|")
}

fn default_of(key: &ConfigKey) -> String {
    match key.default {
        // DescribeConfigs shows Kafka's default, but a node refuses to use it.
        DefaultValue::Value(_) if key.name == "log.dir" => "unset".to_owned(),
        DefaultValue::Value("") => "empty".to_owned(),
        DefaultValue::Value(text) => format!("`{text}`"),
        DefaultValue::Null => "unset".to_owned(),
        DefaultValue::Required => "must be set".to_owned(),
    }
}

fn allowed(key: &ConfigKey) -> String {
    let kind = match key.kind {
        ConfigType::Boolean => "true or false",
        ConfigType::String => "text",
        ConfigType::Int | ConfigType::Short | ConfigType::Long => "whole number",
        ConfigType::Double => "number",
        ConfigType::List => "list",
        ConfigType::Class => "class name",
        ConfigType::Password => "secret",
    };
    let allowed = key.validator.to_string();
    if allowed.is_empty() { kind.to_owned() } else { allowed }
}

fn changes(key: &ConfigKey) -> &'static str {
    match key.update {
        UpdateMode::ReadOnly => "restart",
        _ if needs_restart(key.name) => "restart",
        UpdateMode::PerBroker => "broker",
        UpdateMode::ClusterWide => "cluster",
    }
}

fn acting(keys: &[ConfigKey]) -> impl Iterator<Item = &ConfigKey> {
    keys.iter().filter(|key| key.support == Support::Acts)
}

fn configuration() -> String {
    let mut page = CONFIGURATION.to_owned();
    let is_unlisted = |key: &ConfigKey| broker_keys().all(|listed| listed.name != key.name);
    let mut unlisted = Vec::from_iter(all_broker_keys().copied().filter(is_unlisted));
    unlisted.sort_by_key(|key| key.name);
    let tables = SUBJECTS.iter().copied().zip(BROKER_TABLES.iter().copied());
    for (subject, table) in tables.chain([("Throttles and other settings", &unlisted[..])]) {
        if acting(table).next().is_none() {
            continue;
        }
        let _ = writeln!(
            page,
            "\n## {subject}\n\n| setting | default | allowed | changes | meaning |\n| --- | --- | --- | --- | --- |"
        );
        for key in acting(table) {
            let (default, allowed, changes) = (default_of(key), cell(&allowed(key)), changes(key));
            let _ = writeln!(
                page,
                "| `{}` | {default} | {allowed} | {changes} | {} |",
                key.name,
                cell(key.doc)
            );
        }
    }
    topics(&mut page);
    groups(&mut page);
    accepted(&mut page);
    page
}

fn topics(page: &mut String) {
    page.push_str(
        "\n## Topics\n\nSet them with `klamm topic create --config` or `klamm config alter topic`. A topic without a value of its own has \
         that of the broker setting.\n\n| setting | default | allowed | broker setting | meaning |\n| --- | --- | --- | --- | --- |\n",
    );
    for key in acting(TOPIC_KEYS).chain(SCHEMA_KEYS) {
        let broker: Vec<String> = broker_synonyms(key.name)
            .iter()
            .map(|synonym| format!("`{}`", synonym.name))
            .collect();
        let (default, allowed) = (default_of(key), cell(&allowed(key)));
        let (broker, doc) = (broker.join(", "), cell(key.doc));
        let _ = writeln!(page, "| `{}` | {default} | {allowed} | {broker} | {doc} |", key.name);
    }
}

fn groups(page: &mut String) {
    page.push_str(
        "\n## Groups\n\nSet them with `klamm config alter group`.\n\n| setting | allowed | meaning |\n| --- | --- | --- |\n",
    );
    for key in group_keys().filter(|key| key.support == Support::Acts) {
        let _ = writeln!(page, "| `{}` | {} | {} |", key.name, cell(&allowed(key)), cell(key.doc));
    }
}

/// Lists the configuration keys that Klamm accepts but ignores, grouped by the advice for them.
fn accepted(page: &mut String) {
    page.push_str(
        "\n## Accepted without effect\n\nKlamm checks, keeps and shows these settings of Kafka. If one differs from \
         its default, the node logs a warning with this advice. The commands and the console show it, too.\n",
    );
    let keys = all_broker_keys().chain(TOPIC_KEYS).chain(group_keys());
    let mut gathered: Vec<(&str, Vec<&str>)> = Vec::new();
    for key in keys.filter(|key| key.support == Support::Accepts) {
        // `without_effect` returns no advice for a key's default value, so pass a made-up value.
        let Some(advice) = without_effect(key.name, "another value") else {
            continue;
        };
        match gathered.iter_mut().find(|(known, _)| *known == advice) {
            Some((_, names)) if names.contains(&key.name) => {}
            Some((_, names)) => names.push(key.name),
            None => gathered.push((advice, vec![key.name])),
        }
    }
    for (advice, names) in gathered {
        let _ = writeln!(page, "\n- {}:\n  `{}`", sentence(advice), names.join("`, `"));
    }
}

fn sentence(text: &str) -> String {
    let mut letters = text.chars();
    letters
        .next()
        .map_or_else(String::new, |first| first.to_uppercase().chain(letters).collect())
}

fn metrics() -> String {
    let mut page = METRICS.to_owned();
    for (origin, title) in [
        (Origin::Klamm, "Klamm's names"),
        (Origin::Jmx, "The JMX exporter's names"),
        (Origin::KafkaExporter, "kafka_exporter's names"),
    ] {
        let _ = writeln!(
            page,
            "\n## {title}\n\n| metric | type | from | meaning |\n| --- | --- | --- | --- |"
        );
        for entry in catalog().iter().filter(|entry| entry.origin == origin) {
            let MetricEntry {
                series,
                kind,
                reporter,
                help,
                ..
            } = entry;
            let _ = writeln!(page, "| `{series}` | {kind} | {reporter} | {} |", cell(help));
        }
    }
    page
}

#[test]
fn the_generated_pages_are_current() {
    assert_eq!(SUBJECTS.len(), BROKER_TABLES.len());
    let docs = Path::new("../../docs/reference");
    for (name, page) in [
        ("configuration.md", configuration()),
        ("metrics.md", metrics()),
        ("topics-as-code.schema.json", commands::json_schema_of_files()),
        ("commands.md", crate::commands_page::page()),
    ] {
        let path = docs.join(name);
        if std::env::var_os("KLAMM_WRITE_DOCS").is_some() {
            std::fs::write(&path, &page).unwrap();
        }
        let current = std::fs::read_to_string(&path).unwrap_or_default();
        assert!(
            current == page,
            "docs/reference/{name} is stale: run `cargo xtask docs`"
        );
    }
}
