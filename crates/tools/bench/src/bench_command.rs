//! The subcommands of `klamm bench`.

use anyhow::Result;
use clap::Subcommand;

use super::connections::ConnectionsArgs;
use super::consume::ConsumeArgs;
use super::end_to_end::EndToEndArgs;
use super::fan_out::FanOutArgs;
use super::latency::LatencyArgs;
use super::produce::ProduceArgs;
use super::topics::TopicsArgs;
use super::transactions::TransactionsArgs;

/// `klamm bench`.
#[derive(Debug, Subcommand)]
pub enum BenchCommand {
    /// Write as many records as the cluster accepts, with acks=all: throughput and latency.
    Produce(ProduceArgs),
    /// Read a topic from start to end: throughput.
    Consume(ConsumeArgs),
    /// Write records at a fixed rate, or one at a time: time to the acknowledgement.
    Latency(LatencyArgs),
    /// Write and read one record at a time: time from the write to the read.
    EndToEnd(EndToEndArgs),
    /// Write at a fixed rate with many consumers at the end of the topic: time from the write to each read.
    FanOut(FanOutArgs),
    /// Connect many clients that each write a small batch from time to time: time to the acknowledgement.
    Connections(ConnectionsArgs),
    /// Create many partitions: time until each has acknowledged a record.
    Topics(TopicsArgs),
    /// Commit one transaction after the other: transactions per second and the time of a commit.
    Transactions(TransactionsArgs),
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
        }
    }
}
