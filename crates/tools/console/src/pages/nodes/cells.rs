//! A node's name, state, role, release and disk, each small enough for a cell.

use admin::cluster::{LogDirHealth, LogDirState, NodeDescription};
use admin::quorum::QuorumRole;
use maud::{Markup, html};

use crate::problem::Problem;
use crate::sampler::Snapshot;
use crate::ui::{self, Icon, Stat, Tone, chart, format};

/// The ACL that the quorum, the log directories and the reassignments need.
pub(super) const CLUSTER_ACL: &str = "Describe on the cluster";
/// A disk is a warning from this used share on, and bad from the second.
const FILLING: f64 = 0.85;
const FULL: f64 = 0.97;
/// A controller that hasn't fetched for this long is shown as silent.
const SILENT_MS: i64 = 5_000;

/// `Broker 1`, or `Controller 1` for a node that is no broker.
pub(in crate::pages) fn title(node: &NodeDescription) -> String {
    format!(
        "{} {}",
        if node.fenced.is_some() { "Broker" } else { "Controller" },
        node.id
    )
}

/// What is wrong with the node, in a word or two.
pub(in crate::pages) fn fault(node: &NodeDescription) -> Option<(Tone, &'static str)> {
    let has_disk = |state| node.log_dirs.iter().any(|directory| directory.state == state);
    let is_silent = node
        .quorum
        .as_ref()
        .is_some_and(|place| place.role == QuorumRole::Voter.name() && place.lag_ms.is_none_or(|ms| ms > SILENT_MS));
    let faults = [
        (node.fenced == Some(true), Tone::Bad, "Down"),
        (
            node.unreachable.is_some() || node.unreachable_for_brokers,
            Tone::Bad,
            "Unreachable",
        ),
        (has_disk(LogDirState::Offline), Tone::Bad, "Disk failed"),
        (has_disk(LogDirState::Full), Tone::Bad, "Disk full"),
        (is_silent && node.fenced.is_none(), Tone::Warning, "Behind"),
    ];
    faults
        .into_iter()
        .find(|(is, ..)| *is)
        .map(|(_, tone, words)| (tone, words))
}

/// The node's state as a badge.
pub(super) fn state(node: &NodeDescription) -> Markup {
    let (tone, words) = fault(node).unwrap_or((Tone::Good, "Up"));
    ui::badge(tone, words)
}

/// The node's role in the metadata quorum. It is empty if the role is unknown.
pub(in crate::pages) fn quorum_role(node: &NodeDescription) -> Markup {
    html! {
        @match node.quorum.as_ref().map(|place| place.role) {
            Some(role) if role == QuorumRole::Leader.name() => {
                span title="The active controller" { (ui::badge(Tone::Accent, html! { (Icon::Crown) "Controller" })) }
            }
            Some(role) if role == QuorumRole::Voter.name() => (ui::badge(Tone::Plain, "Voter")),
            Some(_) => (ui::badge(Tone::Plain, "Observer")),
            None => {}
        }
    }
}

/// The node's Klamm release.
pub(super) fn release(snapshot: &Snapshot, id: i32) -> Option<&str> {
    let versions = snapshot.versions.as_ref()?.as_ref().ok()?.as_ref()?;
    versions.nodes.iter().find(|node| node.id == id)?.release.as_deref()
}

/// How many of the brokers run.
pub(in crate::pages) fn brokers_figure(snapshot: &Snapshot) -> Stat {
    let nodes = snapshot.description().nodes.iter();
    let brokers = Vec::from_iter(nodes.filter(|node| node.fenced.is_some()));
    let down = brokers.iter().filter(|node| node.fenced == Some(true)).count();
    let absent = brokers.iter().filter(|node| node.is_absent()).count();
    if absent == 0 {
        return Stat::new("Brokers", brokers.len()).remark("all up");
    }
    let faults = [(down, "down"), (absent - down, "unreachable")].into_iter();
    let faults = faults
        .filter(|(count, _)| *count > 0)
        .map(|(count, word)| format!("{count} {word}"));
    Stat::new("Brokers", format!("{} of {}", brokers.len() - absent, brokers.len()))
        .remark(html! { span.bad { (Vec::from_iter(faults).join(", ")) } })
}

/// A figure that the cluster doesn't give, with the reason.
pub(in crate::pages) fn unknown_figure(label: &'static str, problem: Problem) -> Stat {
    let reason = match &problem {
        Problem::Denied(acl) => format!("needs {acl}"),
        Problem::Unreachable(_) | Problem::Missing(_) | Problem::Failed(_) => "no response".to_owned(),
    };
    Stat::new(label, html! { span.muted { "–" } }).remark(html! { span title=(problem.to_string()) { (reason) } })
}

/// The file system of a log directory.
#[derive(Debug, Clone, Copy)]
pub(in crate::pages) struct Volume {
    total: u64,
    usable: u64,
}

impl Volume {
    /// `None` if the broker doesn't report the size.
    pub(super) fn of(directory: &LogDirHealth) -> Option<Self> {
        let total = directory.total_bytes.filter(|total| *total > 0)?;
        let usable = directory.usable_bytes?.min(total);
        Some(Self { total, usable })
    }

    /// The node's volume with the smallest free share. Directories may share a volume, so a sum could mislead.
    pub(in crate::pages) fn fullest(node: &NodeDescription) -> Option<Self> {
        let volumes = node.log_dirs.iter().filter_map(Self::of);
        volumes.max_by(|one, other| one.used().total_cmp(&other.used()))
    }

    /// The used share, as in `38 %`.
    pub(in crate::pages) fn percent(self) -> String {
        format!("{:.0} %", self.used() * 100.0)
    }

    /// The free space, as in `40.2 GB`.
    pub(in crate::pages) fn free(self) -> String {
        format::short_bytes(self.usable as f64)
    }

    /// The used share as a bar.
    pub(in crate::pages) fn bar(self) -> Markup {
        let tone = match self.used() {
            FULL.. => Tone::Bad,
            FILLING.. => Tone::Warning,
            _ => Tone::Plain,
        };
        let label = format!("{} of {} used", self.percent(), format::short_bytes(self.total as f64));
        chart::bar(&label, &[(self.used(), tone)])
    }

    /// The bar with the used share beside it.
    pub(super) fn cell(self) -> Markup {
        html! { span.gauge { (self.bar()) span { (self.percent()) } } }
    }

    fn used(self) -> f64 {
        1.0 - self.usable as f64 / self.total as f64
    }
}

/// The size of all the node's replicas.
pub(super) fn stored(node: &NodeDescription) -> Option<u64> {
    node.log_dirs
        .iter()
        .map(|directory| directory.stored_bytes)
        .reduce(u64::saturating_add)
}
