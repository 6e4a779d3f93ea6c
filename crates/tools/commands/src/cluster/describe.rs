//! `klamm cluster describe`: shows nodes, partitions and problems, with the next step for each problem. The exit code
//! is 1 when there is a problem, or a part couldn't be checked. Overload alone doesn't change it.

use admin::advice::completed;
use admin::cluster::{ClusterDescription, NodeDescription, QuorumState};
use admin::command_line::CommandLine;
use admin::connection::Connection;
use admin::printable::printable;
use admin::topics::SurvivalGroup;
use admin::words::or_dash;
use anyhow::{Result, bail};
use clap::Args;
use terminal::connection_options::ConnectionArgs;
use terminal::output::{Output, table};

use super::jobs::status_lines;

/// `klamm cluster describe`.
#[derive(Debug, Args)]
pub struct DescribeArgs {
    #[command(flatten)]
    connection: ConnectionArgs,
    #[command(flatten)]
    output: Output,
}

impl DescribeArgs {
    pub(crate) async fn run(self) -> Result<()> {
        let description = ClusterDescription::ask(&self.connection).await?;
        self.output.write(&description, |it| render(it, &self.connection))?;
        match description.needs_care.len() {
            0 => Ok(description.check.into_result()?),
            1 => bail!("the cluster has 1 problem that needs attention"),
            several => bail!("the cluster has {several} problems that need attention"),
        }
    }
}

/// A problem that `klamm cluster describe` shows.
#[derive(Debug)]
pub struct Problem {
    /// The kind, as in the JSON output, or the part that wasn't checked.
    pub kind: String,
    /// The text for the operator.
    pub text: String,
}

/// The problems that `klamm cluster describe` would show, and the parts that it couldn't check.
///
/// # Errors
/// No broker answers.
pub async fn cluster_problems(connection: &Connection) -> Result<Vec<Problem>> {
    let ClusterDescription { needs_care, check, .. } = ClusterDescription::ask(connection).await?;
    let unchecked = check.unchecked().iter().map(|part| Problem {
        kind: part.what.clone(),
        text: part.to_string(),
    });
    let problems = needs_care.into_iter().map(|care| {
        Ok(Problem {
            kind: serde_json::from_value(serde_json::to_value(care.kind)?)?,
            text: care.problem,
        })
    });
    problems.chain(unchecked.map(Ok)).collect()
}

fn render(cluster: &ClusterDescription, connection: &Connection) -> String {
    let known = |value: Option<String>| value.unwrap_or_else(|| "unknown".to_owned());
    let partitions = &cluster.partitions;
    // Without an active controller, the partition states may be stale, because dead brokers aren't fenced or removed
    // from the ISR.
    let is_current = !matches!(cluster.quorum, QuorumState::Leaderless);
    let count = |names: &[String], command: &str| match (is_current, count(names, command)) {
        (true, count) => count,
        (false, count) => format!("unknown without an active controller; last known: {count}"),
    };
    let mut lines = vec![
        format!("Cluster:     {}", cluster.cluster_id),
        format!(
            "Controller:  {} (epoch {})",
            known(cluster.controller.map(|id| format!("node {id}"))),
            known(cluster.controller_epoch.map(|epoch| epoch.to_string()))
        ),
        format!(
            "Metadata:    committed to offset {}",
            known(cluster.metadata_high_watermark.map(|end| end.to_string()))
        ),
        format!("Partitions:  {} of {} topics", partitions.partitions, partitions.topics),
        format!(
            "  under-replicated:  {}",
            count(&partitions.under_replicated, "topic describe --under-replicated")
        ),
        format!(
            "  offline:           {}",
            count(&partitions.offline, "topic describe --unavailable")
        ),
        format!(
            "  under min ISR:     {}",
            count(&partitions.under_min_isr, "topic describe --under-replicated")
        ),
        format!(
            "  moving:            {}",
            count(&partitions.moving, "cluster reassign --list")
        ),
    ];
    lines.extend((!cluster.survives.is_empty()).then(|| "Topics survive:".to_owned()));
    for SurvivalGroup { survival, topics } in &cluster.survives {
        let mark = if survival.synced { "" } else { " (not synced)" };
        let topics = self::count(topics, "cluster describe --output json");
        lines.push(format!("  {survival}{mark}: {topics}"));
    }
    lines.extend(
        cluster
            .bucket
            .map(|bucket| format!("Bucket:      {}", bucket.summary())),
    );
    lines.extend(
        cluster
            .balance
            .iter()
            .flat_map(status_lines)
            .map(|line| completed(&line)),
    );
    lines.push(String::new());
    if cluster.needs_care.is_empty() && cluster.check.is_yes() {
        lines.push("Needs care:  nothing".to_owned());
    } else {
        lines.push("Needs care:".to_owned());
    }
    for care in &cluster.needs_care {
        lines.push(format!("- {}", care.problem));
        lines.push(format!("  next: {}", completed(&care.next)));
    }
    for part in cluster.check.unchecked() {
        lines.push(format!(
            "- {}",
            printable(&completed(&part.to_string().replace('\n', "; ")))
        ));
    }
    if cluster.nodes.iter().any(|node| !node.scarce.is_empty()) {
        lines.push("Overloaded:".to_owned());
    }
    for NodeDescription { id, scarce, .. } in cluster.nodes.iter().filter(|node| !node.scarce.is_empty()) {
        for one in scarce {
            lines.push(format!(
                "- node {id} {}; heaviest clients: {}",
                one.statement(),
                one.clients()
            ));
        }
        let top = CommandLine::new(connection, ["top"]).option("--node", id);
        lines.push(format!("  next: `{top}` shows their rates, and how to set a quota"));
    }
    lines.extend([String::new(), nodes(cluster)]);
    lines.join("\n")
}

