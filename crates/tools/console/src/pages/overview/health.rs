//! The cluster's health in one sentence, and each problem of `klamm cluster describe` with its commands.

use admin::cluster::{Care, CareKind, ClusterDescription, QuorumState};
use admin::command_line::Target;
use maud::{Markup, html};

use super::overload::is_overloaded;
use crate::command_line::current_target;
use crate::pages::groups;
use crate::problem::Problem;
use crate::sampler::Snapshot;
use crate::ui::format::{self, plural};
use crate::ui::{self, Card, Icon, Tone};

/// The most problems that are shown. Damaged records make one for each replica.
const PROBLEMS_MAX: usize = 12;

/// The sentence on health.
pub(super) fn headline(snapshot: &Snapshot) -> Markup {
    let (tone, verdict, detail) = sentence(snapshot);
    html! {
        div.headline.(tone.class()) role="status" {
            (tone.icon())
            div {
                @if snapshot.outage.is_some() { "Last known: " }
                strong { (verdict) } " " (detail)
            }
        }
    }
}

fn sentence(snapshot: &Snapshot) -> (Tone, String, String) {
    let cluster = snapshot.description();
    let Some(tone) = cluster.needs_care.iter().map(|care| tone(care.kind)).max() else {
        return without_problems(snapshot);
    };
    if let Some((verdict, detail)) = without_controller(snapshot) {
        return (tone, verdict, detail);
    }
    let (verdict, detail) = worst(cluster);
    (tone, verdict, detail.to_owned())
}

fn without_problems(snapshot: &Snapshot) -> (Tone, String, String) {
    let brokers = match snapshot.brokers().len() {
        1 => "1 broker is".to_owned(),
        several => format!("{several} brokers are"),
    };
    let detail = match snapshot.description().partitions.partitions {
        0 => format!("{brokers} up."),
        _ => format!("{brokers} up, and every partition is in sync."),
    };
    let parts = [
        ("the quorum", snapshot.quorum().and_then(Result::err)),
        ("the disks", snapshot.sizes().and_then(Result::err)),
        ("the min ISRs", snapshot.min_isrs().and_then(Result::err)),
        (
            "its mirrors and drains",
            snapshot.more_care.clone().and_then(Result::err),
        ),
    ];
    let unknown: Vec<_> = parts
        .into_iter()
        .filter_map(|(part, problem)| Some((part, problem?)))
        .collect();
    let (tone, verdict) = match unknown
        .iter()
        .find(|(_, problem)| !matches!(problem, Problem::Denied(_)))
    {
        Some((part, _)) => (Tone::Warning, format!("The cluster doesn't report {part}.")),
        None if !snapshot.has_health() || snapshot.more_care.is_none() => {
            (Tone::Plain, "Checking the quorum and the disks.".to_owned())
        }
        None => match (unknown.first(), snapshot.description().check.unchecked().first()) {
            (None, None) => {
                let (tone, verdict) = match groups::verdict(snapshot) {
                    Some(of_groups) => of_groups,
                    None if is_overloaded(snapshot) => {
                        (Tone::Warning, "Nothing has failed, but clients wait.".to_owned())
                    }
                    // A stopped group may be waiting for its next run, or may have crashed.
                    None if !groups::stopped(snapshot).is_empty() => (Tone::Good, "The cluster is healthy.".to_owned()),
                    None => (Tone::Good, "All is well.".to_owned()),
                };
                return (tone, verdict, detail);
            }
            (Some((part, _)), _) => (
                Tone::Plain,
                format!("No problem found, but this user can't check {part}."),
            ),
            (None, Some(part)) => (
                Tone::Plain,
                format!("No problem found, but couldn't check {}.", part.what),
            ),
        },
    };
    (tone, verdict, format!("{brokers} up."))
}

