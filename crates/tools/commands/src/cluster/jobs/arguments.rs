//! The arguments of each command, and its way with a cluster that has no balancer.

use std::time::Duration;

use admin::balance::{Job, NoBalancer};
use admin::error_advice::is_refused_with;
use anyhow::{Result, ensure};
use clap::Args;
use clap::builder::RangedI64ValueParser;
use terminal::connection_options::ConnectionArgs;
use terminal::duration::parse_duration;
use terminal::output::{Output, note};
use types::ErrorCode;

use super::cordon_key;
use super::run::run;
use crate::cluster::drain::CommandDrain;
use crate::question::confirm;

/// How many partitions move at the same time if the command does the moves.
const AT_ONCE: u32 = 20;

/// The options of every job.
#[derive(Debug, Args)]
pub(super) struct JobOptions {
    /// Show the plan, and change nothing
    #[arg(long)]
    pub(super) dry_run: bool,
    /// Don't ask for confirmation
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    pub(super) connection: ConnectionArgs,
    #[command(flatten)]
    pub(super) output: Output,
}

/// The options of a job that takes time.
#[derive(Debug, Default, Args)]
pub(super) struct WaitOptions {
    /// Start the work without waiting until it is done
    #[arg(long, conflicts_with = "within")]
    pub(super) no_wait: bool,
    /// How long to wait, as in 90s, 10m, 2h [default: until the work is done]
    #[arg(long, value_name = "TIME", value_parser = parse_duration)]
    pub(super) within: Option<Duration>,
}

/// `klamm cluster cordon` and `resume`.
#[derive(Debug, Args)]
pub struct BrokerArgs {
    /// The broker
    #[arg(value_parser = broker_id())]
    id: i32,
    #[command(flatten)]
    options: JobOptions,
}

/// `klamm cluster maintenance`.
#[derive(Debug, Args)]
pub struct MaintenanceArgs {
    /// The broker
    #[arg(value_parser = broker_id())]
    id: i32,
    #[command(flatten)]
    wait: WaitOptions,
    #[command(flatten)]
    options: JobOptions,
}

/// `klamm cluster drain`.
#[derive(Debug, Args)]
pub struct DrainArgs {
    /// The broker to drain, which may be dead
    #[arg(value_parser = broker_id())]
    id: i32,
    /// Unregister the broker once it is empty and has stopped
    #[arg(long)]
    remove: bool,
    /// Let this command move so many partitions at a time, without a throttle or a cordon [default: the controller moves them]
    #[arg(
        long,
        value_name = "PARTITIONS",
        value_parser = clap::value_parser!(u32).range(1..),
        conflicts_with_all = ["remove", "no_wait"]
    )]
    at_once: Option<u32>,
    #[command(flatten)]
    wait: WaitOptions,
    #[command(flatten)]
    options: JobOptions,
}

/// `klamm cluster replace`.
#[derive(Debug, Args)]
pub struct ReplaceArgs {
    /// The broker to drain, which may be dead
    #[arg(value_parser = broker_id())]
    old: i32,
    /// The broker that takes its replicas
    #[arg(value_parser = broker_id())]
    new: i32,
    /// Unregister the old broker once it is empty and has stopped
    #[arg(long)]
    remove: bool,
    #[command(flatten)]
    wait: WaitOptions,
    #[command(flatten)]
    options: JobOptions,
}

/// `klamm cluster balance`.
#[derive(Debug, Args)]
pub struct BalanceArgs {
    /// Stop balancing, and cancel the running moves
    #[arg(long, conflicts_with_all = ["no_wait", "within"])]
    cancel: bool,
    #[command(flatten)]
    wait: WaitOptions,
    #[command(flatten)]
    options: JobOptions,
}

impl JobOptions {
    /// Shows the plan on standard error, and fails unless the operator agrees.
    pub(super) fn agree(&self, job: Job, plan: &str) -> Result<()> {
        note(&format!("{plan}\n"));
        if self.yes {
            Ok(())
        } else {
            confirm(&format!("{}?", job.title()))
        }
    }
}

impl BrokerArgs {
    pub(crate) async fn run(self, job: fn(i32) -> Job) -> Result<()> {
        let job = job(self.id);
        match run(job, &self.options, &WaitOptions::default()).await {
            Err(error) if error.is::<NoBalancer>() => cordon_key::run(job, self.id, &self.options).await,
            result => result,
        }
    }
}

impl MaintenanceArgs {
    pub(crate) async fn run(self) -> Result<()> {
        run(Job::Maintenance(self.id), &self.options, &self.wait).await
    }
}

impl DrainArgs {
    pub(crate) async fn run(self) -> Result<()> {
        let broker = self.id;
        if self.at_once.is_none() {
            let job = Job::Drain {
                broker,
                replacement: None,
                remove: self.remove,
            };
            let Err(error) = run(job, &self.options, &self.wait).await else {
                return Ok(());
            };
            // A broker may have been unregistered while it had replicas. It can't have a mode then.
            if !error.is::<NoBalancer>() && !is_refused_with(&error, ErrorCode::BrokerIdNotRegistered) {
                return Err(error);
            }
            ensure!(
                !self.remove && !self.wait.no_wait,
                "{error}\nwithout --remove and --no-wait, this command moves the replicas itself"
            );
            if error.is::<NoBalancer>() {
                note("note: without a balancer, this command moves the replicas itself, with no throttle");
            }
        }
        let drain = CommandDrain {
            broker,
            at_once: self.at_once.unwrap_or(AT_ONCE),
            within: self.wait.within,
            dry_run: self.options.dry_run,
            yes: self.options.yes,
            connection: self.options.connection.clone(),
            output: self.options.output,
        };
        drain.run().await
    }
}

impl ReplaceArgs {
    pub(crate) async fn run(self) -> Result<()> {
        let job = Job::Drain {
            broker: self.old,
            replacement: Some(self.new),
            remove: self.remove,
        };
        run(job, &self.options, &self.wait).await
    }
}

impl BalanceArgs {
    pub(crate) async fn run(self) -> Result<()> {
        let job = if self.cancel { Job::Cancel } else { Job::Balance };
        run(job, &self.options, &self.wait).await
    }
}

fn broker_id() -> RangedI64ValueParser<i32> {
    clap::value_parser!(i32).range(0..)
}
