//! Hosts a broker's replicas: their logs, their replication, and the metadata that assigns them.
//!
//! This crate doesn't know Kafka's protocol, clients or coordinators. `broker` has those, and connects the parts.

mod blocking;
mod broker_shared;
mod client_memory;
mod clock;
mod error_codes;
mod fault;
mod findings;
mod healing;
mod internal_topics;
mod log_reader;
mod logs;
mod manager;
mod memory;
mod metadata;
mod metrics;
pub mod misdirected;
mod partition;
mod prompt_uploads;
mod refused_topics;
mod repair_turns;
mod replication;
mod sync_queue;
pub mod testing;
mod write_gate;
mod write_slots;

pub use blocking::BlockingPool;
pub use broker_shared::{BrokerShared, DiskQueues, Queues};
pub use client_memory::{ClientMemory, CountedState, StateKind};
pub use clock::SystemClock;
pub use error_codes::KafkaError;
pub use fault::{Fault, FaultSink};
pub use findings::Findings;
pub use internal_topics::{OFFSETS_TOPIC, SHARE_STATE_TOPIC, TRANSACTIONS_TOPIC, is_internal};
pub use log_reader::{LogReadError, LogReader, RemoteRecords, SearchLimit, awaits_download};
pub use logs::{FoundLog, FoundLogs, LogManager, LogManagerError, RecoveryThreads};
pub use manager::{FutureReplica, ReplicaManager, RescueError};
pub use memory::{MemoryBudgets, MemoryLimit, MemoryPool, Pace, Part, Reservation, ResponseRoom};
pub use metadata::MetadataConfirmation;
pub use metadata::event_reports::report_events;
pub use metadata::{
    Asker, BrokerIdentity, BrokerSession, ControllerClient, ControllerError, ImageListener, MetadataPublisher, Peers,
    PublishError, SessionLease, SessionState, SharedAddressWatch, Witnesses, whenever_closed,
};
pub use metrics::{PerThreadCounter, ReplicaMetrics, TopicTraffic, TrafficByTopic};
pub use partition::{
    AppendError, Appended, DeferredRecords, DeleteRecordsError, ListOffsetsTarget, ListedOffset, MirrorCut,
    MirroredLog, MirroredStatus, Partition, PartitionSettings, PartitionStatus, PushError, PushOutcome, REACTOR_WRITES,
    ReadError, ReadRequest, ReadResult, ReadWaiter, ReplicaDisk, ReplicaGauges, RoleChange, Watch,
};
pub use partition::{PointHold, Prefetch, RemoteRead, TierStatus};
pub use prompt_uploads::PromptUploads;
pub use repair_turns::RepairTurn;
pub use replication::{ReplicaFetchers, ReplicationServer, StallWatch, report_isr_changes, report_log_starts};
