//! The results of a run: `summary.json`, and text for the terminal.

use std::collections::BTreeMap;

use admin::words::thousands;
use history::{Move, Property, Timeline, Totals, Violations};
use serde::Serialize;
use types::Check;

use super::fault_summary::{FaultSummary, KindSummary, by_kind, fault, render_faults};
use super::recorder::Recorded;

const AFTER_TIMEOUTS: &str = "note: records timed out in the producers. librdkafka then resends others with a new producer \
    epoch, which causes duplicates in any cluster, but no loss. If the machine is overloaded, lower --rate.";

/// The name of the file in the folder of `--out`.
pub(super) const SUMMARY_FILE: &str = "summary.json";

/// The results of a run.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Summary {
    /// Whether all checked guarantees held and at least one record was acknowledged.
    pub(super) passed: bool,
    #[serde(flatten)]
    check: Check,
    pub(super) verdict: String,
    /// The settings of the run. `None` when a stored history is checked with `--check`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) run: Option<RunSettings>,
    /// The reason why no transactional clients were run, if there is one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) without_transactions: Option<String>,
    /// The reason why the share group that was asked for didn't run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) without_share_group: Option<String>,
    pub(super) properties: Vec<PropertySummary>,
    pub(super) totals: Totals,
    pub(super) seconds: f64,
    /// Acknowledged records per second, over the whole run.
    pub(super) acked_per_second: f64,
    /// The time between sending a record and its acknowledgement.
    pub(super) latency_ms: LatencySummary,
    pub(super) faults: Vec<FaultSummary>,
    /// The results for each kind of fault. Two overlapping faults of different kinds count for both kinds.
    pub(super) kinds: Vec<KindSummary>,
    /// The steps of the move to a mirror.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) cutover: Vec<MoveSummary>,
    /// The longest time without an acknowledgement while a record was waiting, by partition.
    pub(super) longest_gap_ms: Vec<f64>,
}

/// The settings of a run.
#[derive(Debug, Clone, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct RunSettings {
    pub(super) run: String,
    pub(super) topic: String,
    pub(super) partitions: u32,
    pub(super) topic_configs: Vec<String>,
    pub(super) producers: u16,
    pub(super) consumers: u16,
    pub(super) groups: u16,
    pub(super) members: u16,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) share_members: Option<u16>,
    pub(super) rate: Option<u64>,
    pub(super) seed: u64,
    pub(super) chaos: Vec<String>,
    pub(super) version: &'static str,
}

/// The result of checking one guarantee.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct PropertySummary {
    pub(super) id: &'static str,
    pub(super) promise: &'static str,
    pub(super) violations: u64,
    /// Descriptions of the first violations.
    pub(super) named: Vec<String>,
}

/// Latencies in milliseconds.
#[derive(Debug, Serialize)]
pub(super) struct LatencySummary {
    pub(super) p50: f64,
    pub(super) p99: f64,
    pub(super) p999: f64,
    pub(super) max: f64,
}

/// The results for one step of the cutover.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct MoveSummary {
    clients: String,
    began_s: f64,
    lasted_s: f64,
    /// The longest period without an acknowledgement in a partition, among the periods that overlap the step.
    gap_ms: f64,
}

