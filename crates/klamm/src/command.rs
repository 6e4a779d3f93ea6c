//! The list of all commands for operators, and their exit codes.

use std::process::ExitCode;

use bench::BenchCommand;
use clap::Subcommand;
use commands::{
    AclCommand, ApplyArgs, AuditArgs, ClusterCommand, CompletionArgs, ConfigCommand, ConsumeArgs, EraseArgs,
    ExportArgs, GetArgs, GroupCommand, HealthcheckArgs, LogCommand, LoginArgs, LogoutArgs, MirrorCommand, PointCommand,
    PolicyCommand, ProduceArgs, ProfileCommand, QuotaCommand, SchemaCommand, TopArgs, TopicCommand, TransactionCommand,
    UserCommand,
};
use console::ConsoleArguments;
use terminal::output::{report_error, write_bytes};
use terminal::program::{is_broken_pipe, runtime};
use verify::VerifyArgs;

use crate::bucket_command::BucketCommand;
use crate::container::ContainerCommand;
use crate::node_tools::LinksArgs;
use crate::quorum_command::QuorumCommand;

/// A command for operators.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Create, list, describe, alter and delete topics.
    #[command(subcommand)]
    Topic(TopicCommand),
    /// List, describe, reset and delete groups, and send dead letters back.
    #[command(subcommand)]
    Group(GroupCommand),
    /// Register, check, list and compare schemas, in the cluster's registry or any other.
    #[command(subcommand)]
    Schema(SchemaCommand),
    /// Show and change the settings of a running cluster.
    #[command(subcommand)]
    Config(ConfigCommand),
    /// Print topics, ACLs, groups of users, quotas and policies as YAML.
    Export(Box<ExportArgs>),
    /// Make the cluster match YAML files: show the difference, ask, and apply it.
    Apply(Box<ApplyArgs>),
    /// Describe and balance the cluster, move partitions, decommission or replace a broker.
    #[command(subcommand)]
    Cluster(ClusterCommand),
    /// Describe the metadata quorum, change its voters, recover it.
    #[command(subcommand)]
    Quorum(QuorumCommand),
    /// Erase the records of some keys from every copy of a topic, and check that none is left.
    Erase(Box<EraseArgs>),
    /// List, rescue and discard the logs that brokers have set aside.
    #[command(subcommand)]
    Log(LogCommand),
    /// Mirror another cluster with the same offsets: migrate from Kafka, or keep a standby for disaster recovery.
    #[command(subcommand)]
    Mirror(Box<MirrorCommand>),
    /// Manage backups in object storage: verify them, list their restore points, and make a new one.
    #[command(subcommand)]
    Bucket(AnyBucketCommand),
    /// List, add and remove ACLs, and check what they allow.
    #[command(subcommand)]
    Acl(AclCommand),
    /// List, create and delete SCRAM users, and change their passwords.
    #[command(subcommand)]
    User(UserCommand),
    /// List, set and delete the quotas of users, clients and IP addresses.
    #[command(subcommand)]
    Quota(QuotaCommand),
    /// List, set and delete the rules and limits for topics with a prefix.
    #[command(subcommand)]
    Policy(PolicyCommand),
    /// Show which clients and topics load the brokers, live, and the command that sets a quota.
    Top(Box<TopArgs>),
    /// Show who has logged in, was denied, or has read, written or changed something.
    Audit(Box<AuditArgs>),
    /// List and describe transactions, find hanging ones, and abort them.
    #[command(subcommand)]
    Transaction(TransactionCommand),
    /// Store the address and the login of clusters under names, and choose one.
    #[command(subcommand)]
    Profile(ProfileCommand),
    /// Sign in to a cluster at your identity provider, and keep the tokens with a profile.
    Login(Box<LoginArgs>),
    /// Delete the tokens of a profile, and revoke them at the identity provider.
    Logout(LogoutArgs),
    /// Write records from the arguments or from standard input.
    Produce(Box<ProduceArgs>),
    /// Read records and print them.
    Consume(Box<ConsumeArgs>),
    /// Print the latest value of a key. Exits with 3 if no record has the key, and with 4 if it was deleted.
    Get(Box<GetArgs>),
    /// Serve the console of a cluster to the browser.
    Console(Box<ConsoleArguments>),
    /// Test a cluster: write and read records, optionally inject faults, and check that no acknowledged record is
    /// lost.
    Verify(Box<VerifyArgs>),
    /// Benchmark a cluster: throughput, latency, time to create topics.
    #[command(subcommand)]
    Bench(Box<BenchCommand>),
    /// Check whether a node is ready, and exit with code 0 if it is. Meant for container health checks.
    Healthcheck(HealthcheckArgs),
    /// Create links to this program with the names of Kafka's tools, with and without .sh.
    Links(LinksArgs),
    /// Run a step of the container image's start scripts.
    #[command(subcommand, hide = true)]
    Container(ContainerCommand),
    /// Print the script for command completion in a shell.
    Completion(CompletionArgs),
    /// Print the version of this program.
    Version,
}

