//! Plans, progress and results in words.

use admin::balance::{BalanceStatus, Job};
use admin::mirrors::{bytes_text, counted, seconds_text};
use admin::words::{join_ids, or_dash, thousands};
use terminal::output::table;

use super::run::Report;

/// How many moves a plan lists, and how many `cluster describe` does.
const PLAN_MOVES: usize = 10;
const STATUS_MOVES: usize = 5;

/// What a job will do.
pub(super) fn plan(job: Job, plan: &BalanceStatus) -> String {
    let mut parts = vec![job.effect(), brokers(plan)];
    if plan.moves_total() > 0 {
        let rate = bytes_text(plan.bytes_per_second);
        parts.push(moves(plan));
        parts.push(format!("In all: {}. Each broker copies at most {rate}/s.", work(plan)));
    } else if job == Job::Balance {
        parts.push("No move is needed.".to_owned());
    }
    parts.extend(causes(plan).iter().map(|cause| format!("The balancer {cause}.")));
    parts.extend(job.warning(plan));
    parts.join("\n\n")
}

/// The result of a command.
pub(super) fn report(job: Job, report: &Report) -> String {
    let status = report.balance.as_ref();
    if report.dry_run {
        let plan = status.map_or_else(|| job.effect(), |status| plan(job, status));
        return format!("{plan}\n\nThis was a dry run: nothing was changed.");
    }
    if !report.done {
        return goes_on(job);
    }
    let until = |id| format!("until `klamm cluster resume {id}`");
    match job {
        Job::Cordon(id) => format!("broker {id} is cordoned {}", until(id)),
        Job::Maintenance(id) => format!("broker {id} is safe to stop. It stays in maintenance {}", until(id)),
        Job::Drain { broker, remove, .. } => match (status.and_then(|it| it.broker(broker)), remove) {
            (None, _) => format!("broker {broker} has no replicas, and is unregistered"),
            (Some(_), true) => format!("broker {broker} has no replicas. Stop it, and the controller unregisters it"),
            (Some(_), false) => format!("broker {broker} has no replicas, and gets none {}", until(broker)),
        },
        Job::Resume(id) => format!("broker {id} is in normal service"),
        Job::Balance => format!("{}\n\nthe balancer is at rest", status.map(brokers).unwrap_or_default()),
        Job::Cancel => "the balance is cancelled".to_owned(),
    }
}

/// Says that a job doesn't need its command.
pub(super) fn goes_on(job: Job) -> String {
    let end = job
        .broker()
        .map_or_else(|| "balance --cancel".to_owned(), |id| format!("resume {id}"));
    let watch = match job {
        Job::Maintenance(id) => format!("Wait for `klamm cluster safe-to-stop {id}` before you stop the broker."),
        Job::Drain { remove: true, .. } => "`klamm cluster describe` shows the progress. \
            Stop the broker only when it is empty, and `klamm log list` shows no log on it."
            .to_owned(),
        _ => "`klamm cluster describe` shows the progress.".to_owned(),
    };
    format!("The work goes on in the cluster, unless you end it with `klamm cluster {end}`.\n{watch}")
}

/// The moves, with their bytes and their time.
pub(super) fn work(status: &BalanceStatus) -> String {
    let time = match status.seconds_left {
        seconds @ 0..10 => format!("{} s", seconds.max(1)),
        seconds => seconds_text(seconds as f64),
    };
    format!(
        "{}, {}, about {time}",
        counted(status.moves_total(), "move"),
        bytes_text(status.bytes_left)
    )
}

/// What holds up the moves, as words that follow "the balancer".
pub(super) fn causes(status: &BalanceStatus) -> Vec<String> {
    let count = counted(status.stuck_total, "replica");
    let stuck = status
        .stuck
        .first()
        .map(|first| format!("a place for {count}, such as {first}"));
    status
        .waits_for
        .iter()
        .chain(&stuck)
        .map(|cause| format!("waits for {cause}"))
        .collect()
}