impl Summary {
    /// Summarizes a history. Returns the timeline as well, for the report.
    pub(super) fn of(recorded: Recorded, run: Option<RunSettings>) -> (Self, Timeline) {
        let Recorded { ledger, timeline } = recorded;
        let totals = ledger.totals().clone();
        let violations = ledger.check();
        let mut check = Check::default();
        if totals.acked == 0 {
            check.miss("the promises", "no record was acknowledged");
        }
        if !violations.is_empty() {
            check.fail(verdict(&violations, &totals));
        }
        let seconds = timeline.end_us() as f64 / 1e6;
        let latencies = timeline.latencies();
        let faults: Vec<FaultSummary> = timeline.faults().iter().map(|phase| fault(&timeline, phase)).collect();
        let summary = Self {
            passed: check.is_yes(),
            check,
            verdict: verdict(&violations, &totals),
            run,
            without_transactions: None,
            without_share_group: None,
            properties: Property::ALL
                .into_iter()
                .filter(|property| totals.can_violate(*property))
                .map(|property| PropertySummary {
                    id: property.id(),
                    promise: property.promise(),
                    violations: violations.count(property),
                    named: violations.named(property).to_vec(),
                })
                .collect(),
            seconds,
            acked_per_second: if seconds > 0.0 {
                totals.acked as f64 / seconds
            } else {
                0.0
            },
            latency_ms: LatencySummary {
                p50: ms(latencies.per_mille_us(500)),
                p99: ms(latencies.per_mille_us(990)),
                p999: ms(latencies.per_mille_us(999)),
                max: ms(latencies.max_us()),
            },
            kinds: by_kind(&faults),
            faults,
            cutover: timeline.moves().iter().map(|step| moved(&timeline, step)).collect(),
            longest_gap_ms: timeline
                .longest_gaps()
                .map(|gap| gap.map_or(0.0, |gap| ms(gap.us())))
                .collect(),
            totals,
        };
        (summary, timeline)
    }

    /// Marks the run as failed for a reason that the history doesn't show, and adds `why` to the verdict.
    pub(super) fn fail(&mut self, why: &str) {
        self.passed = false;
        self.check.fail(why);
        self.verdict = format!("FAILED: {why}; {}", self.verdict);
    }

    /// The text for the terminal.
    pub(super) fn render(&self) -> String {
        let totals = &self.totals;
        let mut lines = vec![
            format!(
                "{} records sent in {:.0} s: {} acknowledged ({:.0}/s), {} refused, {} unknown",
                thousands(totals.sent),
                self.seconds,
                thousands(totals.acked),
                self.acked_per_second,
                thousands(totals.refused),
                thousands(totals.unknown),
            ),
            format!(
                "{} read back; {} read by consumers, {} by group members with {} commits",
                thousands(totals.in_the_log),
                thousands(totals.read),
                thousands(totals.read_in_groups),
                thousands(totals.commits),
            ),
            format!(
                "latency: half within {:.1} ms, 99 % within {:.1} ms, the longest {:.0} ms",
                self.latency_ms.p50, self.latency_ms.p99, self.latency_ms.max
            ),
        ];
        let errors: Vec<String> = totals
            .errors
            .iter()
            .map(|(name, count)| format!("{count} {name}"))
            .collect();
        if !errors.is_empty() {
            lines.push(format!("not acknowledged: {}", errors.join(", ")));
        }
        lines.extend(self.transaction_lines());
        lines.extend(self.queue_lines());
        lines.extend(self.cutover_lines());
        if !self.faults.is_empty() {
            lines.push(String::new());
            lines.push(render_faults(&self.faults, &self.kinds));
        }
        lines.push(String::new());
        for property in &self.properties {
            let word = match property.violations {
                0 => "kept".to_owned(),
                count => format!("BROKEN {count} times"),
            };
            lines.push(format!("{:<7} {word}: {}", property.id, property.promise));
            lines.extend(property.named.iter().map(|text| format!("          {text}")));
        }
        let is_broken = self.properties.iter().any(|it| it.id == "ACK-1" && it.violations > 0);
        if is_broken && totals.errors.contains_key("MessageTimedOut") {
            lines.push(AFTER_TIMEOUTS.to_owned());
        }
        lines.push(String::new());
        lines.push(self.verdict.clone());
        lines.join("\n")
    }

