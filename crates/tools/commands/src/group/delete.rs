//! `klamm group delete`.

use admin::brokers::Brokers;
use admin::groups::delete_group;
use admin::printable::printable;
use anyhow::Result;
use clap::Args;
use serde::Serialize;
use terminal::connection_options::ConnectionArgs;
use terminal::output::Output;

use super::undo::UndoHint;

/// `klamm group delete`.
#[derive(Debug, Args)]
pub struct DeleteArgs {
    /// The groups
    #[arg(required = true)]
    names: Vec<String>,
    #[command(flatten)]
    connection: ConnectionArgs,
    #[command(flatten)]
    output: Output,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct DeletedGroups {
    deleted: Vec<String>,
}

impl DeleteArgs {
    pub(crate) async fn run(self) -> Result<()> {
        let (mut brokers, _) = Brokers::of(&self.connection).await?;
        for name in &self.names {
            let hint = UndoHint::prepare(&mut brokers, name).await;
            delete_group(&mut brokers, name).await?;
            hint.show(&mut brokers).await;
        }
        let result = DeletedGroups { deleted: self.names };
        self.output.write(&result, |result| {
            format!("deleted {}", printable(&result.deleted.join(", ")))
        })
    }
}
