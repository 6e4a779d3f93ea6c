//! Serves Kafka clients, and connects the crates that make up a broker. The crate `replicas` hosts the partitions.
//!
//! `network` passes requests to `apis`. Their handlers find all state in `context`, which `broker` builds.

mod apis;
mod audit;
mod broker;
mod clients;
mod context;
mod environment;
mod load_reports;
mod metrics;
mod network;
mod recovery;
mod scrape;
mod server;
mod size_reports;
mod view;

pub use apis::{ApiState, MisfitCount};
pub use broker::Broker;
pub use client::{Dialer, TcpDialer};
pub use clients::{ClientConnection, ClientSoftware, ClientTelemetry, ClientUsage, UserUsage};
pub use context::{ApiRequest, BrokerContext, NodeContext, QuorumMember};
pub use environment::BrokerEnvironment;
pub use metrics::{ApiLabels, BrokerMetrics, RequestTimes, TimeCounts};
pub use mirroring::{MirrorSnapshot, MirrorTopicSnapshot};
pub use network::{ClientStreams, ControllerClients, connection_limits};
pub use queues::ShareCounts;
pub use scrape::{
    BrokerScraper, BrokerSnapshot, GroupLag, PartitionLag, ReplicaSnapshot, SharePartitionValue, VolumeSnapshot,
};
// The crates that start a broker need these, and don't depend on `replicas` themselves.
pub use replicas::{
    BlockingPool, LogManagerError, REACTOR_WRITES, ReplicaGauges, SessionState, SystemClock, TopicTraffic,
    whenever_closed,
};
pub use server::BrokerServer;
pub use tiering::{BucketSnapshot, BucketTopic};
