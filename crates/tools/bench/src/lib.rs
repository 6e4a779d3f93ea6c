//! `klamm bench`: measures the speed of any Kafka cluster, mostly through librdkafka.
//!
//! * `produce`, `consume`, `latency`, `end_to_end`, `fan_out`, `connections`, `topics`, `transactions`, `commits`, `queue`: one
//!   benchmark each, with its options and its result. `consumer_group` is the comparison for `queue`.
//! * `batches`: produce and consume without work for each record. `machine`: the same copies without a broker.
//! * `target`: the shared options and the topic. Unless a topic is named, it is created for the run and deleted
//!   afterwards.
//! * `sender`: the producer and its delivery reports. `reader`: the consumer. `payloads`: the records.
//! * `session_reader`: a consumer with a fetch session, which librdkafka doesn't have.
//! * `coordinator`, `retry`: connections and retries of the benchmarks without librdkafka.
//! * `latencies`: percentiles. `throughput`: records and bytes per second.
//!
//! The measurement starts once the client is connected to every leader, so the client's startup time isn't measured.

mod batches;
mod bench_command;
mod commits;
mod connections;
mod consume;
mod consumer_group;
mod coordinator;
mod end_to_end;
mod enough;
mod fan_out;
mod latencies;
mod latency;
mod machine;
mod payloads;
mod produce;
mod queue;
mod reader;
mod retry;
mod sender;
mod session_reader;
mod target;
mod throughput;
mod topics;
mod transactions;

pub use bench_command::BenchCommand;
