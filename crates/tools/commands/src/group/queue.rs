//! The part of `klamm group describe` for share groups: the records in flight, and why a queue is stuck.

use std::collections::BTreeMap;

use admin::brokers::Brokers;
use admin::error_advice::is_refused_with;
use admin::groups::{GroupMember, InFlight, LATEST, ListedGroup, TopicPartition, offsets_at, share_windows};
use admin::output::{or_dash, table};
use admin::printable::printable;
use anyhow::Result;
use serde::Serialize;
use types::ErrorCode;

use super::age::age;
use super::queue_settings::QueueSettings;

/// The table shows this many unfinished ranges of a partition. The first ones hold the start offset back.
const RANGES_SHOWN: usize = 10;

/// The states of records that aren't finished, as the output names them.
const ACQUIRED: &str = "acquired";
const AVAILABLE: &str = "available";
const DELAYED: &str = "delayed";
const ARCHIVING: &str = "archiving";

/// What only a share group has.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Queue {
    settings: QueueSettings,
    partitions: Vec<QueuePartition>,
    /// What keeps records from being delivered or from becoming dead letters.
    problems: Vec<String>,
}

#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
struct QueuePartition {
    topic: String,
    partition: i32,
    /// All records below this offset are finished.
    start: Option<i64>,
    end: Option<i64>,
    /// The number of unfinished offsets.
    lag: Option<i64>,
    /// The number of members to which the partition is assigned.
    members: usize,
    /// The window, in ascending order. `None` if the broker doesn't report it, like Apache Kafka.
    in_flight: Option<Vec<InFlight>>,
}

impl Queue {
    /// Describes each partition for which the group has a state, or which is assigned to a member.
    pub(super) async fn of(
        brokers: &mut Brokers,
        listed: &ListedGroup,
        leaders: &BTreeMap<TopicPartition, i32>,
        members: &[GroupMember],
    ) -> Result<Self> {
        let group = &listed.group;
        let mut partitions: BTreeMap<TopicPartition, QueuePartition> = BTreeMap::new();
        for (place, (offset, in_flight)) in share_windows(brokers, group).await? {
            let partition = partitions.entry(place).or_default();
            (partition.start, partition.lag, partition.in_flight) = (offset.start_offset, offset.lag, in_flight);
        }
        for (topic, indexes) in members.iter().flat_map(|member| &member.partitions) {
            for index in indexes {
                partitions.entry((topic.clone(), *index)).or_default().members += 1;
            }
        }
        let ends = offsets_at(brokers, leaders, partitions.keys(), LATEST).await?;
        let settings = match QueueSettings::of(brokers, group).await {
            Err(error) if is_refused_with(&error, ErrorCode::GroupAuthorizationFailed) => QueueSettings::default(),
            settings => settings?,
        };
        let mut problems = Vec::from_iter(settings.dead_letter_fault(brokers, listed.coordinator).await);
        for (place, partition) in &mut partitions {
            (partition.topic, partition.partition) = place.clone();
            partition.end = ends.get(place).and_then(|found| found.ok().flatten());
            if leaders.get(place).is_some_and(|leader| *leader < 0) {
                problems.push(format!(
                    "{} has no leader: see `klamm cluster describe`",
                    partition.name()
                ));
            }
            problems.extend(partition.problems(&settings));
        }
        Ok(Self {
            settings,
            partitions: partitions.into_values().collect(),
            problems,
        })
    }

    /// The lines below the group's heading.
    pub(super) fn text(&self, members: &[GroupMember]) -> String {
        let mut parts = vec![self.partition_table()];
        parts.extend(self.range_table(members));
        if !self.problems.is_empty() {
            let lines: Vec<_> = self.problems.iter().map(|problem| printable(problem)).collect();
            parts.push(lines.join("\n"));
        }
        let lines = self.settings_line().into_iter().chain([parts.join("\n\n")]);
        lines.collect::<Vec<_>>().join("\n")
    }

