//! `klamm group delete`.

use admin::brokers::Brokers;
use admin::connection::Connection;
use admin::error_advice::refusal;
use admin::groups::at_coordinator;
use admin::output::Output;
use anyhow::Result;
use clap::Args;
use serde::Serialize;
use wire::messages::{DeleteGroupsRequest, GroupId};
use wire::protocol::StrBytes;

/// `klamm group delete`.
#[derive(Debug, Args)]
pub struct DeleteArgs {
    /// The groups
    #[arg(required = true)]
    names: Vec<String>,
    #[command(flatten)]
    connection: Connection,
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
            let group = GroupId(StrBytes::from_string(name.clone()));
            let request = DeleteGroupsRequest::default().with_groups_names(vec![group]);
            let what = format!("deleting group {name}");
            at_coordinator(&mut brokers, name, async |brokers, coordinator| {
                let results = brokers.call(coordinator, &request).await?.results;
                let refused = results
                    .iter()
                    .find_map(|result| refusal(&what, result.error_code, None));
                refused.map_or(Ok(()), Err)
            })
            .await?;
        }
        let result = DeletedGroups { deleted: self.names };
        self.output
            .write(&result, |result| format!("deleted {}", result.deleted.join(", ")))
    }
}
