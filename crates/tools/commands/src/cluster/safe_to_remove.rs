//! `klamm cluster safe-to-remove`: checks that the cluster no longer needs some nodes, before it is scaled down.

use std::collections::BTreeMap;

use admin::advice::completed;
use admin::balance::{BalanceStatus, NoBalancer, describe_request, status_in};
use admin::brokers::Brokers;
use admin::cluster::{LeftBehind, NodeDescription, ask_findings, reach_quorum};
use admin::quorum::QuorumReplica;
use admin::topics::{TopicDescription, describe_topics, last_kept_logs};
use anyhow::Result;
use clap::Args;
use serde::Serialize;
use terminal::connection_options::ConnectionArgs;
use terminal::output::Output;
use types::{Answer, Check};

/// `klamm cluster safe-to-remove`.
#[derive(Debug, Args)]
pub struct SafeToRemoveArgs {
    /// The nodes. One that the cluster doesn't have is safe to remove
    #[arg(required = true)]
    nodes: Vec<i32>,
    /// The nodes only give up their broker role, and stay as controllers
    #[arg(long)]
    keep_vote: bool,
    /// Accept that deleted topics whose last logs are on these nodes can't be undeleted
    #[arg(long)]
    ignore_deleted_topics: bool,
    #[command(flatten)]
    connection: ConnectionArgs,
    #[command(flatten)]
    output: Output,
}

/// Whether a node can leave.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Removal {
    node: i32,
    /// Whether the cluster has this node.
    known: bool,
    obstacles: Vec<String>,
    /// Why the disks of a dead broker may still be needed.
    warning: Option<String>,
    #[serde(flatten)]
    check: Check,
}

/// What the cluster has on its nodes.
struct Duties {
    topics: Vec<TopicDescription>,
    quorum: Vec<QuorumReplica>,
    /// The brokers among the leaving nodes.
    brokers: Vec<NodeDescription>,
    /// The leaving brokers with the last logs of deleted topics.
    last_kept: BTreeMap<i32, String>,
    /// `None` without a balancer. Brokers have no modes then.
    balance: Option<BalanceStatus>,
    /// What the answering broker's metadata can't prove.
    view: Check,
}

impl SafeToRemoveArgs {
    pub(crate) async fn run(self) -> Result<()> {
        let duties = self.ask().await?;
        let removals: Vec<Removal> = self
            .nodes
            .iter()
            .map(|node| duties.removal(*node, self.keep_vote))
            .collect();
        self.output
            .write(&removals, |all| all.iter().map(render).collect::<Vec<_>>().join("\n"))?;
        let mut all = Check::default();
        for removal in removals {
            if removal.check.answer() == Answer::No {
                all.fail(format!("it is not safe to remove node {}", removal.node));
            } else if removal.check != all {
                all.merge(removal.check);
            }
        }
        Ok(all.into_result()?)
    }

    async fn ask(&self) -> Result<Duties> {
        let (mut cluster, quorum) = reach_quorum(&self.connection).await?;
        // The modes come first. Otherwise a broker could get a replica after the topics were read, and then its mode.
        let response = cluster.call(&describe_request()).await;
        let balance = match response.and_then(|response| status_in(&response)) {
            Err(error) if error.is::<NoBalancer>() => None,
            status => Some(status?),
        };
        let mut last_kept = BTreeMap::new();
        if !self.ignore_deleted_topics {
            last_kept = last_kept_logs(&mut Brokers::reach(&self.connection).await?, &self.nodes).await;
        }
        Ok(Duties {
            last_kept,
            topics: describe_topics(&mut cluster, &[]).await?,
            brokers: ask_findings(&self.connection, &mut cluster, |id| self.nodes.contains(&id)).await?,
            view: quorum.view.of_all_topics(),
            quorum: quorum.replicas,
            balance,
        })
    }
}

impl Duties {
    fn removal(&self, node: i32, keeps_vote: bool) -> Removal {
        let (mut check, mut warning) = (self.view.clone(), None);
        let partitions = self.topics.iter().flat_map(|topic| &topic.partitions);
        let replicas = partitions.filter(|it| it.replicas.contains(&node)).count();
        let broker = self.brokers.iter().find(|broker| broker.id == node);
        let mode = self.balance.as_ref().and_then(|status| status.broker(node));
        let remove = if mode.is_some() { " --remove" } else { "" };
        let drain = completed(&format!("run `klamm cluster drain {node}{remove}`"));
        if replicas > 0 {
            check.fail(format!("it has {replicas} replica(s): {drain}"));
        } else if mode.is_some_and(|it| it.is_alive && !it.is_draining() && !it.is_cordoned) {
            check.fail(format!("it can still get replicas: {drain}"));
        } else if let Some(broker) = broker {
            warning = check_left_behind(broker, &mut check);
        }
        if let Some(kept) = self.last_kept.get(&node) {
            check.fail(completed(&format!("{kept}. --ignore-deleted-topics accepts this")));
        }
        let places: Vec<&QuorumReplica> = self.quorum.iter().filter(|place| place.node == node).collect();
        if !keeps_vote && places.iter().any(|place| place.role.votes()) {
            check.fail(completed(&format!("it has a vote: run `klamm quorum remove {node}`")));
        }
        Removal {
            node,
            known: replicas > 0 || broker.is_some() || !places.is_empty(),
            obstacles: check.faults().to_vec(),
            warning,
            check,
        }
    }
}

/// A broker without replicas may still have the last good copy of some records. Returns the warning for a dead one.
fn check_left_behind(broker: &NodeDescription, check: &mut Check) -> Option<String> {
    let left = LeftBehind::of(broker.id, std::slice::from_ref(broker));
    if let Some(obstacle) = left.obstacle() {
        check.fail(completed(&obstacle));
    } else if let Some(awaited) = left.awaited(false) {
        check.fail(format!("the drain {awaited}"));
    } else if let Some(warning) = left.warning() {
        // A broker that is down already takes nothing more from the cluster when it leaves.
        if broker.fenced == Some(true) {
            return Some(completed(&warning));
        }
        check.miss(format!("the logs of broker {}", broker.id), warning);
    }
    None
}

fn render(removal: &Removal) -> String {
    let node = removal.node;
    match removal.check.answer() {
        Answer::Yes if removal.known => match &removal.warning {
            Some(warning) => format!("node {node} is down, and has no replicas. {warning}"),
            None => format!("node {node} is safe to remove"),
        },
        Answer::Yes => format!("node {node} isn't in the cluster"),
        Answer::Unchecked => format!("node {node} may not be safe to remove: {}", removal.check),
        Answer::No => format!(
            "node {node} is not safe to remove:\n  {}",
            removal.obstacles.join("\n  ")
        ),
    }
}