    fn settings_line(&self) -> Option<String> {
        let settings = &self.settings;
        let letters = settings.dead_letter_topic.as_ref();
        let parts = [
            Some(format!("lock {}", age(settings.lock_ms?))),
            settings.delivery_limit.map(|limit| format!("delivery limit {limit}")),
            settings.window.map(|window| format!("window {window}")),
            (settings.retry_delay_ms.filter(|ms| *ms > 0)).map(|ms| format!("retry delay {}", age(ms))),
            Some(letters.map_or("no dead-letter topic".to_owned(), |topic| {
                format!("dead letters to {}", printable(topic))
            })),
        ];
        Some(parts.into_iter().flatten().collect::<Vec<_>>().join(", "))
    }

    fn partition_table(&self) -> String {
        if self.partitions.is_empty() {
            return "nothing started, nothing assigned".to_owned();
        }
        let rows = self.partitions.iter().map(|one| {
            [
                one.topic.clone(),
                one.partition.to_string(),
                or_dash(one.start),
                or_dash(one.end),
                or_dash(one.lag),
                one.members.to_string(),
                or_dash(one.count(ACQUIRED)),
                or_dash(one.count(DELAYED)),
                or_dash(one.window()),
            ]
        });
        let header = [
            "topic",
            "partition",
            "start",
            "end",
            "lag",
            "members",
            ACQUIRED,
            DELAYED,
            "window",
        ];
        table(&header, rows)
    }

    /// The unfinished ranges. `None` if there are none.
    fn range_table(&self, members: &[GroupMember]) -> Option<String> {
        let (mut rows, mut left_out) = (Vec::new(), 0);
        for partition in &self.partitions {
            left_out += partition.unfinished().skip(RANGES_SHOWN).count();
            rows.extend(partition.unfinished().take(RANGES_SHOWN).map(|range| {
                let holder = members.iter().find(|it| Some(&it.member) == range.member.as_ref());
                [
                    partition.topic.clone(),
                    partition.partition.to_string(),
                    offsets_text(range),
                    range.state.to_owned(),
                    range.delivery_count.to_string(),
                    or_dash(range.time_left_ms.map(age)),
                    or_dash(range.member.as_ref()),
                    or_dash(holder.map(|holder| &holder.host)),
                    or_dash(holder.map(|holder| &holder.client)),
                ]
            }));
        }
        if rows.is_empty() {
            return None;
        }
        let header = [
            "topic",
            "partition",
            "offsets",
            "state",
            "deliveries",
            "time left",
            "member",
            "host",
            "client",
        ];
        Some(match (table(&header, rows), left_out) {
            (table, 0) => table,
            (table, more) => format!("{table}\nand {more} more ranges, which --output json shows"),
        })
    }
}

impl QueuePartition {
    fn name(&self) -> String {
        format!("{}-{}", self.topic, self.partition)
    }

    fn unfinished(&self) -> impl Iterator<Item = &InFlight> {
        let ranges = self.in_flight.iter().flatten();
        ranges.filter(|range| [ACQUIRED, AVAILABLE, DELAYED, ARCHIVING].contains(&range.state))
    }

    /// The number of offsets in this state.
    fn count(&self, state: &str) -> Option<i64> {
        let ranges = self.in_flight.as_ref()?.iter().filter(|range| range.state == state);
        Some(ranges.map(|range| range.last_offset - range.first_offset + 1).sum())
    }

    /// The number of offsets in the window. Finished ones count, too, until the start offset passes them.
    fn window(&self) -> Option<i64> {
        let ranges = self.in_flight.as_ref()?;
        let ends = ranges.first().zip(ranges.last());
        Some(ends.map_or(0, |(first, last)| {
            last.last_offset + 1 - self.start.unwrap_or(first.first_offset)
        }))
    }

