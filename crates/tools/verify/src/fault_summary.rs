//! The part of the summary that shows how long each fault has interrupted the clients.

use std::collections::BTreeMap;

use admin::words::or_dash;
use history::{Gap, Phase, Timeline};
use serde::Serialize;
use terminal::output::table;

use super::summary::ms;

/// The headings for [`Waits::cells`].
pub(super) const WAIT_HEADINGS: [&str; 3] = ["record ms", "offset commit ms", "transaction ms"];

/// The results for one fault.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct FaultSummary {
    pub(super) fault: u32,
    pub(super) name: String,
    pub(super) kinds: Vec<String>,
    /// The nodes that the fault has hit. Empty for a history of a release before 0.3.
    nodes: Vec<i32>,
    pub(super) began_s: f64,
    /// The time between the start of the fault and its end.
    pub(super) lasted_s: Option<f64>,
    /// The time between the end of the fault and all replicas being in sync.
    pub(super) whole_after_s: Option<f64>,
    /// The longest period without an acknowledgement, among the periods that overlap the fault. `gap_partition` is the
    /// partition in which it occurred.
    pub(super) gap_ms: f64,
    pub(super) gap_partition: Option<u32>,
    #[serde(flatten)]
    pub(super) waits: Waits,
}

/// The longest waits of a single client. `None` if no such operation has overlapped the fault.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Waits {
    record_wait_ms: Option<f64>,
    offset_commit_wait_ms: Option<f64>,
    transaction_wait_ms: Option<f64>,
}

/// The results for all faults of a kind.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct KindSummary {
    pub(super) kind: String,
    #[serde(flatten)]
    all: Figures,
    /// The faults of one node. Their times are those of a failover.
    one_node: Option<Figures>,
    /// The faults of several nodes. Three nodes then have no majority, so the times include the fault's duration.
    several_nodes: Option<Figures>,
}

/// The results for a set of faults.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Figures {
    pub(super) faults: usize,
    /// The longest time, over these faults, from the end of a fault until all replicas were in sync.
    pub(super) whole_after_s: Option<f64>,
    /// The median, over these faults, of each fault's longest time without an acknowledgement.
    pub(super) median_gap_ms: f64,
    pub(super) longest_gap_ms: f64,
    #[serde(flatten)]
    pub(super) waits: Waits,
}

impl Waits {
    pub(super) fn cells(&self) -> [String; 3] {
        [
            self.record_wait_ms,
            self.offset_commit_wait_ms,
            self.transaction_wait_ms,
        ]
        .map(|wait| or_dash(wait.map(|ms| format!("{ms:.0}"))))
    }
}

impl KindSummary {
    /// The rows of a table, each with a word for the number of nodes.
    pub(super) fn rows(&self) -> Vec<(&'static str, &Figures)> {
        let one = self.one_node.iter().map(|figures| ("one", figures));
        let several = self.several_nodes.iter().map(|figures| ("several", figures));
        let rows: Vec<_> = one.chain(several).collect();
        if rows.is_empty() {
            vec![("unknown", &self.all)]
        } else {
            rows
        }
    }
}

impl Figures {
    /// Sums up the faults whose number of nodes `fits`. `None` if there is none.
    fn of(faults: &[&FaultSummary], fits: fn(usize) -> bool) -> Option<Self> {
        let chosen = || faults.iter().copied().filter(|fault| fits(fault.nodes.len()));
        let longest = |time: fn(&FaultSummary) -> Option<f64>| chosen().filter_map(time).reduce(f64::max);
        let mut gaps: Vec<f64> = chosen().map(|fault| fault.gap_ms).collect();
        gaps.sort_by(f64::total_cmp);
        Some(Self {
            faults: gaps.len(),
            whole_after_s: longest(|fault| fault.whole_after_s),
            median_gap_ms: *gaps.get(gaps.len() / 2)?,
            longest_gap_ms: *gaps.last()?,
            waits: Waits {
                record_wait_ms: longest(|fault| fault.waits.record_wait_ms),
                offset_commit_wait_ms: longest(|fault| fault.waits.offset_commit_wait_ms),
                transaction_wait_ms: longest(|fault| fault.waits.transaction_wait_ms),
            },
        })
    }
}

