//! Serves Kafka clients: listeners, APIs and coordinators. The crate `replicas` hosts the partitions.

mod apis;
mod broker;
mod clients;
mod context;
mod environment;
mod load_reports;
mod metrics;
mod network;
mod recovery;
mod server;
mod view;

pub use apis::ApiState;
pub use broker::Broker;
pub use clients::ClientTelemetry;
pub use context::{ApiRequest, BrokerContext, ClientConnection, ClientSoftware};
pub use environment::BrokerEnvironment;
pub use metrics::{
    ApiLabels, BrokerMetrics, BrokerScraper, BrokerSnapshot, GroupLag, PartitionLag, ReplicaSnapshot, RequestTimes,
    SharePartitionValue, TimeCounts, VolumeSnapshot,
};
pub use mirroring::{MirrorSnapshot, MirrorTopicSnapshot};
pub use network::{ClientStreams, connection_limits};
pub use queues::ShareCounts;
// The crates that start a broker need these, and don't depend on `replicas` themselves.
pub use client::{Dialer, TcpDialer};
pub use replicas::{
    BlockingPool, LogManagerError, REACTOR_WRITES, ReplicaGauges, SessionState, SystemClock, TopicTraffic,
    whenever_closed,
};
pub use server::BrokerServer;
pub use tiering::{BucketSnapshot, BucketTopic};
