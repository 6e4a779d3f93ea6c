//! `klamm log rescue`: takes set-aside logs back as a topic.

use admin::rescue::{RescueOptions, Rescued, Rescues};
use admin::topics::{Accepted, RecoveryPlan};
use admin::words::join_ids;
use anyhow::{Result, ensure};
use clap::Args;
use terminal::connection_options::ConnectionArgs;
use terminal::output::{Output, note, table};
use terminal::pair::parse_config;

/// `klamm log rescue`.
#[derive(Debug, Args)]
pub struct RescueArgs {
    /// The topic whose logs are set aside
    #[arg(required_unless_present = "all", conflicts_with = "all")]
    topic: Option<String>,
    /// Rescue every topic that has set-aside logs, the internal topics last. Deleted topics are left out
    #[arg(long)]
    all: bool,
    /// The name of the rescued topic, if its own name is taken
    #[arg(long = "as", value_name = "NEW_NAME", conflicts_with_all = ["all", "replace"])]
    new_name: Option<String>,
    /// Only the logs with this topic id, as `klamm log list` shows it
    #[arg(long, allow_hyphen_values = true, conflicts_with = "all")]
    id: Option<String>,
    /// If the name is taken, set that topic aside too. Without --id, each partition gets the longer log. Stop the clients first
    #[arg(long)]
    replace: bool,
    /// A setting of the rescued topic; may be given more than once [default: unlimited retention, no compaction]
    #[arg(short, long = "config", value_name = "KEY=VALUE", value_parser = parse_config, conflicts_with = "all")]
    configs: Vec<(String, String)>,
    /// Continue even if brokers are down, which may have more complete logs
    #[arg(long)]
    ignore_missing_brokers: bool,
    /// Rescue __consumer_offsets although other topics stay aside. Their groups lose their offsets
    #[arg(long)]
    accept_lost_offsets: bool,
    /// Continue even if the outcome of an open transaction is lost. It is then usually aborted in this topic
    #[arg(long)]
    accept_open_transactions: bool,
    /// Continue even if the ACLs let more users read the new name than the old one
    #[arg(long)]
    accept_new_readers: bool,
    /// Only show the plan. The exit code is 1 if a real run would stop
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    connection: ConnectionArgs,
    #[command(flatten)]
    output: Output,
}

impl RescueArgs {
    pub(crate) async fn run(self) -> Result<()> {
        let options = RescueOptions {
            topic: self.topic.clone(),
            new_name: self.new_name.clone(),
            id: self.id.clone(),
            replace: self.replace,
            configs: self.configs.clone(),
            ignore_missing_brokers: self.ignore_missing_brokers,
            accept_lost_offsets: self.accept_lost_offsets,
            accepted: Accepted {
                open_transactions: self.accept_open_transactions,
                new_readers: self.accept_new_readers,
                ..Accepted::default()
            },
            dry_run: self.dry_run,
        };
        let rescues = Rescues::plan(&self.connection, &options).await?;
        let failures = rescues.failures.clone();
        if self.dry_run {
            self.output.write(&rescues.plans, |plans| RecoveryPlan::render(plans))?;
        } else if !rescues.is_empty() || failures.is_empty() {
            self.report(&rescues.apply().await?)?;
        }
        ensure!(failures.is_empty(), failures.join("\n"));
        Ok(())
    }

    fn report(&self, rescued: &[Rescued]) -> Result<()> {
        if rescued.is_empty() {
            return self.output.write(&rescued, |_| "there is nothing to rescue".to_owned());
        }
        note(
            "Unless --config says otherwise, rescued topics keep all records. Set their retention and cleanup.policy \
             with `klamm config alter topic`.",
        );
        self.output.write(&rescued, |rescued| {
            let row = |rescued: &Rescued| {
                [
                    rescued.topic.clone(),
                    rescued.log_end_offsets.len().to_string(),
                    join_ids(&rescued.missing_partitions),
                    rescued.logs_left_aside.to_string(),
                ]
            };
            let header = ["rescued", "partitions", "without a log", "logs left aside"];
            table(&header, rescued.iter().map(row))
        })
    }
}