/// The balancer's part of `klamm cluster describe`.
pub(crate) fn status_lines(status: &BalanceStatus) -> Vec<String> {
    let causes = causes(status);
    let state = match status.moves_total() {
        0 if causes.is_empty() => "at rest".to_owned(),
        0 => "no moves".to_owned(),
        _ => format!("{} left", work(status)),
    };
    let mut lines = vec![format!("Balancer:    {state} (klamm.balance={})", status.policy)];
    let modes = status
        .brokers
        .iter()
        .filter_map(|it| Some(format!("  broker {} is {}", it.id, it.restriction()?)));
    lines.extend(modes);
    if status.pinned_total > 0 {
        let count = counted(status.pinned_total, "partition");
        lines.push(format!(
            "  leaves {count} as an operator has chosen, until `klamm cluster balance`"
        ));
    }
    for one in status.running.iter().take(STATUS_MOVES) {
        let (from, to, left) = (join_ids(&one.from), join_ids(&one.to), bytes_text(one.bytes_left));
        lines.push(format!(
            "  {} moves from {from} to {to} ({}), {left} left",
            one.name(),
            one.reason
        ));
    }
    lines.extend(more(status.running_total, STATUS_MOVES).map(|more| format!("  {more}")));
    lines.extend(causes.iter().map(|cause| format!("  {cause}")));
    lines
}

fn brokers(status: &BalanceStatus) -> String {
    let rows = status.brokers.iter().map(|broker| {
        let state = if broker.is_alive { "alive" } else { "down" };
        [
            broker.id.to_string(),
            or_dash(broker.rack.as_ref()),
            broker
                .restriction()
                .map_or_else(|| state.to_owned(), |it| format!("{state}, {it}")),
            change([broker.replicas, broker.replicas_after].map(thousands)),
            change([broker.leaders, broker.leaders_after].map(thousands)),
            change([broker.bytes, broker.bytes_after].map(bytes_text)),
            or_dash(broker.disk_free_bytes.map(bytes_text)),
        ]
    });
    table(
        &["broker", "rack", "state", "replicas", "leaders", "stored", "free"],
        rows,
    )
}

fn change([now, after]: [String; 2]) -> String {
    if now == after { now } else { format!("{now} -> {after}") }
}

fn moves(status: &BalanceStatus) -> String {
    let rows = status.moves().take(PLAN_MOVES).map(|one| {
        [
            one.name(),
            join_ids(&one.from),
            join_ids(&one.to),
            bytes_text(one.bytes_left),
            one.reason.to_owned(),
        ]
    });
    let table = table(&["partition", "from", "to", "to copy", "reason"], rows);
    match more(status.moves_total(), PLAN_MOVES) {
        Some(more) => format!("{table}\n{more}: --dry-run --output json lists all"),
        None => table,
    }
}

fn more(total: u64, shown: usize) -> Option<String> {
    let more = total.saturating_sub(shown as u64);
    (more > 0).then(|| format!("and {} more", thousands(more)))
}

#[cfg(test)]
mod tests {
    use admin::balance::{BrokerBalance, PartitionMove};

    use super::*;

    #[test]
    fn a_status_says_what_moves_and_why_and_what_waits() {
        let broker = BrokerBalance {
            id: 4,
            mode: "drain".into(),
            replicas: 12,
            ..BrokerBalance::default()
        };
        let hidden = PartitionMove {
            from: vec![4, 1],
            to: vec![2, 1],
            reason: "drain",
            ..PartitionMove::default()
        };
        let status = BalanceStatus {
            policy: "all".into(),
            brokers: vec![BrokerBalance::default(), broker],
            running: vec![hidden],
            running_total: 1,
            planned_total: 11,
            bytes_left: 3 << 30,
            seconds_left: 180,
            waits_for: vec!["broker 5".into()],
            ..BalanceStatus::default()
        };
        let lines = [
            "Balancer:    12 moves, 3.00 GiB, about 3 min left (klamm.balance=all)",
            "  broker 4 is draining",
            "  (hidden)-0 moves from 4,1 to 2,1 (drain), 0 B left",
            "  waits for broker 5",
        ];
        assert_eq!(status_lines(&status), lines);
        let plan = plan(Job::Balance, &status);
        for text in [
            "down, draining",
            "12 -> 0",
            "and 2 more",
            "The balancer waits for broker 5.",
        ] {
            assert!(plan.contains(text), "{plan}");
        }
    }
}
