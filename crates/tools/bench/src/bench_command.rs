//! The subcommands of `klamm bench`.

use anyhow::Result;
use clap::Subcommand;

use super::commits::CommitsArgs;
use super::connections::ConnectionsArgs;
use super::consume::ConsumeArgs;
use super::end_to_end::EndToEndArgs;
use super::fan_out::FanOutArgs;
use super::latency::LatencyArgs;
use super::machine::MachineArgs;
use super::produce::ProduceArgs;
use super::queue::QueueArgs;
use super::topics::TopicsArgs;
use super::transactions::TransactionsArgs;

/// `klamm bench`.
#[derive(Debug, Subcommand)]
pub enum BenchCommand {
    /// Measure throughput and latency while writing as many records as the cluster accepts, with acks=all.
    Produce(ProduceArgs),
    /// Measure throughput while reading a topic from start to end.
    Consume(ConsumeArgs),
    /// Measure the time to the acknowledgement, writing records at a fixed rate or one at a time.
    Latency(LatencyArgs),
    /// Measure the time from writing a record to reading it, one record at a time.
    EndToEnd(EndToEndArgs),
    /// Measure the time from a write to each read, with a fixed write rate and many consumers at the end of the topic.
    FanOut(FanOutArgs),
    /// Measure the time to the acknowledgement, with many clients that each write a small batch from time to time.
    Connections(ConnectionsArgs),
    /// Create many partitions, and measure the time until each has acknowledged a record.
    Topics(TopicsArgs),
    /// Measure transactions per second and commit latency, committing one transaction after the other.
    Transactions(TransactionsArgs),
    /// Measure offset commits per second and their latency, committing one offset after the other.
    Commits(CommitsArgs),
    /// Measure acknowledged records per second, while the members of a share group empty a topic.
    Queue(QueueArgs),
    /// Measure this machine's limit without a cluster, copying batches over loopback, into files and back.
    Machine(MachineArgs),
}

impl BenchCommand {
    /// Runs the benchmark and prints the result.
    pub fn run(self) -> Result<()> {
        match self {
            Self::Produce(args) => args.run(),
            Self::Consume(args) => args.run(),
            Self::Latency(args) => args.run(),
            Self::EndToEnd(args) => args.run(),
            Self::FanOut(args) => args.run(),
            Self::Connections(args) => args.run(),
            Self::Topics(args) => args.run(),
            Self::Transactions(args) => args.run(),
            Self::Commits(args) => args.run(),
            Self::Queue(args) => args.run(),
            Self::Machine(args) => args.run(),
        }
    }
}