pub(super) fn fault(timeline: &Timeline, phase: &Phase) -> FaultSummary {
    let gap: Option<Gap> = timeline.gap_of(phase);
    let since = |from: u64, to: Option<u64>| to.map(|to| to.saturating_sub(from) as f64 / 1e6);
    FaultSummary {
        fault: phase.fault,
        name: phase.name.clone(),
        kinds: phase.kinds.clone(),
        nodes: phase.nodes.clone(),
        began_s: phase.began_us as f64 / 1e6,
        lasted_s: since(phase.began_us, phase.ended_us),
        whole_after_s: phase.ended_us.and_then(|ended| since(ended, phase.whole_us)),
        gap_ms: gap.map_or(0.0, |gap| ms(gap.us())),
        gap_partition: gap.map(|gap| gap.partition),
        waits: Waits {
            record_wait_ms: phase.record_wait_us.map(ms),
            offset_commit_wait_ms: phase.offset_commit_wait_us.map(ms),
            transaction_wait_ms: phase.transaction_wait_us.map(ms),
        },
    }
}

pub(super) fn by_kind(faults: &[FaultSummary]) -> Vec<KindSummary> {
    let mut kinds: BTreeMap<&str, Vec<&FaultSummary>> = BTreeMap::new();
    for fault in faults {
        for kind in &fault.kinds {
            kinds.entry(kind).or_default().push(fault);
        }
    }
    let summary = |(kind, faults): (&str, Vec<&FaultSummary>)| {
        Some(KindSummary {
            kind: kind.to_owned(),
            all: Figures::of(&faults, |_| true)?,
            one_node: Figures::of(&faults, |nodes| nodes == 1),
            several_nodes: Figures::of(&faults, |nodes| nodes > 1),
        })
    };
    kinds.into_iter().filter_map(summary).collect()
}

/// The two tables for the terminal.
pub(super) fn render_faults(faults: &[FaultSummary], kinds: &[KindSummary]) -> String {
    format!("{}\n\n{}", fault_table(faults), kind_table(kinds))
}

fn fault_table(faults: &[FaultSummary]) -> String {
    let rows = faults.iter().map(|fault| {
        let [record, commit, transaction] = fault.waits.cells();
        [
            fault.fault.to_string(),
            format!("{:.1}", fault.began_s),
            fault.name.clone(),
            seconds(fault.whole_after_s),
            format!("{:.0}", fault.gap_ms),
            record,
            commit,
            transaction,
        ]
    });
    let [record, commit, transaction] = WAIT_HEADINGS;
    table(
        &[
            "fault",
            "at s",
            "what",
            "recovered after s",
            "longest gap ms",
            record,
            commit,
            transaction,
        ],
        rows,
    )
}

fn kind_table(kinds: &[KindSummary]) -> String {
    let rows = kinds.iter().flat_map(|kind| {
        kind.rows().into_iter().map(|(nodes, figures)| {
            let [record, commit, transaction] = figures.waits.cells();
            [
                kind.kind.clone(),
                nodes.to_owned(),
                figures.faults.to_string(),
                seconds(figures.whole_after_s),
                format!("{:.0}", figures.median_gap_ms),
                format!("{:.0}", figures.longest_gap_ms),
                record,
                commit,
                transaction,
            ]
        })
    });
    let [record, commit, transaction] = WAIT_HEADINGS;
    let headings = [
        "kind",
        "nodes",
        "faults",
        "recovered after s, at most",
        "median gap ms",
        "longest gap ms",
        record,
        commit,
        transaction,
    ];
    table(&headings, rows)
}

fn seconds(value: Option<f64>) -> String {
    or_dash(value.map(|value| format!("{value:.1}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn kill(nodes: &[i32], ms: u32) -> FaultSummary {
        let phase = Phase {
            kinds: vec!["kill".to_owned()],
            nodes: nodes.to_vec(),
            transaction_wait_us: Some(u64::from(ms) * 2_000),
            ..Phase::default()
        };
        FaultSummary {
            gap_ms: f64::from(ms),
            ..fault(&Timeline::new(), &phase)
        }
    }

    #[test]
    fn faults_of_one_node_are_summed_up_apart_and_the_total_has_all() {
        let kinds = by_kind(&[kill(&[1], 300), kill(&[1, 2], 5_000), kill(&[3], 200)]);
        let json = serde_json::to_value(&kinds[0]).unwrap();
        for (figures, faults, gap) in [
            (&json, 3, 5_000.0),
            (&json["oneNode"], 2, 300.0),
            (&json["severalNodes"], 1, 5_000.0),
        ] {
            assert_eq!(figures["faults"], faults);
            assert_eq!(figures["longestGapMs"], gap);
            assert_eq!(figures["transactionWaitMs"], 2.0 * gap);
            assert!(figures["offsetCommitWaitMs"].is_null());
        }
    }

    #[test]
    fn a_history_without_the_faults_nodes_still_gets_a_row() {
        let text = kind_table(&by_kind(&[kill(&[], 300)]));
        assert!(text.contains("unknown") && text.contains("300"), "{text}");
    }
}
