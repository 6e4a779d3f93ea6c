//! A client of Kafka's protocol, for Klamm and for Apache Kafka. Mirrors, the console and the commands use it.
//!
//! A [`Client`] is one connection, and a [`Router`] is one cluster. The caller decides when to retry. Mirrors and the
//! operator's procedures also run in the simulation, so everything above [`Dialer`] uses only tokio's clock and ordered maps.

mod call;
mod client;
mod client_error;
mod connector;
mod dialer;
mod fetch;
mod fetch_session;
mod fields;
mod leaders;
mod offsets;
mod own_user;
mod range_reader;
mod requests;
mod router;
mod sasl_client;

pub use call::{Admits, ApiRange, Call, Reply, ResponseMemory};
pub use client::{Client, SOFTWARE_NAME};
pub use client_error::ClientError;
pub use connector::{ConnectError, Connector, Opened};
pub use dialer::{Dialer, Dialing, Pipe, TcpDialer};
pub use fetch::{
    FETCH_WITH_NAMES, aborted_in, fetch_partition, fetch_request, fetched_in, lacks_records, obey_throttle,
};
pub use fetch_session::{FetchSession, FetchTarget};
pub use fields::{Isolation, NO_REPLICA, broker_ids, by_topic, checked, host_port, str_bytes, topic_name};
pub use leaders::{TopicPartition, leaders, metadata_request, replicas_of};
pub use offsets::{EARLIEST, LATEST, epoch_ends_request, offsets_in, offsets_request};
pub use own_user::OwnUser;
pub use range_reader::RangeReader;
pub use requests::{PRODUCE_WITH_NAMES, configs_request, produce_request, produced_in};
pub use router::{
    Attempt, BACKOFF, COORDINATOR_CHANGES, KeyType, LEADER_CHANGES, Proof, Router, coordinator_request, patience,
};
pub use sasl_client::{prove_password, scram_nonce};
