//! The tab with a topic's partitions: their replicas, their offsets, and how evenly the records are spread.

use admin::topics::{Extent, PartitionDescription, TopicDescription};
use maud::{Markup, Render as _, html};

use crate::pages::topics::{State, figure};
use crate::sampler::Snapshot;
use crate::ui::{Card, Column, Table, Tone, chart, format};
use crate::url;
use crate::visit::Visit;

/// A partition with this many times the mean of records is marked.
const SKEWED: f64 = 2.0;
/// Below this mean, a few keys make any topic look skewed.
const SKEW_MEAN_MIN: f64 = 100.0;

#[derive(Debug)]
struct Row<'a> {
    partition: &'a PartitionDescription,
    state: State,
    extent: Extent,
    rate: Option<f64>,
}

impl Row<'_> {
    fn records(&self) -> Option<i64> {
        Some(self.extent.end_offset?.saturating_sub(self.extent.start_offset?).max(0))
    }
}

/// The records of all partitions whose offsets are known.
#[derive(Debug, Clone, Copy)]
struct Spread {
    largest: f64,
    mean: f64,
}

/// The card with the table.
pub(super) fn tab(visit: &Visit, snapshot: &Snapshot, topic: &TopicDescription) -> Markup {
    let name = topic.topic.as_str();
    let min_isr = snapshot.min_isr(name);
    let rows = topic.partitions.iter().map(|partition| Row {
        partition,
        state: State::of(partition, min_isr, snapshot.moving(name, partition.partition)),
        extent: snapshot.extent(name, partition.partition),
        rate: snapshot.partition_rate(name, partition.partition),
    });
    Card::default().with(table(visit, name, rows.collect(), !snapshot.has_offsets()))
}

fn table(visit: &Visit, topic: &str, mut rows: Vec<Row<'_>>, is_loading: bool) -> Markup {
    let table = Table::new(&visit.url, "Partitions", "partition");
    match table.sort_key() {
        "state" => table.sort(&mut rows, |row| std::cmp::Reverse(row.state)),
        "leader" => table.sort(&mut rows, |row| row.partition.leader),
        "records" => table.sort(&mut rows, Row::records),
        "size" => table.sort(&mut rows, |row| row.extent.size_bytes),
        "rate" => table.sort(&mut rows, |row| row.rate.map(|rate| rate.abs().to_bits())),
        _ => table.sort(&mut rows, |row| row.partition.partition),
    }
    let counts: Vec<f64> = rows.iter().filter_map(Row::records).map(|count| count as f64).collect();
    let spread = Spread {
        largest: counts.iter().copied().fold(1.0, f64::max),
        mean: counts.iter().sum::<f64>() / counts.len().max(1) as f64,
    };
    let columns = [
        Column::text("Partition").by("partition"),
        Column::text("Replicas").by("leader"),
        Column::text("State").by("state").wide(),
        Column::number("Start offset").wide(),
        Column::number("End offset").wide(),
        Column::number("Records").by("records"),
        Column::main("Skew").wide(),
        Column::number("Size").by("size").wide(),
        Column::number("Records/s").by("rate").wide(),
    ];
    table.render(columns, &rows, |row| {
        let index = row.partition.partition;
        let messages = url::topic(topic).with("q", format!("partition:{index}"));
        let offset = |offset: Option<i64>| figure(offset.map(|offset| format::exact(offset).render()), is_loading);
        let size = row.extent.size_bytes.and_then(|size| u64::try_from(size).ok());
        [
            html! { a.row-link href=(messages) aria-label={ "Messages of partition " (index) } { (index) } },
            html! { span.replica-list { @for id in &row.partition.replicas { (replica(row.partition, *id)) } } },
            row.state.render(),
            offset(row.extent.start_offset),
            offset(row.extent.end_offset),
            figure(row.records().map(format::count), is_loading),
            html! { @if let Some(records) = row.records() { (skew(records as f64, spread)) } },
            figure(size.map(format::bytes), is_loading),
            figure(row.rate.map(format::rate), is_loading),
        ]
    })
}

/// A square with the broker's id, in the shapes of the cluster picture.
fn replica(partition: &PartitionDescription, broker: i32) -> Markup {
    let (class, role) = if partition.leader == Some(broker) {
        ("is-leader", "leader")
    } else if partition.offline_replicas.contains(&broker) {
        ("is-offline", "offline")
    } else if partition.isr.contains(&broker) {
        ("is-in-sync", "in sync")
    } else {
        ("is-behind", "out of sync")
    };
    let label = format!("Broker {broker}: {role}");
    html! { a class=(class) href=(url::node(broker)) title=(label) aria-label=(label) { (broker) } }
}

fn skew(records: f64, spread: Spread) -> Markup {
    if spread.mean <= 0.0 {
        return chart::bar("No records", &[]);
    }
    let factor = records / spread.mean;
    let is_skewed = factor >= SKEWED && spread.mean >= SKEW_MEAN_MIN;
    let tone = if is_skewed { Tone::Warning } else { Tone::Accent };
    html! {
        span.skew {
            (chart::bar(&format!("{factor:.1} times the mean"), &[(records / spread.largest, tone)]))
            span class=(if is_skewed { "warning" } else { "muted" }) {
                (format!("{factor:.1}×")) @if is_skewed { (tone.icon()) }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn partition(partition: i32) -> PartitionDescription {
        PartitionDescription {
            partition,
            leader: Some(2),
            leader_epoch: 0,
            replicas: vec![1, 2, 3, 4],
            isr: vec![2, 3],
            elr: None,
            last_known_elr: None,
            offline_replicas: vec![1],
        }
    }

    fn shown(url: &str, ends: [Option<i64>; 4]) -> String {
        let partitions = [0, 1, 2, 3].map(partition);
        let rows = partitions.iter().zip(ends).map(|(partition, end_offset)| Row {
            partition,
            state: State::UnderReplicated,
            extent: Extent {
                start_offset: Some(100),
                end_offset,
                size_bytes: None,
            },
            rate: None,
        });
        table(&Visit::of(url), "orders", rows.collect(), false).0
    }

    #[test]
    fn each_replica_has_its_role_in_words() {
        let page = shown("/topic", [None; 4]);
        for role in ["1: offline", "2: leader", "3: in sync", "4: out of sync"] {
            assert!(page.contains(role), "{role}");
        }
    }

    #[test]
    fn skew_is_measured_against_the_mean_of_the_known_partitions() {
        let page = shown("/topic?sort=-records", [Some(200), Some(1_100), None, Some(200)]);
        assert!(page.contains(r#"<span class="warning">2.5×"#), "{page}");
        assert!(page.find("partition%3A1").unwrap() < page.find("partition%3A0").unwrap());
        let few = shown("/topic", [Some(101), Some(110), None, Some(101)]);
        assert!(few.contains(r#"<span class="muted">2.5×"#), "{few}");
        assert!(!shown("/topic", [Some(100); 4]).contains("NaN"));
    }
}