/// A subcommand of `klamm bucket`. Some talk to the store, and some to the cluster.
#[derive(Debug, Subcommand)]
pub(crate) enum AnyBucketCommand {
    #[command(flatten)]
    Store(BucketCommand),
    #[command(flatten)]
    Cluster(PointCommand),
}

/// Runs a command. On failure, prints the error to standard error and returns exit code 1. `whole` is clap's definition
/// of the entire `klamm` command line, which shell completion needs.
pub(crate) fn run(command: Command, matches: &clap::ArgMatches, whole: clap::Command) -> ExitCode {
    let executed = crate::one_cluster::check(matches).and_then(|()| execute(command, whole));
    let relayed = terminal::relay::finish();
    match executed.and_then(|code| relayed.map(|()| code)) {
        Ok(code) => code,
        // `klamm consume … | head` closes the pipe early, which isn't an error.
        Err(error) if is_broken_pipe(&error) => ExitCode::SUCCESS,
        Err(error) => {
            report_error(&error);
            ExitCode::FAILURE
        }
    }
}

fn execute(command: Command, whole: clap::Command) -> anyhow::Result<ExitCode> {
    let done = match command {
        Command::Topic(command) => command.run(&runtime()?),
        Command::Group(command) => command.run(&runtime()?),
        Command::Schema(command) => command.run(&runtime()?),
        Command::Config(command) => command.run(&runtime()?),
        Command::Export(args) => runtime()?.block_on(args.run()),
        Command::Apply(args) => return runtime()?.block_on(args.run()),
        Command::Cluster(command) => command.run(&runtime()?),
        Command::Quorum(command) => command.run(&runtime()?),
        Command::Erase(args) => runtime()?.block_on(args.run()),
        Command::Log(command) => command.run(&runtime()?),
        Command::Mirror(command) => command.run(&runtime()?),
        Command::Bucket(AnyBucketCommand::Store(command)) => runtime()?.block_on(command.run()),
        Command::Bucket(AnyBucketCommand::Cluster(command)) => runtime()?.block_on(command.run()),
        Command::Acl(command) => command.run(&runtime()?),
        Command::User(command) => command.run(&runtime()?),
        Command::Quota(command) => command.run(&runtime()?),
        Command::Policy(command) => runtime()?.block_on(command.run()),
        Command::Top(args) => runtime()?.block_on(args.run()),
        Command::Audit(args) => runtime()?.block_on(args.run()),
        Command::Transaction(command) => command.run(&runtime()?),
        Command::Profile(command) => command.run(),
        Command::Login(args) => runtime()?.block_on(args.run()),
        Command::Logout(args) => runtime()?.block_on(args.run()),
        Command::Produce(args) => args.run(&runtime()?),
        Command::Consume(args) => return args.run(&runtime()?),
        Command::Get(args) => return runtime()?.block_on(args.run()),
        Command::Console(args) => {
            crate::logging::start_for_console();
            args.run()
        }
        Command::Verify(args) => args.run(),
        Command::Bench(command) => command.run(),
        Command::Healthcheck(args) => args.run(),
        Command::Links(args) => args.run(),
        Command::Container(command) => command.run(),
        Command::Completion(args) => args.run(whole),
        Command::Version => write_bytes(whole.render_version()),
    };
    done.map(|()| ExitCode::SUCCESS)
}