fn nodes(cluster: &ClusterDescription) -> String {
    let rows = cluster.nodes.iter().map(|node| {
        let quorum = node.quorum.as_ref();
        [
            node.id.to_string(),
            node.roles.join(","),
            or_dash(node.address.as_ref()),
            or_dash(node.rack.as_ref()),
            broker_state(node, &cluster.quorum).to_owned(),
            or_dash(quorum.map(|quorum| quorum.role)),
            or_dash(quorum.map(|quorum| quorum.log_end_offset).filter(|end| *end >= 0)),
            or_dash(quorum.and_then(|quorum| quorum.lag)),
            or_dash(quorum.and_then(|quorum| quorum.lag_ms).map(|lag| format!("{lag} ms"))),
        ]
    });
    let header = [
        "node", "roles", "address", "rack", "broker", "quorum", "log end", "lag", "behind",
    ];
    table(&header, rows)
}

/// The broker's state for the table. Without an active controller, a dead broker stays unfenced. In that case, a broker
/// is shown as alive only if this command could reach it.
fn broker_state(node: &NodeDescription, quorum: &QuorumState) -> &'static str {
    match (node.fenced, quorum) {
        (Some(true), _) => "fenced",
        (Some(false), QuorumState::Leaderless) if node.unreachable.is_some() => "unknown",
        (Some(false), _) => "alive",
        (None, _) => "-",
    }
}

/// The number of partitions and the first few names. `command` is the command that lists all of them.
fn count(names: &[String], command: &str) -> String {
    const SHOWN: usize = 5;
    let shown: Vec<&str> = names.iter().take(SHOWN).map(String::as_str).collect();
    match names.len() {
        0 => "0".to_owned(),
        some if some <= SHOWN => format!("{some} ({})", shown.join(", ")),
        many => completed(&format!("{many} ({}, …: see `klamm {command}`)", shown.join(", "))),
    }
}

#[cfg(test)]
mod tests {
    use metadata::proto::{ScarceResource, UsageRow};

    use super::*;

    fn render(cluster: &ClusterDescription) -> String {
        super::render(cluster, &Connection::to("node:1".to_owned(), Default::default()))
    }

    #[test]
    fn overload_is_one_line_with_node_resource_and_clients_and_needs_no_care() {
        let client = |id: &str| UsageRow {
            user: Some("ann".to_owned()),
            client_id: Some(id.to_owned()),
            ..UsageRow::default()
        };
        let scarce = ScarceResource {
            resource: "cpu".to_owned(),
            reason: "busy".to_owned(),
            heaviest: vec![client("a\nb"), client("c")],
        };
        let mut cluster = ClusterDescription::default();
        cluster.nodes.push(NodeDescription {
            id: 2,
            scarce: vec![scarce.into()],
            ..NodeDescription::default()
        });
        cluster.needs_care = admin::cluster::needs_care(&cluster);
        let expected = "Needs care:  nothing\nOverloaded:\n\
            - node 2 is short of CPU: busy; heaviest clients: a\\nb of user ann, c of user ann\n  \
            next: `klamm top --node 2 -b node:1`";
        assert!(render(&cluster).contains(expected), "{}", render(&cluster));
    }

    #[test]
    fn an_unchecked_part_is_not_called_well() {
        let mut cluster = ClusterDescription::default();
        assert!(render(&cluster).contains("Needs care:  nothing"));
        cluster.check.miss("the mirrors", "denied");
        assert!(render(&cluster).contains("Needs care:\n- couldn't check the mirrors: denied\n"));
    }

    #[test]
    fn without_an_active_controller_states_are_the_last_known_ones() {
        let node = |id, unreachable: Option<&str>| NodeDescription {
            id,
            fenced: Some(false),
            unreachable: unreachable.map(str::to_owned),
            ..NodeDescription::default()
        };
        let mut cluster = ClusterDescription {
            nodes: vec![node(1, None), node(2, Some("Connection refused"))],
            ..ClusterDescription::default()
        };
        let text = render(&cluster);
        assert!(text.contains("  offline:           0\n"), "{text}");
        assert!(!text.contains("unknown without"), "{text}");
        cluster.quorum = QuorumState::Leaderless;
        let text = render(&cluster);
        let unknown = "  offline:           unknown without an active controller; last known: 0\n";
        assert!(text.contains(unknown), "{text}");
        let states = cluster.nodes.iter().map(|node| broker_state(node, &cluster.quorum));
        assert_eq!(states.collect::<Vec<_>>(), ["alive", "unknown"]);
    }
}
