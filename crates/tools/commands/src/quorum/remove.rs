//! `klamm quorum remove`: RemoveRaftVoter (KIP-853).

use admin::quorum::{describe_quorum, directory_of, remove_voter};
use anyhow::Result;
use clap::Args;
use terminal::connection_options::BrokerOrController;
use terminal::output::Output;

use super::quorum_command::ChangedVoter;

/// `klamm quorum remove`.
#[derive(Debug, Args)]
pub struct RemoveArgs {
    /// The node id of the voter to remove. The voter may be down, and it may be the leader
    node: i32,
    /// The voter's directory id, if the quorum lists several for this node
    #[arg(long, value_name = "ID")]
    directory_id: Option<String>,
    #[command(flatten)]
    connection: BrokerOrController,
    #[command(flatten)]
    output: Output,
}

impl RemoveArgs {
    pub(crate) async fn run(self) -> Result<()> {
        let mut cluster = self.connection.connect().await?;
        let quorum = describe_quorum(&mut cluster).await?;
        let directory = directory_of(&quorum, self.node, true, self.directory_id.as_deref())?;
        remove_voter(&mut cluster, self.node, directory).await?;
        let removed = ChangedVoter {
            node: self.node,
            directory_id: directory.to_string(),
        };
        self.output.write(&removed, |removed| {
            format!(
                "node {} isn't a voter any more (directory {}); while it runs, it follows the quorum as an observer",
                removed.node, removed.directory_id
            )
        })
    }
}