    /// The summary's lines about transactions, including how often nodes were killed during a transaction. If
    /// transactions weren't checked, the lines give the reason.
    pub(super) fn transaction_lines(&self) -> Vec<String> {
        let Some(totals) = &self.totals.transactions else {
            let reason = self.without_transactions.iter();
            return reason
                .map(|reason| format!("transactions weren't checked: {reason}"))
                .collect();
        };
        vec![
            format!(
                "transactions: {} committed, {} aborted, {} failed; {} committed records, {} of them copies",
                thousands(totals.committed),
                thousands(totals.aborted),
                thousands(totals.failed),
                thousands(totals.records),
                thousands(totals.copies)
            ),
            format!(
                "kills in open transactions: {} nodes ({} as coordinator, {} as leader), {} clients ({} as zombie)",
                totals.node_kills, totals.coordinator_kills, totals.leader_kills, totals.client_kills, totals.zombies
            ),
        ]
    }

    /// The summary's lines about the share group. If it was asked for but didn't run, the lines give the reason.
    pub(super) fn queue_lines(&self) -> Vec<String> {
        let Some(totals) = &self.totals.queue else {
            let reason = self.without_share_group.iter();
            return reason
                .map(|reason| format!("share groups weren't checked: {reason}"))
                .collect();
        };
        let mut waits = totals.wait_by_fault_ms.clone();
        waits.sort_unstable();
        let median = waits.get(waits.len() / 2);
        let mut lines = vec![
            format!(
                "share group: {} accepted, {} released, {} rejected, {} unconfirmed; {} delivered again, {} dead letters",
                thousands(totals.accepted),
                thousands(totals.released),
                thousands(totals.rejected),
                thousands(totals.unconfirmed),
                thousands(totals.redelivered),
                thousands(totals.dead_letters)
            ),
            format!(
                "share members: {} killed; longest wait of a new record {} ms{}",
                totals.member_kills,
                totals.longest_wait_ms,
                median.map_or_else(String::new, |median| format!(", median over the faults {median} ms"))
            ),
        ];
        if let Some(order) = totals.order {
            lines.push(format!(
                "order of keys: judged {} records behind another, and {} locks ({} across a change of leader)",
                thousands(order.successors),
                thousands(order.locks),
                thousands(order.locks_across_leaders)
            ));
            let unjudged = [Property::Ord1, Property::Ord2]
                .into_iter()
                .filter(|it| !self.totals.can_violate(*it));
            lines.extend(unjudged.map(|it| format!("{it} wasn't checked: the run had no case of it")));
        }
        lines
    }

    /// One line for each step of the cutover.
    pub(super) fn cutover_lines(&self) -> Vec<String> {
        let line = |step: &MoveSummary| {
            format!(
                "cutover at {:.1} s: the {} moved in {:.1} s; longest gap {:.0} ms",
                step.began_s, step.clients, step.lasted_s, step.gap_ms
            )
        };
        self.cutover.iter().map(line).collect()
    }
}

fn moved(timeline: &Timeline, step: &Move) -> MoveSummary {
    let gap = timeline.gap_between(step.began_us, step.ended_us);
    MoveSummary {
        clients: step.clients.clone(),
        began_s: step.began_us as f64 / 1e6,
        lasted_s: step.ended_us.saturating_sub(step.began_us) as f64 / 1e6,
        gap_ms: gap.map_or(0.0, |gap| ms(gap.us())),
    }
}

fn verdict(violations: &Violations, totals: &Totals) -> String {
    if totals.acked == 0 {
        return "NOTHING VERIFIED: no record was acknowledged".to_owned();
    }
    if violations.is_empty() {
        return format!(
            "PASSED: nothing acknowledged was lost, duplicated, moved or reordered ({} acknowledged records)",
            thousands(totals.acked)
        );
    }
    let broken: BTreeMap<&str, u64> = Property::ALL
        .into_iter()
        .filter(|property| violations.count(*property) > 0)
        .map(|property| (property.id(), violations.count(property)))
        .collect();
    let broken: Vec<String> = broken.iter().map(|(id, count)| format!("{id} ({count})")).collect();
    format!("FAILED: {}", broken.join(", "))
}

pub(super) fn ms(us: u64) -> f64 {
    us as f64 / 1e3
}
