//! The tables of `klamm group describe` for share groups.

use admin::advice::completed;
use admin::groups::{ACQUIRED, DELAYED, GroupMember, InFlight, Queue, QueueSettings};
use admin::printable::printable;
use admin::words::or_dash;
use terminal::output::table;

use super::age::age;

/// The table shows this many unfinished ranges of a partition. The first ones hold the start offset back.
const RANGES_SHOWN: usize = 10;

/// The lines below the group's heading.
pub(super) fn text(queue: &Queue, members: &[GroupMember]) -> String {
    let mut parts = vec![partition_table(queue)];
    parts.extend(range_table(queue, members));
    parts.extend(blocker_table(queue));
    if !queue.problems.is_empty() {
        let lines: Vec<_> = queue
            .problems
            .iter()
            .map(|problem| completed(&printable(problem)))
            .collect();
        parts.push(lines.join("\n"));
    }
    let lines = settings_line(&queue.settings).into_iter().chain([parts.join("\n\n")]);
    lines.collect::<Vec<_>>().join("\n")
}

fn settings_line(settings: &QueueSettings) -> Option<String> {
    let letters = settings.dead_letter_topic.as_ref();
    let parts = [
        Some(format!("lock {}", age(settings.lock_ms?))),
        (settings.ordered == Some(true)).then(|| "ordered by key".to_owned()),
        settings.delivery_limit.map(|limit| {
            if settings.retries_without_limit() {
                "no delivery limit".to_owned()
            } else {
                format!("delivery limit {limit}")
            }
        }),
        settings.window.map(|window| format!("window {window}")),
        (settings.retry_delay_ms.filter(|ms| *ms > 0)).map(|ms| format!("retry delay {}", age(ms))),
        Some(letters.map_or("no dead-letter topic".to_owned(), |topic| {
            format!("dead letters to {}", printable(topic))
        })),
    ];
    Some(parts.into_iter().flatten().collect::<Vec<_>>().join(", "))
}

fn partition_table(queue: &Queue) -> String {
    if queue.partitions.is_empty() {
        return "nothing started, nothing assigned".to_owned();
    }
    let rows = queue.partitions.iter().map(|one| {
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
fn range_table(queue: &Queue, members: &[GroupMember]) -> Option<String> {
    let (mut rows, mut left_out) = (Vec::new(), 0);
    for partition in &queue.partitions {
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

/// The records that hold up later ones of their keys. `None` if there are none.
fn blocker_table(queue: &Queue) -> Option<String> {
    let mut rows = Vec::new();
    for partition in &queue.partitions {
        rows.extend(partition.blockers().map(|blocker| {
            [
                partition.topic.clone(),
                partition.partition.to_string(),
                offsets_text(&blocker.record),
                blocker.waiting.to_string(),
                age(blocker.waited_ms),
                blocker.record.state.to_owned(),
                blocker.record.delivery_count.to_string(),
                or_dash(blocker.record.member.as_ref()),
            ]
        }));
    }
    let header = [
        "topic",
        "partition",
        "offset",
        "holds up",
        "for",
        "state",
        "deliveries",
        "member",
    ];
    (!rows.is_empty()).then(|| format!("the oldest records that hold others up:\n{}", table(&header, rows)))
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
    use admin::groups::{ARCHIVING, Blocker, QueueOrder, QueuePartition};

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
            warnings: Vec::new(),
        }
    }

    fn lines(queue: &Queue) -> Vec<String> {
        let words = |line: &str| line.split_whitespace().collect::<Vec<_>>().join(" ");
        text(queue, &[]).lines().map(words).collect()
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
    fn an_ordered_queue_names_its_blockers_and_takes_a_backlog_for_no_problem() {
        let ordered = |waiting, handover_left_ms, delivery_limit| {
            let mut queue = queue(1, Some(vec![range(10, 10, ACQUIRED), range(11, 400, "archived")]));
            queue.settings = QueueSettings {
                window: Some(100),
                delivery_limit: Some(delivery_limit),
                ordered: Some(true),
                ..QueueSettings::default()
            };
            let blockers = vec![Blocker {
                record: range(10, 10, ACQUIRED),
                waiting,
                waited_ms: 180_000,
            }];
            queue.partitions[0].order = Some(QueueOrder {
                unfinished: 100,
                handover_left_ms,
                blockers,
            });
            queue.problems = queue.partitions[0].problems(&queue.settings);
            queue
        };
        let lines = lines(&ordered(7, 0, 5));
        assert_eq!(lines[1], "jobs 0 10 500 400 1 1 0 100");
        assert_eq!(lines[8..], ["jobs 0 10 7 3 min acquired 2 m1"]);
        assert!(ordered(99, 0, 5).problems[0].contains("99 records wait for offset 10"));
        assert!(ordered(7, 1_500, 5).problems[0].contains("up to 2 s more"));
        assert!(ordered(7, 0, 1).problems[0].contains("delivery 2 of offset 10"));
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