/// Without a controller, Metadata still names dead brokers as leaders and in-sync replicas. So it shows no failing writes.
fn without_controller(snapshot: &Snapshot) -> Option<(String, String)> {
    let cluster = snapshot.description();
    let absent = cluster.nodes.iter().filter(|node| node.is_absent() && !node.cut_off);
    let absent = Vec::from_iter(absent.map(|node| node.id));
    if !matches!(cluster.quorum, QuorumState::Leaderless) || absent.is_empty() {
        return None;
    }
    let is_absent = |id: &i32| absent.contains(id);
    let min_isrs = snapshot.min_isrs().and_then(Result::ok);
    let mut failing = 0;
    for topic in snapshot.topics() {
        let min_isr = min_isrs.and_then(|all| all.get(&topic.topic)).copied().unwrap_or(1);
        let fails = topic.partitions.iter().map(|it| {
            it.leader.is_none() || it.isr.len() < min_isr.min(it.replicas.len()) || it.isr.iter().any(is_absent)
        });
        failing += fails.filter(|fails| *fails).count();
    }
    let verdict = format!(
        "No controller is active, and {} of {} can't be reached.",
        absent.len(),
        plural(cluster.nodes.len(), "broker")
    );
    let all = plural(cluster.partitions.partitions, "partition");
    let detail = match failing {
        0 => "Leaders can't move, and no topic can be created.".to_owned(),
        _ => format!("Writes with acks=all fail in {} of {all}.", format::exact(failing)),
    };
    Some((verdict, detail))
}

/// The problem that matters most, and what it means for clients.
fn worst(cluster: &ClusterDescription) -> (String, &'static str) {
    let are = |names: &[String]| {
        format!(
            "{} {}",
            plural(names.len(), "partition"),
            if names.len() == 1 { "is" } else { "are" }
        )
    };
    let partitions = &cluster.partitions;
    let down: Vec<i32> = cluster
        .nodes
        .iter()
        .filter(|node| node.fenced == Some(true))
        .map(|node| node.id)
        .collect();
    let still = "Every partition has a leader.";
    if !partitions.offline.is_empty() {
        (
            format!("{} offline.", are(&partitions.offline)),
            "Reads and writes fail there.",
        )
    } else if !partitions.under_min_isr.is_empty() {
        (
            format!("{} under min ISR.", are(&partitions.under_min_isr)),
            "Writes with acks=all are refused there.",
        )
    } else if matches!(cluster.quorum, QuorumState::Leaderless) {
        (
            "No controller is active.".to_owned(),
            "Leaders can't move, so the picture may be out of date.",
        )
    } else if let [id] = down[..]
        && cluster.nodes.iter().any(|node| node.id == id && node.cut_off)
    {
        (format!("Broker {id} is cut off from the active controller."), still)
    } else if let [id] = down[..] {
        (format!("Broker {id} is down."), still)
    } else if !down.is_empty() {
        (format!("{} brokers are down.", down.len()), still)
    } else if let Some(node) = cluster
        .nodes
        .iter()
        .find(|node| node.unreachable.is_some() || node.unreachable_for_brokers)
    {
        (
            format!("Broker {} is unreachable.", node.id),
            "The controller still counts it as running.",
        )
    } else if let [only] = &cluster.needs_care[..]
        && only.kind == CareKind::PartitionsUnderReplicated
    {
        (
            format!("{} under-replicated.", are(&partitions.under_replicated)),
            still,
        )
    } else {
        let verb = if cluster.needs_care.len() == 1 { "needs" } else { "need" };
        (
            format!("{} {verb} attention.", plural(cluster.needs_care.len(), "problem")),
            "",
        )
    }
}

/// Bad where clients fail, and a warning where only redundancy is lost.
fn tone(kind: CareKind) -> Tone {
    match kind {
        CareKind::PartitionsOffline
        | CareKind::PartitionsUnderMinIsr
        | CareKind::QuorumLeaderless
        | CareKind::BrokerUnreachable
        | CareKind::AddressShared
        | CareKind::InternalTopicMissing
        | CareKind::IdentityProviderFails
        | CareKind::LogDirOffline
        | CareKind::LogDirFull
        | CareKind::CopyKeepsLoss
        | CareKind::BucketObjectLost
        | CareKind::RecordsDamaged => Tone::Bad,
        CareKind::BrokerDown
        | CareKind::BrokerCutOff
        | CareKind::PathBroken
        | CareKind::NodeSlow
        | CareKind::NodeLoginFailed
        | CareKind::NodeUserMissing
        | CareKind::LogSetAside
        | CareKind::CertificateExpires
        | CareKind::ReplicaStuck
        | CareKind::DrainStuck
        | CareKind::LogDirNearlyFull
        | CareKind::RackMissing
        | CareKind::RackShared
        | CareKind::QueueBlocked
        | CareKind::MirrorFailed
        | CareKind::BucketFails
        | CareKind::RestorePointLate
        | CareKind::ClockDiffers
        | CareKind::ClockUncompared
        | CareKind::VoterSilent
        | CareKind::VoterBehind
        | CareKind::VotersEven
        | CareKind::ControllersWithoutVote
        | CareKind::PartitionsUnderReplicated => Tone::Warning,
    }
}

