//! `kafka-consumer-groups --describe` with offsets and lag.

use std::collections::BTreeSet;

use admin::brokers::Brokers;
use admin::groups::{CommittedOffset, LATEST, TopicPartition, committed_offsets, leaders_of, offsets_at, topics_of};
use admin::words::or_dash;
use anyhow::Result;
use terminal::output::write_line;

use super::described::{DescribedGroup, announce, described};
use crate::toolkit::columns::Width::{Fit, Fixed};
use crate::toolkit::columns::{self, MISSING};

/// A row of the offsets table, which describes one partition for one group.
#[derive(Debug)]
struct Row {
    place: TopicPartition,
    committed: Option<CommittedOffset>,
    end: Option<i64>,
    consumer: String,
    host: String,
    client: String,
}

pub(super) async fn describe_offsets(groups: &[String], verbose: bool, brokers: &mut Brokers) -> Result<()> {
    let mut tables = Vec::new();
    for group in groups {
        let group = described(brokers, group).await?;
        let rows = rows(&group, brokers).await?;
        tables.push((group, rows));
    }
    for (group, rows) in tables {
        if announce(&group, rows.len())? {
            write_line(&table(&group.group, &rows, verbose))?;
        }
    }
    Ok(())
}

/// Builds the rows of the offsets table. Assigned partitions come first, starting with the member that has the most
/// partitions. Unassigned partitions with a committed offset follow.
async fn rows(group: &DescribedGroup, brokers: &mut Brokers) -> Result<Vec<Row>> {
    let committed = committed_offsets(brokers, &group.group).await?;
    let mut owned: Vec<(BTreeSet<TopicPartition>, [String; 3])> = Vec::new();
    let mut members: Vec<_> = group
        .members
        .iter()
        .filter(|member| member.partition_count() > 0)
        .collect();
    members.sort_by_key(|member| std::cmp::Reverse(member.partition_count()));
    for member in members {
        let topics = member.assignment.iter();
        let places = topics.flat_map(|(topic, indexes)| indexes.iter().map(|index| (topic.clone(), *index)));
        let names = [member.id.clone(), member.host.clone(), member.client.clone()];
        owned.push((places.collect(), names));
    }
    let is_owned = |place: &TopicPartition| owned.iter().any(|(places, _)| places.contains(place));
    let unowned = committed.keys().filter(|place| !is_owned(place)).cloned().collect();
    owned.push((unowned, [MISSING; 3].map(str::to_owned)));
    let all: BTreeSet<&TopicPartition> = owned.iter().flat_map(|(places, _)| places).collect();
    let leaders = leaders_of(brokers, Some(&topics_of(all.iter().copied()))).await?;
    let ends = offsets_at(brokers, &leaders, all, LATEST).await?;
    let mut rows = Vec::new();
    for (places, [consumer, host, client]) in owned {
        rows.extend(places.into_iter().map(|place| Row {
            committed: committed.get(&place).copied(),
            end: ends.get(&place).and_then(|found| found.ok().flatten()),
            place,
            consumer: consumer.clone(),
            host: host.clone(),
            client: client.clone(),
        }));
    }
    Ok(rows)
}

/// Formats the offsets table. As in Kafka's tool, each line begins with a line feed, so the first line is empty.
fn table(group: &str, rows: &[Row], verbose: bool) -> String {
    let columns = [
        ("GROUP", Fit(15)),
        ("TOPIC", Fit(15)),
        ("PARTITION", Fixed(10)),
        ("LEADER-EPOCH", Fixed(15).only_if(verbose)),
        ("CURRENT-OFFSET", Fixed(15)),
        ("LOG-END-OFFSET", Fixed(15)),
        ("LAG", Fixed(15)),
        ("CONSUMER-ID", Fit(15)),
        ("HOST", Fit(15)),
        ("CLIENT-ID", Fixed(0)),
    ];
    let rows = rows.iter().map(|row| {
        let offset = row.committed.map(|committed| committed.offset);
        let lag = offset.zip(row.end).map(|(offset, end)| end - offset);
        [
            group.to_owned(),
            row.place.0.clone(),
            row.place.1.to_string(),
            or_dash(row.committed.and_then(|committed| committed.leader_epoch)),
            or_dash(offset),
            or_dash(row.end),
            or_dash(lag),
            row.consumer.clone(),
            row.host.clone(),
            row.client.clone(),
        ]
    });
    format!("\n{}", columns::table(columns, rows))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_table_has_kafkas_columns_and_begins_with_an_empty_line() {
        let row = Row {
            place: ("orders".to_owned(), 2),
            committed: Some(CommittedOffset {
                offset: 7,
                leader_epoch: None,
            }),
            end: Some(10),
            consumer: MISSING.to_owned(),
            host: MISSING.to_owned(),
            client: MISSING.to_owned(),
        };
        let text = table("g", &[row], false);
        let lines: Vec<&str> = text.lines().collect();
        assert_eq!(
            lines,
            [
                "",
                "GROUP           TOPIC           PARTITION  CURRENT-OFFSET  LOG-END-OFFSET  LAG             CONSUMER-ID     HOST            CLIENT-ID",
                "g               orders          2          7               10              3               -               -               -",
            ]
        );
    }

    #[test]
    fn verbose_adds_the_leader_epoch_and_unknown_values_are_dashes() {
        let row = Row {
            place: ("t".to_owned(), 0),
            committed: None,
            end: None,
            consumer: "a-very-long-consumer-id".to_owned(),
            host: "/127.0.0.1".to_owned(),
            client: "c".to_owned(),
        };
        let text = table("g", &[row], true);
        assert!(text.contains("LEADER-EPOCH    CURRENT-OFFSET"), "{text}");
        assert!(text.contains("0          -               -               -               -               a-very-long-consumer-id /127.0.0.1"), "{text}");
    }
}