    fn problems(&self, settings: &QueueSettings) -> Vec<String> {
        let (name, mut problems) = (self.name(), Vec::new());
        if let Some(lag) = self.lag.filter(|lag| *lag > 0 && self.members == 0) {
            problems.push(format!("{name} has a lag of {lag}, and no member"));
        }
        let is_full = self
            .window()
            .zip(settings.window)
            .is_some_and(|(used, most)| used >= most);
        if let Some(first) = self.unfinished().next().filter(|_| is_full) {
            let cause = match first.state {
                ACQUIRED => format!("member {} holds it", or_dash(first.member.as_ref())),
                DELAYED => "it waits for its retry".to_owned(),
                ARCHIVING => "it waits for its dead letter".to_owned(),
                _ => "it waits for a member".to_owned(),
            };
            problems.push(format!(
                "{name} has a full window: no new record is delivered until offset {} is finished, and {cause}",
                first.first_offset
            ));
        }
        if let Some(count) = self.count(ARCHIVING).filter(|count| *count > 0) {
            problems.push(format!(
                "{name} has {count} records that wait for their dead letter: if they stay, see `klamm topic describe {}`",
                settings.dead_letter_topic.as_deref().unwrap_or("TOPIC")
            ));
        }
        problems
    }
}

fn offsets_text(range: &InFlight) -> String {
    if range.first_offset == range.last_offset {
        range.first_offset.to_string()
    } else {
        format!("{}-{}", range.first_offset, range.last_offset)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn range(first_offset: i64, last_offset: i64, state: &'static str) -> InFlight {
        InFlight {
            first_offset,
            last_offset,
            state,
            delivery_count: 2,
            member: (state == ACQUIRED).then(|| "m1".to_owned()),
            time_left_ms: [ACQUIRED, DELAYED].contains(&state).then_some(12_000),
        }
    }

    fn queue(members: usize, in_flight: Option<Vec<InFlight>>) -> Queue {
        let settings = QueueSettings {
            window: Some(100),
            dead_letter_topic: Some("dlq.jobs".to_owned()),
            ..QueueSettings::default()
        };
        let partition = QueuePartition {
            topic: "jobs".to_owned(),
            start: Some(10),
            end: Some(500),
            lag: Some(400),
            members,
            in_flight,
            ..QueuePartition::default()
        };
        Queue {
            problems: partition.problems(&settings),
            partitions: vec![partition],
            settings,
        }
    }

    fn lines(queue: &Queue) -> Vec<String> {
        let words = |line: &str| line.split_whitespace().collect::<Vec<_>>().join(" ");
        queue.text(&[]).lines().map(words).collect()
    }

    #[test]
    fn one_held_record_and_finished_ones_fill_the_window() {
        let window = |last| Some(vec![range(10, 10, ACQUIRED), range(11, last, "acknowledged")]);
        assert_eq!(queue(1, window(108)).problems, [""; 0]);
        let lines = lines(&queue(1, window(109)));
        assert_eq!(lines[1], "jobs 0 10 500 400 1 1 0 100");
        assert_eq!(lines[4..6], ["jobs 0 10 acquired 2 12 s m1 - -", ""]);
        assert!(lines[6].ends_with("until offset 10 is finished, and member m1 holds it"));
    }

    #[test]
    fn records_that_wait_for_a_retry_or_a_dead_letter_are_named() {
        let queue = queue(1, Some(vec![range(10, 106, DELAYED), range(107, 109, ARCHIVING)]));
        assert!(queue.problems[0].ends_with("it waits for its retry"));
        assert!(queue.problems[1].contains("3 records") && queue.problems[1].contains("describe dlq.jobs"));
        assert_eq!(lines(&queue)[4], "jobs 0 10-106 delayed 2 12 s - - -");
    }

    #[test]
    fn without_a_window_the_lag_and_missing_members_are_shown() {
        let lines = lines(&queue(0, None));
        let expected = [
            "jobs 0 10 500 400 0 - - -",
            "",
            "jobs-0 has a lag of 400, and no member",
        ];
        assert_eq!(lines[1..], expected);
    }

    #[test]
    fn a_long_window_is_cut_in_the_table() {
        let ranges = (10..35).map(|offset| range(offset, offset, ACQUIRED));
        let lines = lines(&queue(1, Some(ranges.collect())));
        assert_eq!(
            lines[4 + RANGES_SHOWN..],
            ["and 15 more ranges, which --output json shows"]
        );
    }
}