/// The card with the problems. There is none while all is well.
pub(super) fn problems(snapshot: &Snapshot) -> Markup {
    let cluster = snapshot.description();
    if cluster.needs_care.is_empty() {
        return html! {};
    }
    let all = cluster.needs_care.iter();
    let (down, rest): (Vec<&Care>, Vec<&Care>) = all.partition(|care| care.kind == CareKind::BrokerDown);
    let (effects, others): (Vec<&Care>, Vec<&Care>) = rest
        .into_iter()
        .partition(|care| !down.is_empty() && follows_from_down_brokers(care, cluster));
    let target = Target {
        servers: snapshot.servers(&cluster.nodes),
        ..current_target().unwrap_or_default()
    };
    Card::new("Problems").with(html! {
        ul.problems {
            @if !down.is_empty() { (problem(&target, &down, &effects)) }
            @for care in others.chunks(1).take(PROBLEMS_MAX) { (problem(&target, care, &[])) }
        }
        @if others.len() > PROBLEMS_MAX {
            p.muted { (format::prose("`klamm cluster describe`")) " shows " (format::exact(others.len() - PROBLEMS_MAX)) " more." }
        }
    })
}

/// Whether the brokers that are down explain the whole problem.
fn follows_from_down_brokers(care: &Care, cluster: &ClusterDescription) -> bool {
    let down = cluster
        .nodes
        .iter()
        .filter(|node| node.fenced == Some(true) && !node.cut_off);
    let down: Vec<i32> = down.map(|node| node.id).collect();
    match care.kind {
        CareKind::PartitionsOffline | CareKind::PartitionsUnderMinIsr | CareKind::PartitionsUnderReplicated => {
            cluster.partitions.lagging_nodes.iter().all(|id| down.contains(id))
        }
        CareKind::VoterSilent => down.iter().any(|id| care.problem.starts_with(&format!("voter {id} "))),
        _ => false,
    }
}

/// One entry of the card. The advice for an effect is folded, because it may lose records, and the cause comes first.
fn problem(target: &Target, causes: &[&Care], effects: &[&Care]) -> Markup {
    let worst = causes
        .iter()
        .chain(effects)
        .map(|care| tone(care.kind))
        .max()
        .unwrap_or(Tone::Warning);
    html! {
        li {
            span class=(worst.class()) { (worst.icon()) }
            div {
                @for care in causes { strong { (statement(care)) } (advice(target, care)) }
                @if !effects.is_empty() { p { "As a result:" } }
                @for care in effects { details { summary { (statement(care)) } (advice(target, care)) } }
            }
        }
    }
}

fn statement(care: &Care) -> String {
    format::name(&capitalized(&without_names(&care.problem).0)).into_owned()
}

/// The partitions, and the next step as one sentence with its commands.
fn advice(target: &Target, care: &Care) -> Markup {
    let (_, names) = without_names(&care.problem);
    let next = format::name(&capitalized(&target.complete(&care.next))).into_owned();
    html! {
        @if let Some(names) = names { small.cut title=(format::name(names)) { (format::name(names)) } }
        p {
            @for (index, piece) in next.split('`').enumerate() {
                @if index % 2 == 1 { code { (piece) } (ui::copy(Icon::Copy, "Copy the command", piece)) }
                @else { (piece) }
            }
        }
    }
}

/// Takes the list out of "9 partitions (a-0, …) without a leader", so that the statement stays short.
fn without_names(problem: &str) -> (String, Option<&str>) {
    let parts = problem
        .split_once(" (")
        .filter(|(before, _)| before.ends_with("partitions"));
    match parts.and_then(|(before, rest)| Some((before, rest.split_once(')')?))) {
        Some((before, (names, after))) => (format!("{before}{after}"), Some(names)),
        None => (problem.to_owned(), None),
    }
}

