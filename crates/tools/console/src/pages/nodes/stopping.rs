//! Whether a node is safe to stop, as `klamm cluster safe-to-stop` decides it.

use admin::cluster::{StopCheck, Verdict};
use maud::{Markup, html};

use super::cells::CLUSTER_ACL;
use crate::command_line::CommandLine;
use crate::problem::Answer;
use crate::sampler::Snapshot;
use crate::ui::format::{self, plural};
use crate::ui::{self, Card, Tone};
use crate::visit::Visit;

/// How many partitions at risk are named.
const NAMED: usize = 5;

/// The check. It is `None` until the quorum and the min ISR of every topic are known, so it never says yes too early.
pub(super) fn check(snapshot: &Snapshot) -> Option<Answer<StopCheck<'_>>> {
    let quorum = snapshot.quorum()?.map_err(|problem| problem.needing(CLUSTER_ACL));
    let min_isrs = snapshot
        .min_isrs()?
        .map_err(|problem| problem.needing("DescribeConfigs on all topics"));
    match (quorum, min_isrs) {
        (Err(problem), _) | (_, Err(problem)) => Some(Err(problem)),
        (Ok(quorum), Ok(min_isrs)) => {
            let is_complete = snapshot
                .topics()
                .iter()
                .all(|topic| min_isrs.contains_key(&topic.topic));
            (is_complete && snapshot.has_health()).then(|| {
                Ok(
                    StopCheck::new(snapshot.topics(), min_isrs, &quorum.replicas, quorum.view)
                        .with_findings(&snapshot.description().nodes),
                )
            })
        }
    }
}

/// The verdict in a word.
pub(super) fn cell(check: Option<&Answer<StopCheck<'_>>>, node: i32) -> Markup {
    html! {
        @match check.map(|check| check.as_ref().map(|check| check.verdict(node))) {
            None => (ui::loading()),
            Some(Err(problem)) => span.muted title=(problem.to_string()) { "unknown" },
            Some(Ok(verdict)) if verdict.safe => "Yes",
            Some(Ok(verdict)) if verdict.check.faults().is_empty() => span.muted title=(verdict.check.to_string()) { "unknown" },
            Some(Ok(verdict)) => span title=(risks(&verdict).join(" ")) { (ui::badge(Tone::Warning, "No")) },
        }
    }
}

/// The verdict with its reasons.
pub(super) fn card(visit: &Visit, snapshot: &Snapshot, node: i32) -> Markup {
    let command = CommandLine::new(&visit.viewer, ["cluster", "safe-to-stop"]).name(node.to_string());
    Card::new("Safe to stop?").with(html! {
        @match check(snapshot).map(|check| check.map(|check| check.verdict(node))) {
            None => div.empty { (ui::loading()) },
            Some(Err(problem)) => (problem),
            Some(Ok(verdict)) => { (reasons(&verdict)) (ui::command(command)) }
        }
    })
}

fn reasons(verdict: &Verdict) -> Markup {
    if verdict.safe {
        let text = "Without this node, every partition keeps its min ISR, and the quorum its majority.";
        return ui::note(Tone::Good, html! { strong { "Yes. " } (text) });
    }
    if verdict.check.faults().is_empty() {
        return ui::note(
            Tone::Warning,
            html! { strong { "Unknown: " } (verdict.check.to_string()) "." },
        );
    }
    let named: Vec<_> = verdict
        .partitions
        .iter()
        .take(NAMED)
        .map(|risk| format::name(&risk.partition))
        .collect();
    html! {
        (ui::note(Tone::Warning, html! { strong { "No. " } (risks(verdict).join(" ")) }))
        @if !named.is_empty() {
            p.muted.lines { "At risk: " (named.join(", ")) @if verdict.partitions.len() > NAMED { ", …" } }
        }
    }
}

fn risks(verdict: &Verdict) -> Vec<String> {
    let partitions = Some(verdict.partitions.len()).filter(|count| *count > 0);
    let partitions = partitions.map(|count| format!("{} would be under min ISR.", plural(count, "partition")));
    let quorum = verdict.quorum.as_ref().map(|quorum| {
        format!(
            "The quorum would have {}, and needs {}.",
            plural(quorum.voters_left, "voter"),
            quorum.needed
        )
    });
    let certificate = verdict
        .refused_certificates
        .first()
        .map(|line| format!("Nodes can't connect again after a restart: {line}."));
    let copy = verdict
        .last_good_copies
        .first()
        .map(|name| format!("It has the last good copy of {name}."));
    partitions
        .into_iter()
        .chain(quorum)
        .chain(copy)
        .chain(certificate)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sampler::fixture::{snapshot, topic};

    #[test]
    fn a_node_is_not_safe_to_stop_while_a_partition_needs_it() {
        let cluster = snapshot(&[1, 2, 3], vec![topic("t", &[(1, &[1, 2, 3], &[1, 2])])]).with_health(&[1, 2, 3], 2);
        let said = |node| card(&Visit::of("/node"), &cluster, node).0;
        assert!(said(2).contains("1 partition would be under min ISR") && said(2).contains("At risk: t-0"));
        assert!(said(3).contains("Yes.") && said(3).contains("klamm cluster safe-to-stop"));
    }

    #[test]
    fn there_is_no_verdict_before_the_min_isr_of_a_new_topic_is_known() {
        let cluster = snapshot(&[1], Vec::new()).with_health(&[1], 2);
        assert!(check(&cluster).is_some());
        assert!(check(&cluster.then(&[1], vec![topic("t", &[(1, &[1], &[1])])])).is_none());
    }
}
