//! `klamm quorum describe`.

use admin::cluster::reach_quorum;
use admin::quorum::{QuorumDescription, QuorumReplica};
use admin::words::or_dash;
use anyhow::Result;
use clap::Args;
use terminal::connection_options::BrokerOrController;
use terminal::output::{Output, table};

/// `klamm quorum describe`.
#[derive(Debug, Args)]
pub struct DescribeArgs {
    #[command(flatten)]
    connection: BrokerOrController,
    #[command(flatten)]
    output: Output,
}

impl DescribeArgs {
    pub(crate) async fn run(self) -> Result<()> {
        let (_, quorum) = reach_quorum(&self.connection).await?;
        self.output.write(&quorum, render)
    }
}

fn render(quorum: &QuorumDescription) -> String {
    let leader = quorum
        .leader
        .map_or_else(|| "none".to_owned(), |leader| leader.to_string());
    let head = format!(
        "Leader: {leader}  Epoch: {}  HighWatermark: {}",
        quorum.epoch, quorum.high_watermark
    );
    let ago = |ms: Option<i64>| or_dash(ms.map(|ms| format!("{ms} ms ago")));
    let rows = quorum.replicas.iter().map(|replica| {
        [
            replica.node.to_string(),
            replica.role.name().to_owned(),
            or_dash(replica.directory_id.as_ref()),
            or_dash(replica.address.as_ref()),
            or_dash(Some(replica.log_end_offset).filter(|end| *end >= 0)),
            or_dash(replica.lag),
            ago(replica.last_fetch_ms_ago),
            ago(replica.last_caught_up_ms_ago),
        ]
    });
    let header = [
        "node",
        "role",
        "directory id",
        "address",
        "log end",
        "lag",
        "last heard",
        "last caught up",
    ];
    format!("{head}\n{}\n{}", table(&header, rows), margin(quorum))
}

/// Describes how many more voters can fail before the majority is lost, and which voters lag or don't respond.
fn margin(quorum: &QuorumDescription) -> String {
    let voters: Vec<&QuorumReplica> = quorum.replicas.iter().filter(|replica| replica.role.votes()).collect();
    let behind: Vec<String> = voters
        .iter()
        .filter(|voter| !voter.as_voter().caught_up)
        .map(|voter| voter.node.to_string())
        .collect();
    let (needed, whole) = (voters.len() / 2 + 1, voters.len() - behind.len());
    let mut text = match whole.checked_sub(needed) {
        None => format!(
            "No majority: {whole} of {} voters are caught up, {needed} are needed",
            voters.len()
        ),
        Some(spare) => format!(
            "{whole} of {} voters are caught up; {spare} of them may fail",
            voters.len()
        ),
    };
    if !behind.is_empty() {
        text.push_str(&format!(". Lagging or not responding: node {}", behind.join(", ")));
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use admin::quorum::QuorumRole;

    fn voter(node: i32, role: QuorumRole, caught_up_ms_ago: i64) -> QuorumReplica {
        QuorumReplica {
            node,
            role,
            directory_id: None,
            address: None,
            log_end_offset: 23,
            lag: Some(5),
            last_fetch_ms_ago: Some(20),
            last_caught_up_ms_ago: Some(caught_up_ms_ago),
        }
    }

    #[test]
    fn a_voter_that_is_behind_is_named_and_does_not_count() {
        let quorum = |last: i64| QuorumDescription {
            view: admin::cluster::View::default(),
            leader: Some(1),
            epoch: 1,
            high_watermark: 28,
            replicas: vec![
                voter(1, QuorumRole::Leader, 0),
                voter(2, QuorumRole::Voter, 20),
                voter(3, QuorumRole::Voter, last),
            ],
        };
        assert_eq!(margin(&quorum(20)), "3 of 3 voters are caught up; 1 of them may fail");
        assert_eq!(
            margin(&quorum(60_000)),
            "2 of 3 voters are caught up; 0 of them may fail. Lagging or not responding: node 3"
        );
    }
}