fn capitalized(text: &str) -> String {
    let mut letters = text.chars();
    let first = letters.next().map(|first| first.to_ascii_uppercase());
    first.into_iter().chain(letters).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sampler::fixture::{snapshot, topic};

    fn cluster(brokers: &[i32], leader: i32, isr: &[i32]) -> Snapshot {
        snapshot(brokers, vec![topic("<b>", &[(leader, &[1, 2, 3], isr)])])
    }

    #[test]
    fn the_sentence_names_the_worst_problem() {
        let said = |brokers, leader, isr| {
            let (tone, verdict, _) = sentence(&cluster(brokers, leader, isr).with_health(&[1], 2));
            format!("{tone:?}: {verdict}")
        };
        assert_eq!(said(&[1, 2, 3], 1, &[1, 2, 3]), "Good: All is well.");
        assert_eq!(
            said(&[1, 2, 3], 1, &[1, 2]),
            "Warning: 1 partition is under-replicated."
        );
        assert_eq!(said(&[1, 2], 1, &[1, 2]), "Warning: Broker 3 is down.");
        assert_eq!(said(&[1], 1, &[1]), "Bad: 1 partition is under min ISR.");
        assert_eq!(said(&[1], -1, &[]), "Bad: 1 partition is offline.");
    }

    #[test]
    fn a_lost_majority_is_counted_although_nobody_has_fenced_it() {
        let topics = vec![topic("t", &[(1, &[1, 2, 3], &[1, 3]), (1, &[1], &[1])])];
        let snapshot = snapshot(&[1, 3], topics).with_health(&[1], 2).without_majority(3);
        let (tone, verdict, detail) = sentence(&snapshot);
        assert_eq!(
            format!("{tone:?}: {verdict} {detail}"),
            "Bad: No controller is active, and 2 of 3 brokers can't be reached. Writes with acks=all fail in 1 of 2 partitions."
        );
        let figures = super::super::figures::figures(&snapshot).0;
        for text in ["1 of 3", "1 down, 1 unreachable", "state unknown"] {
            assert!(figures.contains(text), "{text}: {figures}");
        }
    }

    #[test]
    fn a_broker_that_is_down_comes_first_and_has_its_effects_below_it() {
        let topics = vec![topic("t", &[(-1, &[2], &[]), (1, &[1, 2], &[1])])];
        let page = problems(&snapshot(&[1], topics)).0;
        assert_eq!(page.matches("<li>").count(), 1, "{page}");
        assert!(page.find("Broker 2 is down").unwrap() < page.find("unclean").unwrap());
        let also_lagging = problems(&cluster(&[1, 2], 1, &[1])).0;
        assert_eq!(also_lagging.matches("<li>").count(), 2, "{also_lagging}");
    }

    #[test]
    fn a_list_of_partitions_leaves_the_statement() {
        let (statement, names) = without_names("2 partitions (a-0, a-1) without a leader");
        assert_eq!(
            (statement.as_str(), names),
            ("2 partitions without a leader", Some("a-0, a-1"))
        );
        assert_eq!(without_names("logs of 3 partition(s) of a").1, None);
    }

    #[test]
    fn a_group_that_needs_care_is_not_well() {
        use admin::groups::{Cause, CauseKind};

        use crate::sampler::groups::{Group, GroupsSample};

        let mut group = Group::default();
        std::sync::Arc::make_mut(&mut group.diagnosis).causes.push(Cause {
            kind: CauseKind::OpenTransaction,
            problem: String::new(),
            next: String::new(),
            partitions: Vec::new(),
            catch_up_ms: None,
        });
        let mut snapshot = cluster(&[1, 2, 3], 1, &[1, 2, 3]).with_health(&[1], 2);
        snapshot.groups = Some(Ok(GroupsSample::of(vec![group]).into()));
        assert_eq!(
            sentence(&snapshot).1,
            "The brokers are healthy, but 1 group has a problem."
        );
        snapshot.groups = None;
        assert_eq!(sentence(&snapshot).0, Tone::Plain);
    }

    #[test]
    fn nothing_is_called_well_before_it_was_checked() {
        let mut denied = cluster(&[1, 2, 3], 1, &[1, 2, 3]).with_health(&[1], 2);
        denied.more_care = Some(Err(Problem::denied("Describe")));
        assert_eq!(sentence(&denied).0, Tone::Plain);
        assert_eq!(sentence(&cluster(&[1, 2, 3], 1, &[1, 2, 3])).0, Tone::Plain);
        assert_eq!(sentence(&cluster(&[1, 2], 1, &[1, 2])).0, Tone::Warning);
    }

    #[test]
    fn a_problem_has_its_command_and_names_stay_text() {
        let page = problems(&cluster(&[1, 2, 3], 1, &[1, 2])).0;
        assert!(
            page.contains("data-copy=\"klamm topic describe --under-replicated -b h1:9092\""),
            "{page}"
        );
        assert!(page.contains("&lt;b&gt;-0") && !page.contains("<b>"), "{page}");
        assert_eq!(problems(&cluster(&[1, 2, 3], 1, &[1, 2, 3])).0, "");
    }
}
