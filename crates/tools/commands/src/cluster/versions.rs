//! `klamm cluster versions`: shows each node's release and the progress of a rolling upgrade.

use admin::advice::completed;
use admin::brokers::Brokers;
use admin::cluster::Versions;
use admin::words::or_dash;
use anyhow::Result;
use clap::Args;
use terminal::connection_options::BrokerOrController;
use terminal::output::{Output, table};

/// `klamm cluster versions`.
#[derive(Debug, Args)]
pub struct VersionsArgs {
    #[command(flatten)]
    connection: BrokerOrController,
    #[command(flatten)]
    output: Output,
}

impl VersionsArgs {
    pub(crate) async fn run(self) -> Result<()> {
        let versions = Versions::ask(&mut Brokers::reach(&self.connection).await?).await?;
        self.output.write(&versions, |versions| {
            let rows = versions.nodes.iter().map(|node| {
                [
                    node.id.to_string(),
                    node.roles.join(","),
                    node.release.as_deref().unwrap_or("no answer").to_owned(),
                    or_dash(node.levels.map(|(oldest, newest)| format!("{oldest}-{newest}"))),
                ]
            });
            format!(
                "{}\n\n{}",
                table(&["node", "roles", "release", "levels"], rows),
                completed(&versions.summary())
            )
        })
    }
}
