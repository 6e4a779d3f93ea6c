//! `klamm group list`.

use admin::brokers::Brokers;
use admin::groups::listed_groups;
use anyhow::Result;
use clap::Args;
use terminal::connection_options::ConnectionArgs;
use terminal::output::{Output, table};

/// `klamm group list`.
#[derive(Debug, Args)]
pub struct ListArgs {
    #[command(flatten)]
    connection: ConnectionArgs,
    #[command(flatten)]
    output: Output,
}

impl ListArgs {
    pub(crate) async fn run(self) -> Result<()> {
        let (mut brokers, _) = Brokers::of(&self.connection).await?;
        let groups = listed_groups(&mut brokers).await?;
        self.output.write(&groups, |groups| {
            if groups.is_empty() {
                return "no groups".to_owned();
            }
            table(
                &["group", "type", "protocol", "state", "coordinator"],
                groups.iter().map(|group| {
                    [
                        group.group.clone(),
                        group.kind.clone(),
                        group.protocol.clone(),
                        group.state.clone(),
                        group.coordinator.to_string(),
                    ]
                }),
            )
        })
    }
}
