//! `klamm log list`: the logs that brokers have set aside.

use admin::brokers::Brokers;
use admin::connection::Connection;
use admin::error_advice::accepted;
use admin::output::{Output, table};
use admin::partitions::all_log_dirs;
use anyhow::Result;
use clap::Args;
use metadata::proto::FindingKind;
use serde::Serialize;
use wire::FINDINGS_TAG;

use crate::cluster::findings_in;

/// `klamm log list`.
#[derive(Debug, Args)]
pub struct ListArgs {
    #[command(flatten)]
    connection: Connection,
    #[command(flatten)]
    output: Output,
}

#[derive(Debug, Serialize)]
struct Row {
    broker: i32,
    path: String,
    reason: String,
}

impl ListArgs {
    pub(crate) async fn run(self) -> Result<()> {
        let (mut brokers, mut rows) = (Brokers::reach(&self.connection).await?, Vec::new());
        let request = all_log_dirs().with_unknown_tagged_field(FINDINGS_TAG, "".into());
        for broker in brokers.ids() {
            let response = brokers.call(broker, &request).await?;
            accepted("listing the logs that are set aside", response.error_code, None)?;
            for finding in findings_in(&response) {
                if finding.kind() == FindingKind::LogSetAside {
                    let (path, reason) = (finding.path, finding.reason);
                    rows.push(Row { broker, path, reason });
                }
            }
        }
        self.output.write(&rows, |rows| {
            let cells = |row: &Row| [row.broker.to_string(), row.path.clone(), row.reason.clone()];
            table(&["broker", "path", "reason"], rows.iter().map(cells))
        })
    }
}
