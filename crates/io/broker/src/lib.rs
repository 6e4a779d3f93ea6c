//! Serves Kafka clients and hosts replicas.

mod apis;
mod blocking;
mod broker;
mod broker_shared;
mod clients;
mod clock;
mod context;
mod coordinator;
mod fault;
mod logs;
mod metadata;
mod metrics;
mod network;
mod partition;
mod replicas;
mod replication;
mod server;
mod transactions;

pub use apis::ApiState;
pub use blocking::BlockingPool;
pub use broker::{Broker, BrokerEnvironment};
pub use broker_shared::BrokerShared;
pub use clients::ClientTelemetry;
pub use clock::SystemClock;
pub use context::{ApiRequest, BrokerContext, ClientConnection, ClientSoftware, NewUuid};
pub use coordinator::GroupCoordinator;
pub use fault::{Fault, FaultSink};
pub use logs::{FoundLog, FoundLogs, LogManager, LogManagerError, RecoveryThreads};
pub use metadata::{
    BrokerIdentity, BrokerSession, ControllerClient, ControllerError, ImageListener, MetadataPublisher, Peers,
    PublishError, SessionLease, SessionState, whenever_closed,
};
pub use metrics::{
    ApiLabels, BrokerMetrics, BrokerScraper, BrokerSnapshot, GroupLag, PartitionLag, ReplicaSnapshot, RequestTimes,
    TimeCounts, TopicTraffic, VolumeSnapshot,
};
pub use network::{ClientStreams, connection_limits};
pub use partition::{
    AppendError, Appended, DeleteRecordsError, ListOffsetsTarget, Partition, PartitionSettings, PartitionStatus,
    PushError, PushOutcome, REACTOR_WRITES, ReadError, ReadRequest, ReadResult, ReadWaiter, ReplicaDisk, ReplicaGauges,
    RoleChange,
};
pub use replicas::ReplicaManager;
pub use replication::{ReplicaFetchers, ReplicationServer};
pub use server::BrokerServer;
